//go:build amd64

package script

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
)

// arguments generates Lua expressions for the arguments of library functions.
type arguments struct{ *rand.Rand }

var placeholder = regexp.MustCompile(`\$[a-zA-Z]+`)

// expand replaces each $kind in form with an argument of that kind.
func (g arguments) expand(form string) string {
	return placeholder.ReplaceAllStringFunc(form, func(name string) string { return g.argument(name[1:]) })
}

func (g arguments) argument(kind string) string {
	switch kind {
	case "digit":
		return g.between(0, 9)
	case "byte":
		return g.between(0, 255)
	case "small":
		return g.between(-12, 40)
	case "exponent":
		return g.between(-1100, 1100)
	case "base":
		return g.oneOf("2", "8", "10", "16", "16", "36")
	case "integer":
		return literal(g.integer())
	case "real":
		return literal(math.Ldexp(g.NormFloat64(), g.IntN(12)-6))
	case "double":
		return literal(math.Ldexp(g.Float64()*2-1, g.IntN(2098)-1074))
	case "powerOfTen":
		return "1e" + strconv.Itoa(g.IntN(46)-22)
	case "special":
		return g.oneOf("0", "tonumber('-0')", "1", "(-1)", "(1/0)", "(-1/0)", "(0/0)", "tonumber('nan')")
	case "number":
		return g.expand(g.oneOf("$integer", "$integer", "$integer", "($integer + $real)", "($small / 2)", "$real", "$double", "$special"))
	case "angle":
		return g.expand(g.oneOf("$real", "math.rad($small * 15)", "math.fmod($number, 2^50)", "$special"))
	case "index":
		return g.expand(g.oneOf("$digit", "$small", "$small", "($small / 4)", "$number"))
	case "any":
		return g.expand(g.oneOf("$number", "$number", "$number", "$numeral", "$numeral", "$text", "$text", "true", "nil"))
	case "key":
		return g.expand(g.oneOf("$digit", "$small", "$integer", "$integer", "$real", "$text", "$text"))
	case "list":
		return "({" + g.expand(g.repeat(12, g.oneOf("$small,", "$real,", "$text,"), "$integer,")) + "})"
	case "table":
		field := g.oneOf("[$key] = $any,", "[$text] = $small,", "[$integer] = 1,", "[$digit] = $list,", "$any,")
		return "({" + g.expand(g.repeat(20, field, field, field, "[$small] = 1,", "$small,")) + "})"
	}
	return quoted(g.content(kind))
}

// content returns the bytes of a string argument.
func (g arguments) content(kind string) string {
	switch kind {
	case "text":
		return g.text()
	case "bytes":
		return g.bytes(g.IntN(48))
	case "numeral":
		return g.numeral()
	case "digits":
		return g.oneOf("", "", "-", "0x", " ") + g.repeat(24, "0", "1", "1", "7", g.oneOf("1", "f", "F", "z")) + g.oneOf("", "", "", " ", " \x00", "g", "!")
	case "pattern":
		return g.repeat(5, "a", "b", ".", "%d", "%a", "%s", "%W", "%z", "[a-c]", "[^,]", "[%d.]", "*", "+", "-", "?", "^", "$",
			"(.)", "(%w+)", "(.-)", "()", "%1", "%b()", "%f[%w]", "%.", "\xe9", "\x00")
	case "replacement":
		return g.repeat(3, "x", "%0", "%1", "%2", "%%", "%", "\x00")
	case "integerFormat":
		return g.conversion("d", "d", "i", "u", "x", "X", "o", "c")
	case "floatFormat":
		return g.conversion("f", "f", "g", "g", "G", "e", "E")
	case "textFormat":
		return g.conversion("s", "s", "q")
	case "integerLayout":
		return g.oneOf("<", ">") + g.oneOf("b", "B", "h", "H", "i", "I", "l", "L", "T", "i3", "I5", "i7", "i8", "I8", "i16", "I16")
	case "layout":
		return g.repeat(4, "<", ">", "!", "!4", " ", "x", "b", "B", "h", "i3", "I", "l", "L", "f", "d", "s", "c", "c0", "c5", "\x00")
	case "json":
		return g.damaged(g.json(3))
	}
	panic("no argument of the kind " + kind)
}

func (g arguments) oneOf(choices ...string) string { return choices[g.IntN(len(choices))] }

// repeat joins up to most of the choices.
func (g arguments) repeat(most int, choices ...string) string {
	var all strings.Builder
	for range g.IntN(most + 1) {
		all.WriteString(g.oneOf(choices...))
	}
	return all.String()
}

