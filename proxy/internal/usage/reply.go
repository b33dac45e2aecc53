package usage

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Reply encodes the group's result for a client with that protocol version.
func (q Request) Reply(r Result, proto int) []byte {
	switch {
	case q.Action == "help":
		return resp.AppendCommand(nil, forms[q.Command]...)
	case r.Full:
		return resp.AppendError(nil, fmt.Sprintf("ERR %d measurements are already running: end a holdfast top, or send HOTKEYS STOP", maxRunning))
	case r.Active && (q.Action == "start" || q.Action == "reset"):
		return resp.AppendError(nil, "ERR hotkey tracking session already in progress: end it with HOTKEYS STOP")
	case q.Command == top && q.Action == "get":
		text, _ := json.Marshal(r.Top)
		return resp.AppendBulk(nil, text)
	case q.Command == commandLog && q.Action == "get":
		return logReply(first(r.Log, q.Count))
	case q.Action == "get" && r.Start != nil:
		return hotKeysReply(r, proto)
	case q.Command != top && q.Action != "get" && len(r.Missing) > 0:
		return resp.AppendError(nil, "ERR the command did not run everywhere: "+strings.Join(r.Missing, "; "))
	case q.Action == "len":
		return resp.AppendInt(nil, int64(len(r.Log)))
	case q.Action == "get", q.Action == "stop" && !r.Active:
		return resp.AppendNull(nil, proto)
	}
	return resp.AppendSimple(nil, "OK")
}

// logReply has Valkey's form. The time serves as the ID, which thus rises and is the same at all proxies.
func logReply(log []protocol.TopReply) []byte {
	b := resp.AppendArray(nil, len(log))
	for _, e := range log {
		b = resp.AppendInt(resp.AppendInt(resp.AppendArray(b, 6), e.Time), e.Time/1e6)
		b = resp.AppendArray(resp.AppendInt(b, e.Bytes), len(e.Command))
		for _, arg := range e.Command {
			b = resp.AppendBulkString(b, string(arg))
		}
		b = resp.AppendBulkString(resp.AppendBulkString(b, e.Client.Addr), string(e.Client.Name))
	}
	return b
}

// hotKeysReply has the form of Redis 8.6, with one more field if proxies are missing.
func hotKeysReply(r Result, proto int) []byte {
	b := resp.AppendMap(resp.AppendArray(nil, 1), proto, 9+min(1, len(r.Missing)))
	number := func(name string, n int64) { b = resp.AppendInt(resp.AppendBulkString(b, name), n) }
	number("tracking-active", map[bool]int64{true: 1}[r.Active])
	number("sample-ratio", int64(r.Start.Ratio))
	b = append(resp.AppendBulkString(b, "selected-slots"), "*1\r\n*2\r\n:0\r\n:16383\r\n"...)
	number("all-commands-all-slots-us", 0) // client libraries require the field
	number("net-bytes-all-commands-all-slots", r.Bytes)
	number("collection-start-time-unix-ms", r.Began.UnixMilli())
	number("collection-duration-ms", int64(r.Seconds*1e3))
	number("total-net-bytes", r.Bytes/int64(r.Start.Ratio))
	keys := first(slices.SortedFunc(slices.Values(r.Keys), byBytes), r.Start.Count)
	b = resp.AppendArray(resp.AppendBulkString(b, "by-net-bytes"), 2*len(keys))
	for _, key := range keys {
		number(string(key.Name), key.Bytes)
	}
	if len(r.Missing) > 0 {
		b = resp.AppendCommand(resp.AppendBulkString(b, "missing-proxies"), r.Missing...)
	}
	return b
}

// Describe shortens a request for a list of large replies. Except for reads, it shows only the command and the keys,
// because other arguments may be values or passwords.
func Describe(cmd *command.Command, args, keys [][]byte) (words []protocol.TopText) {
	const maxWords = 16
	if !cmd.Has(command.ReadOnly) {
		args = slices.Concat(first(args, 1+strings.Count(cmd.Full, "|")), keys)
	}
	for _, arg := range first(args, maxWords) {
		words = append(words, Shorten(arg))
	}
	if len(args) > maxWords {
		words = append(words, Shorten(fmt.Sprintf("... (%d more arguments)", len(args)-maxWords)))
	}
	return words
}
