package compat

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// generator writes random requests by their grammars.
type generator struct {
	*rand.Rand
	grammars []grammar
	allKeys  []string
	*grammar     // of the command that is being written
	keys     int // keys written so far, or since a numkeys

	focus      string   // if not empty, most requests belong to this group of commands
	payloads   []string // valid arguments of RESTORE
	anyResult  bool     // also write requests whose result depends on the server or the time
	shortTimes bool     // some keys and fields expire within milliseconds
}

// longestShortTime is the longest time to live, in milliseconds, that ends during a test.
const longestShortTime = 5

// numkeysMark is a placeholder for numkeys until the keys after it are counted.
const numkeysMark = "\x00numkeys\x00"

func newGenerator(seed uint64, grammars []grammar) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, ^seed)), grammars: grammars, allKeys: slices.Clone(otherKeys)}
	slices.SortFunc(g.grammars, func(a, b grammar) int { return strings.Compare(a.full, b.full) })
	for _, keys := range keysOf {
		g.allKeys = append(g.allKeys, keys...)
	}
	slices.Sort(g.allKeys)
	return g
}

func (g *generator) one(pool []string) string { return pool[g.IntN(len(pool))] }
func (g *generator) chance(percent int) bool  { return g.IntN(100) < percent }

// focusOn chooses one of the groups, or none. Commands of one group often meet each other's results.
func (g *generator) focusOn(groups []string) {
	g.focus = ""
	if len(groups) > 0 && g.chance(50) {
		g.focus = g.one(groups)
	}
}

func (g *generator) command() *grammar {
	for {
		gr := &g.grammars[g.IntN(len(g.grammars))]
		if g.focus == "" || gr.group == g.focus || gr.group == "generic" && g.chance(5) {
			return gr
		}
	}
}

// request writes one request: mostly well formed, at times damaged.
func (g *generator) request() (name string, words []string) {
	gr := g.command()
	g.grammar, g.keys = gr, 0
	words = gr.words()
	words[0] = g.cased(words[0])
	head := len(words)
	for i := range gr.args {
		words = g.argument(words, &gr.args[i])
	}
	if at := slices.Index(words, numkeysMark); at >= 0 {
		words[at] = strconv.Itoa(g.keys)
	}
	words = g.damage(words, head)
	hurry(gr.full, words)
	dropShortIdleTime(gr.full, words)
	for i, w := range words {
		switch {
		case g.anyResult:
		case gr.full == "xadd" && w == "*": // otherwise the result depends on timing
			words[i] = "700-*"
		case gr.full == "set" && hasOption(words, "GET") && len(w) != 16 && i > 0 && strings.HasPrefix(strings.ToUpper(words[i-1]), "IFD"):
			words[i] = digests[0] // Redis 8.8 would send two replies
		case undecided(gr.full, words) && strings.EqualFold(w, "STORE"): // the stored order would be unspecified
			words = words[:i]
			return gr.full, words
		}
	}
	return gr.full, words
}

// hurry gives blocking commands a short timeout, because no other client would unblock them.
func hurry(name string, words []string) {
	at := len(words) - 1
	short := "0.001"
	switch name {
	case "blpop", "brpop", "blmove", "brpoplpush", "bzpopmin", "bzpopmax":
	case "blmpop", "bzmpop":
		at = min(1, at)
	case "wait", "waitaof":
		short = "1"
	case "xread", "xreadgroup":
		short = "1"
		at = 1 + slices.IndexFunc(words[:at], func(w string) bool { return strings.EqualFold(w, "BLOCK") })
	default:
		return
	}
	if v, err := strconv.ParseFloat(words[at], 64); err == nil && v >= 0 || words[at] == "0x10" {
		words[at] = short
	}
}

// dropShortIdleTime replaces a short min-idle-time with 0, because a pending entry could reach it at
// only one of the servers.
func dropShortIdleTime(name string, words []string) {
	at := 4
	switch name {
	case "xclaim", "xautoclaim":
	case "xpending":
		at = 1 + slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, "IDLE") })
	default:
		return
	}
	if at >= len(words) {
		return
	}
	if ms, err := strconv.Atoi(words[at]); err == nil && ms > 0 && ms < 1_000_000 {
		words[at] = "0"
	}
}

