package script

import (
	"strings"

	"holdfast/backend/internal/script/lua"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// maxReplyDepth is the table nesting depth at which Redis's Lua stack overflows. It also stops the
// conversion of a cyclic table.
const maxReplyDepth = 7995

// writer converts the result of a script to a reply (script_lua.c, luaReplyToRedisReply).
type writer struct {
	out    []byte
	proto  int // RESP version of the client, 2 or 3
	script int // protocol that the script has chosen (redis.setresp)
	memory Memory
	over   bool // there is not enough memory, so out is incomplete
}

// room makes room for the given number of extra bytes and reports whether there was enough memory.
func (w *writer) room(bytes int) bool {
	const unasked = 1 << 20
	size := len(w.out) + bytes + 32 // 32 bytes for RESP framing
	if w.over || size <= cap(w.out) || size < unasked {
		return !w.over
	}
	size += size / 4
	if w.over = w.memory != nil && !w.memory(2*int64(size)); !w.over { // twice the size, as the connection may copy the reply
		w.out = append(make([]byte, 0, size), w.out...)
	}
	return !w.over
}

func (w *writer) value(v lua.Value, depth int) {
	if depth > maxReplyDepth {
		w.out = resp.AppendError(w.out, "ERR reached lua stack limit")
		return
	}
	switch v.Kind() {
	case lua.StringKind:
		text, _ := v.AsString()
		if w.room(len(text)) {
			w.out = resp.AppendBulkString(w.out, text)
		}
	case lua.Number:
		number, _ := v.AsNumber()
		w.out = resp.AppendInt(w.out, lua.ToInt64(number))
	case lua.Boolean:
		w.bool(v.Truth())
	case lua.TableKind:
		w.table(v.AsTable(), depth)
	default:
		w.out = resp.AppendNull(w.out, w.proto)
	}
}

func (w *writer) bool(v bool) {
	switch {
	case w.script >= 3:
		w.out = resp.AppendBool(w.out, w.proto, v)
	case v:
		w.out = resp.AppendInt(w.out, 1)
	default:
		w.out = resp.AppendNull(w.out, w.proto)
	}
}

// table writes t as a reply. It first checks, in the same order as Redis, for fields such as "err",
// "ok" or "map" that select a reply type. Without such a field, t is written as an array.
func (w *writer) table(t *lua.Table, depth int) {
	if s, ok := field(t, "err"); ok {
		w.out = resp.AppendError(w.out, asC(s))
		return
	}
	if s, ok := field(t, "ok"); ok {
		w.out = resp.AppendSimple(w.out, oneLine(asC(s)))
		return
	}
	if v, ok := t.GetString("double").AsNumber(); ok {
		var text [types.MaxDoubleLen]byte
		w.out = resp.AppendDouble(w.out, w.proto, types.AppendDouble(text[:0], v))
		return
	}
	if s, ok := field(t, "big_number"); ok {
		w.bigNumber(oneLine(s))
		return
	}
	if v := t.GetString("verbatim_string").AsTable(); v != nil && w.verbatim(v) {
		return
	}
	if m := t.GetString("map").AsTable(); m != nil {
		w.pairs(m, depth, true)
		return
	}
	if m := t.GetString("set").AsTable(); m != nil {
		w.pairs(m, depth, false)
		return
	}
	w.array(t, depth)
}

func field(t *lua.Table, name string) (string, bool) {
	return t.GetString(name).AsString()
}

func (w *writer) bigNumber(digits string) {
	if w.proto < 3 {
		w.out = resp.AppendBulkString(w.out, digits)
		return
	}
	w.out = append(append(append(w.out, '('), digits...), '\r', '\n')
}

func (w *writer) verbatim(t *lua.Table) bool {
	format, ok := field(t, "format")
	text, ok2 := field(t, "string")
	if !ok || !ok2 {
		return false
	}
	w.out = resp.AppendVerbatim(w.out, w.proto, (format + "   ")[:3], text)
	return true
}

// pairs writes a map with the keys and values of t, or a set of its keys.
func (w *writer) pairs(t *lua.Table, depth int, values bool) {
	n := 0
	for range t.All() {
		n++
	}
	if values {
		w.out = resp.AppendMap(w.out, w.proto, n)
	} else {
		w.out = resp.AppendSet(w.out, w.proto, n)
	}
	for key, v := range t.All() {
		w.value(key, depth+1)
		if values {
			w.value(v, depth+1)
		}
	}
}

// array writes the elements before the first nil.
func (w *writer) array(t *lua.Table, depth int) {
	n := 0
	for !t.GetInt(n + 1).IsNil() {
		n++
	}
	w.out = resp.AppendArray(w.out, n)
	for i := 1; i <= n; i++ {
		w.value(t.GetInt(i), depth+1)
	}
}

// asC truncates s at its first zero byte, because Redis treats error and status texts as C strings.
func asC(s string) string {
	s, _, _ = strings.Cut(s, "\x00")
	return s
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

func oneLine(s string) string { return lineBreaks.Replace(s) }