func (g arguments) between(low, high int) string { return literal(float64(low + g.IntN(high-low+1))) }

// integer returns a whole number of either sign that is next to a power of two up to 2^65, or anywhere below it.
func (g arguments) integer() float64 {
	n := math.Ldexp(1, g.IntN(66))
	if g.IntN(2) == 0 {
		n = math.Ldexp(1, []int{31, 32, 51, 52, 53, 63, 64}[g.IntN(7)])
	}
	if g.IntN(2) == 0 {
		n = math.Floor(n * g.Float64())
	} else {
		gap := max(1, n/(1<<53))
		n += gap * float64(g.IntN(7)-3)
	}
	if g.IntN(3) == 0 {
		return -n
	}
	return n
}

// text returns a short string, or a long one whose ends and middle vary.
func (g arguments) text() string {
	part := func() string {
		return g.repeat(6, "a", "b", "ab", "Z", "1", "42", " ", ",", ".", "(", ")", "/", "\"", "\n", "\x00", "é", "\xff")
	}
	if g.IntN(3) > 0 {
		return part()
	}
	filler := strings.Repeat("x", 1<<g.IntN(9))
	return part() + filler + part() + filler + part()
}

func (g arguments) bytes(n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = []byte{0, 0xff, byte(g.IntN(8)), byte(g.Uint32()), byte(g.Uint32())}[g.IntN(5)]
	}
	return string(b)
}

// numeral returns a string that is a number, or nearly one.
func (g arguments) numeral() string {
	body := g.oneOf(
		strconv.FormatFloat(math.Abs(g.integer()), 'f', 0, 64),
		strconv.FormatUint(g.Uint64(), 10),
		strconv.FormatFloat(g.ExpFloat64(), 'f', g.IntN(25), 64),
		fmt.Sprintf("%de%d", g.IntN(1000), g.IntN(700)-350),
		fmt.Sprintf("0x%x", g.Uint64()>>g.IntN(64)),
		strings.Repeat("9", g.IntN(400)),
		g.repeat(5, "0", "1", "9", ".", "e", "E", "-", "+", "0x", "f", "p", "_"),
		g.oneOf("inf", "Infinity", "infinit", "nan", "NaN", "nan()", "0x", "0x.8", "0x1p-1074", "1e", ".5", "5.", "007", "İnf"),
	)
	return g.oneOf("", "", "", "", "-", "-", "+", " ") + body + g.oneOf("", "", "", "", "", "", " ", "\n", "\x00", "x")
}

// conversion returns a format of string.format with one of the verbs.
func (g arguments) conversion(verbs ...string) string {
	flags := g.repeat(2, "-", "+", " ", "#", "0")
	return "%" + flags + g.oneOf("", "", "1", "8", "30") + g.oneOf("", "", ".", ".0", ".2", ".14", ".17", ".40") + g.oneOf(verbs...)
}

// json returns a document that is nested at most depth times.
func (g arguments) json(depth int) string {
	name := func() string {
		return `"` + g.repeat(6, "a", "id", "é", `\n`, `\/`, `\u00e9`, `\u0000`, `\ud83d\ude00`, strings.Repeat("x", 20)) + `"`
	}
	if depth == 0 || g.IntN(4) == 0 {
		return g.oneOf(name(), strconv.FormatFloat(g.integer(), 'f', 0, 64), fmt.Sprint(g.NormFloat64()), "true", "null")
	}
	items := make([]string, g.IntN(6))
	isObject := g.IntN(2) == 0
	for i := range items {
		items[i] = g.json(depth - 1)
		if isObject {
			items[i] = name() + ": " + items[i]
		}
	}
	if isObject {
		return "{" + strings.Join(items, ",") + "}"
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// damaged returns the text unchanged, or sometimes with a few bytes inserted.
func (g arguments) damaged(text string) string {
	if g.IntN(3) > 0 {
		return text
	}
	at := g.IntN(len(text) + 1)
	return text[:at] + g.oneOf(g.bytes(1), g.numeral(), `\`, `"`, ",") + text[at:]
}

func literal(n float64) string { return "(" + strconv.FormatFloat(n, 'g', -1, 64) + ")" }

func quoted(s string) string {
	var out strings.Builder
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			fmt.Fprintf(&out, `\%03d`, c)
		} else {
			out.WriteByte(c)
		}
	}
	return `"` + out.String() + `"`
}