// damage makes some requests invalid: too long, too short, mistyped or reordered. Scripts are
// left alone, because compilers word their errors differently.
func (g *generator) damage(words []string, head int) []string {
	if g.group == "scripting" {
		head++
	}
	n := len(words)
	if n <= head || !g.chance(6) {
		return words
	}
	switch kind := g.IntN(10); {
	case kind == 0:
		return words[:n-1]
	case kind == 1:
		return append(words, g.one(texts))
	case kind == 2 && !g.timed():
		i, j := head+g.IntN(n-head), head+g.IntN(n-head)
		words[i], words[j] = words[j], words[i]
	default:
		words[head+g.IntN(n-head)] = g.one(oddWords)
	}
	return words
}

// timed reports whether the command takes a relative time. Such times are never short, or a key
// could expire at only one of the servers.
func (g *generator) timed() bool {
	var within func(args []argument) bool
	within = func(args []argument) bool {
		return slices.ContainsFunc(args, func(a argument) bool {
			return relativeTime(a.name) || within(a.parts)
		})
	}
	return within(g.args)
}

// later returns a relative time that does not expire during the test. It rarely repeats, because
// the order of two equal relative times depends on the clock.
func (g *generator) later(name string) string {
	seconds := 10_000 + g.IntN(1_000_000)
	if name == "seconds" {
		return strconv.Itoa(seconds)
	}
	return strconv.Itoa(1000 * seconds)
}

func relativeTime(name string) bool {
	return name == "seconds" || name == "milliseconds" || name == "ttl"
}

func (g *generator) argument(words []string, a *argument) []string {
	if a.optional && g.chance(60) {
		return words
	}
	times := 1
	if a.multiple {
		times += g.IntN(3)
	}
	if a.name == "id" && a.multiple && strings.HasPrefix(g.full, "xread") && g.chance(99) {
		times = g.keys // XREAD wants as many as there are streams
	}
	for i := range times {
		if a.token != "" && (i == 0 || a.everyToken) {
			words = append(words, g.cased(a.token))
		}
		words = g.value(words, a)
	}
	return words
}

func (g *generator) cased(token string) string {
	if g.chance(20) {
		return strings.ToLower(token)
	}
	return token
}

func (g *generator) value(words []string, a *argument) []string {
	switch a.kind {
	case "pure-token":
		return words
	case "oneof":
		return g.argument(words, &a.parts[g.IntN(len(a.parts))])
	case "block":
		if first := a.parts[0].name; (first == "numfields" || first == "numids") && g.chance(97) {
			return g.counted(words, &a.parts[1])
		}
		for i := range a.parts {
			words = g.argument(words, &a.parts[i])
		}
		return words
	case "key":
		g.keys++
		return append(words, g.key())
	}
	return append(words, g.scalar(a))
}

// counted writes a number, followed by that many values of an argument.
func (g *generator) counted(words []string, a *argument) []string {
	n := 1 + g.IntN(3)
	words = append(words, strconv.Itoa(n))
	for range n {
		words = g.value(words, a)
	}
	return words
}

// key prefers keys of the type that the command is about.
func (g *generator) key() string {
	if own := keysOf[g.group]; own != nil && g.chance(80) {
		return g.one(own)
	}
	return g.one(g.allKeys)
}

func (g *generator) scalar(a *argument) string {
	if a.name == "numkeys" && g.chance(95) {
		g.keys = 0
		return numkeysMark
	}
	if a.name == "serialized-value" && len(g.payloads) > 0 {
		return g.one(g.payloads)
	}
	if a.name == "milliseconds" && g.shortTimes && g.chance(30) {
		return strconv.Itoa(1 + g.IntN(longestShortTime))
	}
	if g.focus != "" && existing[a.name] != nil && g.chance(70) {
		return g.one(existing[a.name])
	}
	if relativeTime(a.name) {
		return g.later(a.name)
	}
	if pool := poolOf[a.name]; pool != nil && (a.name == "script" || g.chance(90)) {
		return g.one(pool)
	}
	switch a.kind {
	case "integer", "unix-time":
		return g.one(integers)
	case "double":
		return g.one(doubles)
	}
	return g.one(texts)
}
