package aof

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A timestamp gives the second in which the writes after it reached the file. None of them was therefore
// sent in a later second. The rules:
//
//  1. A timestamp holds until the next one, the end of its file, a Place, or the annotation untimedNote.
//     A Place ends it because another process, which may write no timestamps, begins with one.
//  2. A Log writes untimedNote before the first write after timestamps were turned off.
//  3. Only writes get a timestamp, so heartbeats and messages do not make the file grow by them.
const (
	timePrefix  = "#TS:"
	untimedNote = "#UNTIMED"

	staleStamp = -1 // value of Log.stamp while the file may have a timestamp that must not hold for the next write
)

// AppendTime appends a timestamp, which is an annotation with a Unix time in seconds.
func AppendTime(b []byte, unix int64) []byte { return fmt.Appendf(b, "%s%d\r\n", timePrefix, unix) }

func (a Annotation) time() (unix int64, ok bool) {
	text, ok := strings.CutPrefix(string(a), timePrefix)
	unix, err := strconv.ParseInt(text, 10, 64)
	return unix, ok && err == nil
}

// stampAfter returns the timestamp that holds after the annotation, given the one before it. 0 means none.
func (a Annotation) stampAfter(before int64) int64 {
	if unix, ok := a.time(); ok {
		return unix
	}
	if p, ok := a.place(); ok && p.For != EarlierReleases || string(a) == untimedNote {
		return 0
	}
	return before
}

// appendStamp appends the timestamp for l.stream to pieces, if one is due.
func (l *Log) appendStamp(pieces [][]byte) [][]byte {
	var now int64
	if l.cfg.Timestamps() {
		now = time.Now().Unix()
	}
	if now == l.stamp || !hasWrite(l.stream) {
		return pieces
	}
	if l.stamp = now; now == 0 {
		return append(pieces, []byte(untimedNote+"\r\n"))
	}
	return append(pieces, AppendTime(nil, now))
}

// hasWrite reports whether a part of the replication stream may change the data or the group's setup.
func hasWrite(stream [][]byte) bool {
	for c := (cursor{pieces: stream}); c.more(); {
		if c.command() == cmdOther {
			return true
		}
	}
	return false
}
