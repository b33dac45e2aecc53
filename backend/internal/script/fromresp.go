package script

import (
	"bytes"
	"math"
	"strconv"

	"holdfast/backend/internal/script/lua"
)

// parser converts a reply of the node to a Lua value (script_lua.c, redisProtocolToLuaType). The
// reply comes from this process, so it is well-formed.
type parser struct{ in []byte }

func (p *parser) value() lua.Value {
	line := p.line()
	if len(line) == 0 {
		return lua.False
	}
	body := line[1:]
	switch line[0] {
	case '+':
		return single(okField, lua.Str(string(body)))
	case '-':
		return p.failure(body)
	case ':':
		n, _ := strconv.ParseInt(string(body), 10, 64)
		return lua.Num(float64(n))
	case '$', '!':
		s, ok := p.bulk(body)
		if !ok {
			return lua.False
		}
		return lua.Str(s)
	case '*', '>':
		return p.array(body)
	}
	return p.value3(line[0], body)
}

// value3 converts the types that only RESP3 has.
func (p *parser) value3(kind byte, body []byte) lua.Value {
	switch kind {
	case '_':
		return lua.Value{}
	case '#':
		return lua.Bool(string(body) == "t")
	case ',':
		return single(lua.Str("double"), lua.Num(parseDouble(string(body))))
	case '(':
		return single(lua.Str("big_number"), lua.Str(string(body)))
	case '=':
		return p.verbatim(body)
	case '%':
		return p.dict(body)
	case '~':
		return p.set(body)
	case '|':
		for range 2 * count(body) {
			p.value()
		}
		return p.value()
	}
	return lua.False
}

func (p *parser) line() []byte {
	end := bytes.IndexByte(p.in, '\r')
	if end < 0 {
		p.in = nil
		return nil
	}
	line := p.in[:end]
	p.in = p.in[end+2:]
	return line
}

func (p *parser) bulk(size []byte) (string, bool) {
	n, _ := strconv.Atoi(string(size))
	if n < 0 {
		return "", false
	}
	s := string(p.in[:n])
	p.in = p.in[n+2:]
	return s, true
}

func (p *parser) array(size []byte) lua.Value {
	n, _ := strconv.Atoi(string(size))
	if n < 0 {
		return lua.False
	}
	return lua.Of(lua.NewList(n, p.value)) // a nil leaves a hole, as it does in Redis
}

func (p *parser) dict(size []byte) lua.Value {
	t := new(lua.Table)
	for range count(size) {
		key := p.value()
		value := p.value()
		if !key.IsNil() {
			t.Set(key, value)
		}
	}
	return single(lua.Str("map"), lua.Of(t))
}

func (p *parser) set(size []byte) lua.Value {
	t := new(lua.Table)
	for range count(size) {
		if key := p.value(); !key.IsNil() {
			t.Set(key, lua.True)
		}
	}
	return single(lua.Str("set"), lua.Of(t))
}

func (p *parser) verbatim(size []byte) lua.Value {
	s, _ := p.bulk(size)
	t := new(lua.Table)
	if len(s) >= 4 {
		t.SetString("format", lua.Str(s[:3]))
		t.SetString("string", lua.Str(s[4:]))
	}
	return single(lua.Str("verbatim_string"), lua.Of(t))
}

// failure returns the Lua error table for an error reply. A message without a space has no error code,
// so it is prefixed with ERR, as in Redis (script_lua.c, luaPushErrorBuff).
func (p *parser) failure(text []byte) lua.Value {
	if bytes.IndexByte(text, ' ') < 0 {
		return commandError("ERR " + string(text))
	}
	return commandError(string(text))
}

func count(size []byte) int {
	n, _ := strconv.Atoi(string(size))
	return max(0, n)
}

func parseDouble(s string) float64 {
	v, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return math.NaN()
	}
	return v
}
