package repl

import (
	"bytes"
	"slices"
	"strconv"
)

const repliesPrefix = "hf:replies:"

// KnowPipelines reports whether all connected Holdfast replicas know the record hf:replies.
func (m *Feeds) KnowPipelines() bool {
	return !slices.ContainsFunc(m.all(), func(f *feed) bool { return f.hello.Native && !f.hello.KnowsPipelines })
}

// AddReplies adds an hf:replies record to the commands collected since Begin, if there are any.
func (s *Stream) AddReplies(content []byte) {
	if u := &s.unit; u.count > 0 {
		u.text = strconv.AppendInt(append(u.text, "*2\r\n$4\r\nPING\r\n$"...), int64(len(repliesPrefix)+len(content)), 10)
		u.text = append(append(append(u.text, "\r\n"+repliesPrefix...), content...), "\r\n"...)
		u.count++
	}
}

// RepliesContent returns the content of an hf:replies record. ok is false for any other payload.
func RepliesContent(payload []byte) (content []byte, ok bool) {
	return bytes.CutPrefix(payload, []byte(repliesPrefix))
}

// IsReplies reports whether payload begins like that of an hf:replies record.
func IsReplies(payload []byte) bool { return bytes.HasPrefix(payload, []byte(repliesPrefix)) }
