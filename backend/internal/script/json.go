package script

import (
	"fmt"
	"math"
	"slices"

	"holdfast/backend/internal/script/lua"
)

// jsonConfig holds the settings of cjson that a script can change. Each script begins with the
// defaults.
type jsonConfig struct {
	sparseConvert bool
	sparseRatio   int
	sparseSafe    int
	encodeDepth   int
	decodeDepth   int
	encodeInvalid int // how to encode NaN and infinity: one of the constants below
	decodeInvalid bool
	keepBuffer    bool
	precision     int // significant digits with which numbers are encoded
}

const (
	invalidRefused = iota
	invalidPrinted
	invalidNull
)

// maxJSONDepth caps the JSON nesting depth that a script can configure, because each level of nesting
// grows the Go stack.
const maxJSONDepth = 4000

var defaultJSON = jsonConfig{sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000,
	decodeInvalid: true, keepBuffer: true, precision: 14}

func (w *world) openJSON() {
	w.null = lua.Of(&lua.Userdata{Null: true})
	w.Globals.SetString("cjson", lua.Of(w.jsonLibrary(&w.json)))
}

// jsonLibrary makes the cjson table, or the one that cjson.new returns.
func (w *world) jsonLibrary(c *jsonConfig) *lua.Table {
	t := lua.NewTable(0, 16)
	t.Register(map[string]lua.Native{
		"encode": func(l *lua.Thread) int { return w.jsonEncode(l, c) },
		"decode": func(l *lua.Thread) int { return jsonDecode(l, c, w.null) },
		"new": func(l *lua.Thread) int {
			own := defaultJSON
			return push(l, lua.Of(w.jsonLibrary(&own)))
		},
		"encode_sparse_array": func(l *lua.Thread) int {
			checkArgCount(l, 3)
			// Read all arguments before pushing the first result.
			results := []lua.Value{
				boolOption(l, 1, &c.sparseConvert),
				intOption(l, 2, &c.sparseRatio, 0, math.MaxInt32),
				intOption(l, 3, &c.sparseSafe, 0, math.MaxInt32),
			}
			return push(l, results...)
		},
		"encode_max_depth":        setting(func(l *lua.Thread) lua.Value { return intOption(l, 1, &c.encodeDepth, 1, math.MaxInt32) }),
		"decode_max_depth":        setting(func(l *lua.Thread) lua.Value { return intOption(l, 1, &c.decodeDepth, 1, math.MaxInt32) }),
		"encode_number_precision": setting(func(l *lua.Thread) lua.Value { return intOption(l, 1, &c.precision, 1, 14) }),
		"encode_keep_buffer":      setting(func(l *lua.Thread) lua.Value { return boolOption(l, 1, &c.keepBuffer) }),
		"decode_invalid_numbers":  setting(func(l *lua.Thread) lua.Value { return boolOption(l, 1, &c.decodeInvalid) }),
		"encode_invalid_numbers":  setting(func(l *lua.Thread) lua.Value { return invalidOption(l, &c.encodeInvalid) }),
	})
	t.SetString("null", w.null)
	t.SetString("_NAME", lua.Str("cjson"))
	t.SetString("_VERSION", lua.Str("2.1.0"))
	return t
}

// setting makes a function of cjson that takes at most one argument, and returns the result of option.
func setting(option func(*lua.Thread) lua.Value) lua.Native {
	return func(l *lua.Thread) int {
		checkArgCount(l, 1)
		return push(l, option(l))
	}
}

func checkArgCount(l *lua.Thread, most int) {
	if l.NArgs() > most {
		l.ArgError(most+1, "found too many arguments")
	}
}

func push(l *lua.Thread, values ...lua.Value) int {
	for _, v := range values {
		l.Push(v)
	}
	return len(values)
}

// intOption sets *to from Lua argument number arg, unless that argument is nil. It returns the
// resulting value of *to.
func intOption(l *lua.Thread, arg int, to *int, least, most int) lua.Value {
	if !l.Arg(arg).IsNil() {
		v := l.CheckShort(arg)
		if v < least || v > most {
			l.ArgError(1, fmt.Sprintf("expected integer between %d and %d", least, most))
		}
		*to = v
	}
	return lua.Int(*to)
}

// choice looks up Lua argument number arg in the list of allowed words and returns its index. Any
// other string raises an error.
func choice(l *lua.Thread, arg int, words ...string) int {
	text := l.CheckString(arg)
	at := slices.Index(words, text)
	if at < 0 {
		l.ArgError(arg, "invalid option '"+text+"'")
	}
	return at
}

func boolOption(l *lua.Thread, arg int, to *bool) lua.Value {
	switch v := l.Arg(arg); v.Kind() {
	case lua.Nil:
	case lua.Boolean:
		*to = v.Truth()
	default:
		*to = choice(l, arg, "off", "on") == 1
	}
	return lua.Bool(*to)
}

func invalidOption(l *lua.Thread, to *int) lua.Value {
	switch v := l.Arg(1); v.Kind() {
	case lua.Nil:
	case lua.Boolean:
		*to = invalidRefused
		if v.Truth() {
			*to = invalidPrinted
		}
	default:
		*to = choice(l, 1, "off", "on", "null")
	}
	if *to == invalidNull {
		return lua.Str("null")
	}
	return lua.Bool(*to == invalidPrinted)
}
