package script

import (
	"bytes"
	"fmt"
	"strings"

	"holdfast/backend/internal/store/types"

	"holdfast/backend/internal/script/lua"
)

// Limits on how much of a value the debugger prints.
const (
	shownDepth = 10
	shownBytes = 1 << 20
)

// appendValue prints a Lua value on one line.
func appendValue(dst []byte, v lua.Value) []byte { return appendNested(dst, v, 0) }

func appendNested(dst []byte, v lua.Value, depth int) []byte {
	if depth == shownDepth {
		return append(dst, "<max recursion level reached! Nested table?>"...)
	}
	switch v.Kind() {
	case lua.StringKind:
		text, _ := v.AsString()
		return appendRepr(dst, text)
	case lua.Nil, lua.Boolean:
		return append(dst, v.String()...)
	case lua.Number:
		number, _ := v.AsNumber()
		return lua.AppendNumber(dst, number, 6)
	case lua.TableKind:
		return appendTable(dst, v.AsTable(), depth+1)
	}
	kind, at, _ := strings.Cut(v.String(), ": ")
	return fmt.Appendf(dst, "\"%s@%s\"", kind, at)
}

// appendTable prints {a; b} if the keys are 1 to n, and otherwise {["k"]=v; …}.
func appendTable(dst []byte, t *lua.Table, depth int) []byte {
	isArray, next := true, 1
	for k := range t.All() {
		isArray = isArray && k.Equal(lua.Int(next))
		next++
	}
	dst = append(dst, '{')
	first := true
	for k, v, _ := t.Next(lua.Value{}); !k.IsNil() && len(dst) <= shownBytes; k, v, _ = t.Next(k) {
		if !first {
			dst = append(dst, "; "...)
		}
		first = false
		if !isArray {
			dst = append(appendNested(append(dst, '['), k, depth), "]="...)
		}
		dst = appendNested(dst, v, depth)
	}
	return append(dst, '}')
}

// appendRepr prints a string in quotes, with escapes for bytes that are not printable.
func appendRepr(dst []byte, s string) []byte {
	dst = append(dst, '"')
	for i := range len(s) {
		switch c := s[i]; {
		case c == '\\' || c == '"':
			dst = append(dst, '\\', c)
		case c >= ' ' && c <= '~':
			dst = append(dst, c)
		default:
			if i := bytes.IndexByte([]byte("\n\r\t\a\b"), c); i >= 0 {
				dst = append(dst, '\\', "nrtab"[i])
			} else {
				dst = fmt.Appendf(dst, "\\x%02x", c)
			}
		}
	}
	return append(dst, '"')
}

// appendReply prints a reply of the node on one line.
func appendReply(dst, reply []byte) []byte {
	dst, _ = appendOneReply(dst, reply)
	return dst
}

// appendOneReply appends a readable form of the first RESP reply in the input to dst. It also returns
// the remaining input.
func appendOneReply(dst, in []byte) (out, rest []byte) {
	line, rest, ok := bytes.Cut(in, []byte("\r\n"))
	if !ok || len(line) == 0 {
		return dst, nil
	}
	text := line[1:]
	switch line[0] {
	case '+', '-':
		return appendRepr(dst, string(line)), rest
	case '_':
		return append(dst, "(null)"...), rest
	case '#':
		if text[0] == 't' {
			return append(dst, "#true"...), rest
		}
		return append(dst, "#false"...), rest
	case ',':
		return append(append(dst, "(double) "...), text...), rest
	case '$', '=', '*', '~', '>', '%':
		n, _ := types.ParseInt(text)
		return appendSized(dst, line[0], int(n), rest)
	}
	return append(dst, text...), rest
}

// appendSized prints a string or a collection of size n.
func appendSized(dst []byte, kind byte, n int, in []byte) (out, rest []byte) {
	switch {
	case n < 0:
		return append(dst, "NULL"...), in
	case kind == '$' || kind == '=':
		return appendRepr(dst, string(in[:n])), in[n+2:]
	}
	open, shut := "[", "]"
	switch kind {
	case '~':
		open, shut = "~(", ")"
	case '%':
		open, shut = "{", "}"
	}
	dst = append(dst, open...)
	for i := range n {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst, in = appendOneReply(dst, in)
		if kind == '%' {
			dst, in = appendOneReply(append(dst, " => "...), in)
		}
	}
	return append(dst, shut...), in
}

// sayCommand shows a command of the script, but at most ten words of it.
func (d *Debugger) sayCommand(args [][]byte) {
	const most = 10
	line := []byte("<redis>")
	for i, a := range args {
		if i == most {
			line = fmt.Appendf(line, " ... (%d more)", len(args)-i-1)
			break
		}
		line = append(append(line, ' '), a...)
	}
	d.say(string(line))
}

// sayReply shows the reply to a Redis command to the debugging client. As in Redis, an error appears
// on both an <error> line and a <reply> line.
func (d *Debugger) sayReply(reply []byte) {
	if len(reply) > 0 && reply[0] == '-' {
		d.say("<error> " + strings.TrimRight(string(reply), "\r\n"))
	}
	d.sayValue(appendReply([]byte("<reply> "), reply))
}

// sayRefusal tells the client of the Lua debugger why a script's command was not run.
func (d *Debugger) sayRefusal(text string) {
	if plain, ok := strings.CutPrefix(text, "ERR "); ok {
		d.say("<error> " + plain)
		return
	}
	d.say("<error> -" + text)
}
