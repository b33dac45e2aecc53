package catalog

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/resp"
)

// reply builds an array from words, numbers and nested arrays in brackets.
func reply(text string) resp.Value {
	stack := []resp.Value{{Kind: '*'}}
	for _, word := range strings.Fields(strings.NewReplacer("[", " [ ", "]", " ] ").Replace(text)) {
		v := resp.Value{Kind: '$', Text: word}
		switch n, err := strconv.ParseInt(word, 10, 64); {
		case word == "[":
			stack = append(stack, resp.Value{Kind: '*'})
			continue
		case word == "]":
			v, stack = stack[len(stack)-1], stack[:len(stack)-1]
		case err == nil:
			v = resp.Value{Kind: ':', Int: n}
		}
		top := &stack[len(stack)-1]
		top.Elems = append(top.Elems, v)
	}
	return stack[0]
}

func TestLearnedCommands(t *testing.T) {
	const (
		atOne   = "begin_search [type index spec [index 1]] "
		one     = "find_keys [type range spec [lastkey 0 keystep 1 limit 0]]"
		first   = "[flags [variable_flags] " + atOne + one + "]"
		pairs   = "[" + atOne + "find_keys [type keynum spec [keynumidx 0 firstkey 1 keystep 2]]]"
		into    = "[begin_search [type keyword spec [keyword into startfrom 2]] " + one + "]"
		unknown = "[begin_search [type unknown spec []] find_keys [type unknown spec []]]"
		noStep  = "[" + atOne + "find_keys [type range spec [lastkey 0 keystep 0]]]"
	)
	for _, tc := range []struct{ request, description, model, keys string }{
		{"HTTL a FIELDS 1 f", "-5 [readonly] 1 1 1 [] [] [" + first + "]", readsItsKeys, "a"},
		{"M.GET a", "-1 [readonly module] 1 1 1 [] [] [" + first + "]", readsAnyKey, "a"},
		{"M.SCAN a 0", "3 [readonly] 1 1 1", readsAtMasters, "a"},
		{"M.LIST", "1 [readonly] 0 0 0", readsAtMasters, ""},
		{"M.CLEAR", "1 [write] 0 0 0", writesAnyKey, ""},
		{"M.FLAGLESS a", "2 [] 1 1 1", writesItsKeys, "a"},
		{"M.MSET a 1 b 2", "-1 [write] 1 -1 2", writesItsKeys, "a b"},
		{"MSETEX 3 a 1 b 2 c 3 EX 9", "-4 [write movablekeys] 0 0 0 [] [] [" + pairs + "]", writesItsKeys, "a b c"},
		{"M.STORE a x InTo b", "-2 [write movablekeys] 1 1 1 [] [] [" + first + into + "]", writesItsKeys, "a b"},
		{"M.SOME a b", "-2 [write] 1 1 1 [] [] [" + first + unknown + "]", writesAnyKey, "a"},
		{"M.OWN a b", "-2 [write movablekeys] 1 1 1", writesAnyKey, "a"},
		{"M.BAD a", "2 [write] 1 1 0 [] [] [" + noStep + "]", writesAnyKey, ""},
		{"M.POP a 0", "3 [write blocking] 1 1 1", blocks, "a"},
		{"M.OLDPOP a 0", "3 [write] 1 1 1 [@blocking]", blocks, "a"},
		{"M.OBJ SET a", "-2 [] 0 0 0 [] [] [] [[m.obj|set -2 [write movablekeys] 2 2 1]]", writesAnyKey, "a"},
	} {
		c, args := Catalog{}, bytes.Fields([]byte(tc.request))
		if !c.Learn(strings.ToLower(string(args[0])), reply("[original "+tc.description+"]")) {
			t.Fatalf("%s was not learned", tc.request)
		}
		cmd := c.Find(args)
		var keys []string
		for n := range args { // no shorter request may cause an access out of range
			keys = nil
			cmd.Keys(args[:n+1], func(i int, _ command.KeyFlags) { keys = append(keys, string(args[:n+1][i])) })
		}
		if got := strings.Join(keys, " "); got != tc.keys || cmd.ID != command.Named(tc.model).ID {
			t.Errorf("%s: keys %q and ID %d, want keys %q and the ID of %s", tc.request, got, cmd.ID, tc.keys, tc.model)
		}
		if n := testing.AllocsPerRun(10, func() { c.Find(args) }); n > 0 {
			t.Errorf("%s: Find allocates %v times", tc.request, n)
		}
	}
}

func TestOnlyDescriptionsAreStored(t *testing.T) {
	c := Catalog{}
	for _, text := range []string{"", "nil", "[x 1 []]"} {
		if c.Learn("x", reply(text)) || len(c) > 0 {
			t.Errorf("%q was learned", text)
		}
	}
}
