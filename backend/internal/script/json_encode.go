package script

import (
	"fmt"
	"math"
	"slices"

	"holdfast/backend/internal/script/lua"
)

// jsonEncoder implements cjson.encode.
type jsonEncoder struct {
	l    *lua.Thread
	c    *jsonConfig
	null lua.Value
	out  []byte
}

func (w *world) jsonEncode(l *lua.Thread, c *jsonConfig) int {
	if l.NArgs() != 1 {
		l.ArgError(1, "expected 1 argument")
	}
	e := jsonEncoder{l: l, c: c, null: w.null, out: w.jsonText[:0]}
	e.value(l.Arg(1), 0)
	w.jsonText = e.out
	return l.PushText(string(e.out))
}

// room makes room in e.out for the given number of bytes.
func (e *jsonEncoder) room(bytes int) {
	if bytes > cap(e.out)-len(e.out) {
		e.grow(bytes)
	}
}

// grow enlarges e.out, and counts the memory toward the script.
func (e *jsonEncoder) grow(bytes int) {
	e.l.Take(len(e.out) + bytes)
	e.out = slices.Grow(e.out, bytes)
}

func (e *jsonEncoder) value(v lua.Value, depth int) {
	e.room(32) // enough for a number; the nulls of a sparse array can take far more memory than its table
	switch v.Kind() {
	case lua.StringKind:
		text, _ := v.AsString()
		e.string(text)
	case lua.Number:
		e.number(v)
	case lua.Boolean:
		e.out = append(e.out, v.String()...)
	case lua.TableKind:
		e.table(v.AsTable(), depth+1)
	case lua.Nil:
		e.out = append(e.out, "null"...)
	default:
		if !v.Equal(e.null) {
			e.refuse(v, "type not supported")
		}
		e.out = append(e.out, "null"...)
	}
}

func (e *jsonEncoder) refuse(v lua.Value, why string) {
	e.l.Errorf("Cannot serialise %s: %s", v.Kind(), why)
}

func (e *jsonEncoder) number(v lua.Value) {
	f, _ := v.AsNumber()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.c.encodeInvalid == invalidRefused:
			e.refuse(v, "must not be NaN or Inf")
		case e.c.encodeInvalid == invalidNull:
			e.out = append(e.out, "null"...)
			return
		case math.IsNaN(f):
			e.out = append(e.out, "nan"...)
			return
		}
	}
	e.out = lua.AppendNumber(e.out, f, e.c.precision)
}

func (e *jsonEncoder) table(t *lua.Table, depth int) {
	if depth > min(e.c.encodeDepth, maxJSONDepth) {
		e.l.Errorf("Cannot serialise, excessive nesting (%d)", depth)
	}
	if n := e.arrayLength(t); n > 0 {
		e.array(t, n, depth)
		return
	}
	e.object(t, depth)
}

// arrayLength returns the length of t as a JSON array, or at most 0 if t is empty or must be encoded as an object.
//
// Redis keeps the highest key in a C int, which a key of 2^31 or more makes negative. So a table with such keys is
// an object, unless a smaller key follows the last of them. Redis then encodes an array without them, and so do we.
func (e *jsonEncoder) arrayLength(t *lua.Table) int {
	var highest, items int32
	for key := range t.All() {
		k, ok := key.AsNumber()
		if !ok || k < 1 || k != math.Floor(k) {
			return 0
		}
		if k > float64(highest) {
			highest = lua.ToInt32(k)
		}
		items++
	}
	ratio := int32(e.c.sparseRatio)
	isSparse := ratio > 0 && highest > items*ratio
	if isSparse && int(highest) > e.c.sparseSafe {
		if !e.c.sparseConvert {
			e.refuse(lua.Of(t), "excessively sparse array")
		}
		return 0
	}
	return int(highest)
}

func (e *jsonEncoder) array(t *lua.Table, n, depth int) {
	e.out = append(e.out, '[')
	for i := 1; i <= n; i++ {
		if i > 1 {
			e.out = append(e.out, ',')
		}
		e.value(t.GetInt(i), depth)
	}
	e.out = append(e.out, ']')
}

func (e *jsonEncoder) object(t *lua.Table, depth int) {
	e.out = append(e.out, '{')
	first := true
	for key, v := range t.All() {
		if !first {
			e.out = append(e.out, ',')
		}
		first = false
		switch key.Kind() {
		case lua.Number:
			e.out = append(e.out, '"')
			e.number(key)
			e.out = append(e.out, '"')
		case lua.StringKind:
			text, _ := key.AsString()
			e.string(text)
		default:
			e.refuse(key, "table key must be a number or string")
		}
		e.out = append(e.out, ':')
		e.value(v, depth)
	}
	e.out = append(e.out, '}')
}

// string appends s as a quoted and escaped JSON string.
func (e *jsonEncoder) string(s string) {
	e.room(len(s))
	e.out = append(e.out, '"')
	from := 0
	for i := range len(s) {
		if escaped := jsonEscapes[s[i]]; escaped != "" {
			e.out = append(append(e.out, s[from:i]...), escaped...)
			from = i + 1
		}
	}
	e.out = append(append(e.out, s[from:]...), '"')
}

// jsonEscapes holds the escapes for control characters, quotes, both slashes and DEL. All other bytes
// are copied unchanged, even invalid UTF-8.
var jsonEscapes = func() (all [256]string) {
	for c := range 256 {
		if c < ' ' || c == 0x7f {
			all[c] = fmt.Sprintf(`\u%04x`, c)
		}
	}
	for _, c := range []byte(`"\/`) {
		all[c] = `\` + string(c)
	}
	all['\b'], all['\t'], all['\n'], all['\f'], all['\r'] = `\b`, `\t`, `\n`, `\f`, `\r`
	return all
}()
