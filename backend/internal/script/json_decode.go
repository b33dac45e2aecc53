package script

import (
	"holdfast/backend/internal/script/lua"
)

// jsonDecoder implements cjson.decode.
type jsonDecoder struct {
	l     *lua.Thread
	c     *jsonConfig
	null  lua.Value
	lex   jsonLexer
	depth int

	values  []lua.Value // stack of the keys and values of unfinished objects and arrays
	records lua.Records

	names    []lua.Value // object keys decoded so far, cached for reuse
	nextName int
}

func jsonDecode(l *lua.Thread, c *jsonConfig, null lua.Value) int {
	if l.NArgs() != 1 {
		l.ArgError(1, "expected 1 argument")
	}
	in := l.CheckString(1)
	if len(in) >= 2 && (in[0] == 0 || in[1] == 0) {
		l.Errorf("JSON parser does not support UTF-16 or UTF-32")
	}
	d := jsonDecoder{l: l, c: c, null: null, lex: jsonLexer{in: asC(in), loose: c.decodeInvalid}, values: make([]lua.Value, 0, 16)}
	v := d.value(d.lex.next())
	if t := d.lex.next(); t.kind != jsonEnd {
		d.fail("the end", t)
	}
	l.Push(v)
	return 1
}

func (d *jsonDecoder) fail(want string, t jsonToken) {
	found := t.text
	if t.kind != jsonBad {
		found = t.kind.name()
	}
	d.l.Errorf("Expected %s but found %s at character %d", want, found, t.at+1)
}

func (d *jsonDecoder) value(t jsonToken) lua.Value {
	switch t.kind {
	case jsonString:
		d.l.Take(len(t.text))
		return lua.Str(t.text)
	case jsonNumber:
		return lua.Num(t.number)
	case jsonTrue:
		return lua.True
	case jsonFalse:
		return lua.False
	case jsonNil:
		return d.null
	case '{':
		return d.object()
	case '[':
		return d.array()
	}
	d.fail("value", t)
	return lua.Value{}
}

func (d *jsonDecoder) descend() {
	if d.depth++; d.depth > min(d.c.decodeDepth, maxJSONDepth) {
		d.l.Errorf("Found too many nested data structures (%d) at character %d", d.depth, d.lex.pos)
	}
}

// Approximate memory cost of tables, in bytes.
const (
	tableCost = 100
	valueCost = 40
)

// keep pushes v onto d.values, where it stays until the enclosing JSON object or array is complete.
func (d *jsonDecoder) keep(v lua.Value) {
	if len(d.values) == cap(d.values) {
		d.l.Take(2 * valueCost * len(d.values))
	}
	d.values = append(d.values, v)
}

// built finishes the decoded table t and returns it as a Lua value. It counts the table's size toward
// the script's memory use, and pops the table's elements (d.values[from:]).
func (d *jsonDecoder) built(t *lua.Table, from int) lua.Value {
	d.l.Take(tableCost + valueCost*(len(d.values)-from))
	d.values = d.values[:from]
	d.depth--
	return lua.Of(t)
}

func (d *jsonDecoder) object() lua.Value {
	d.descend()
	from := len(d.values)
	for t := d.lex.next(); t.kind != '}' || len(d.values) > from; t = d.lex.next() { // a comma must be followed by a key
		if t.kind != jsonString {
			d.fail("object key string", t)
		}
		d.keep(d.name(t.text))
		if t = d.lex.next(); t.kind != ':' {
			d.fail("colon", t)
		}
		d.keep(d.value(d.lex.next()))
		if t = d.lex.next(); t.kind == '}' {
			break
		} else if t.kind != ',' {
			d.fail("comma or object end", t)
		}
	}
	return d.built(d.records.New(d.values[from:]), from)
}

// name returns the Lua string for a JSON object key, reusing a string from d.names if possible.
// Objects in an array usually have the same keys in the same order, so only the entry after the one
// used last is compared.
func (d *jsonDecoder) name(text string) lua.Value {
	const most = 64
	if d.nextName == len(d.names) {
		d.nextName = 0
	}
	if d.nextName < len(d.names) {
		if known, _ := d.names[d.nextName].AsString(); known == text {
			d.nextName++
			return d.names[d.nextName-1]
		}
	}
	name := lua.Str(text)
	if len(d.names) < most {
		d.names = append(d.names, name)
		d.nextName = len(d.names)
	}
	return name
}

func (d *jsonDecoder) array() lua.Value {
	d.descend()
	from := len(d.values)
	for t := d.lex.next(); t.kind != ']' || len(d.values) > from; t = d.lex.next() { // a comma must be followed by a value
		d.keep(d.value(t))
		if t = d.lex.next(); t.kind == ']' {
			break
		} else if t.kind != ',' {
			d.fail("comma or array end", t)
		}
	}
	t := new(lua.Table)
	t.SetList(d.values[from:])
	return d.built(t, from)
}
