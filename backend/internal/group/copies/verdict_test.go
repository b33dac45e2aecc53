package copies

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// Each comparison lists its participants, the master first. After a node's letter, ! means that it differs, ? that it has
// no vote, ^ that it has been the master, and * that it has changed its own data.
func TestJudge(t *testing.T) {
	for _, c := range []struct {
		members           int
		comparisons, want string
	}{
		{3, "a b c", "equal proven"},
		{3, "a? b? c?", "equal proven"},
		{3, "a b", "proven"},
		{3, "a b?", ""},
		{3, "a b c!", "c proven"},
		{3, "a b? c!", "c disputed"},
		{3, "a? b c!", "c disputed"},
		{3, "a b! c!", "b c disputed"},
		{3, "a c!", "c disputed"},
		{2, "a b!", "b disputed"},
		{4, "a b c! d!", "c d disputed"},
		{5, "a b c d! e!", "d e proven"},
		{5, "a b c!", "c disputed"},
		{3, "a b c!*", "equal proven"},
		{3, "a b* c!", "c disputed"},
		{5, "a b c!* d!* e!", "e proven"},
		{3, "a b c!; a b", "c proven"},
		{3, "a b c!; a c!", "c"},
		{3, "a b c!; a b c?", "equal proven"},
		{3, "a b c!; c a! b!", "a b disputed"},
		{3, "b c a!^", "a disputed"},
		{3, "a b!* c!*", ""},
		{3, "a* b! c!", "b c disputed"},
		{3, "a b!; a b?", ""},
		{3, "a b! c!; b c a!*", "disputed"},
		{3, "a c!; a b c!", "c proven"},
		{3, "a b! c!; a", "b c disputed"},
		{3, "a b! c!; a b? c!", "c disputed"},
		{3, "a b! c!; b c", "disputed"},
		{3, "a b! c!; b c a!; b c a!", "a disputed"},
		{3, "a b! c!; b c d?", "equal proven"},
	} {
		var v verdict
		for i, text := range strings.Split(c.comparisons, ";") {
			var nodes []node
			for word := range strings.FieldsSeq(text) {
				r := report{Addr: word[:1], Votes: !strings.Contains(word, "?"), Led: strings.Contains(word, "^"), Changed: strings.Contains(word, "*")}
				nodes = append(nodes, node{id: word[:1], report: r, differs: strings.Contains(word, "!")})
			}
			v = judge(v, nodes, c.members, time.Unix(int64(i), 0))
		}
		got := slices.Collect(maps.Keys(v.Differing))
		for word, holds := range map[string]bool{"equal": v.settled(), "proven": v.Proven, "disputed": v.disputed()} {
			if holds {
				got = append(got, word)
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != c.want {
			t.Errorf("%q among %d: got %q, want %q", c.comparisons, c.members, got, c.want)
		}
	}
}

// A listing is bounded, and one that is cut names no key that is equal.
func TestListingNamesOnlyKeysThatDiffer(t *testing.T) {
	for keys, length := range map[int]int{100_000: 8, 40: 200_000} {
		name := func(i int) []byte { return fmt.Appendf(nil, "%0*d", length, i) }
		hash := func(o order) []digest {
			a, b := newDigest(o), newDigest(o)
			a.add(1, name(0), 1)
			b.add(1, name(0), 2)
			for i := range keys {
				a.add(0, name(i), 3)
				b.add(0, name(keys-1-i), 3)
			}
			return []digest{*a, *b}
		}
		o := order{Buckets: bucketsFor(keys)}
		o.Listed = bucketsToList(hash(o), keys)
		all := hash(o)
		if got := differingKeys(all); len(got) != 1 || got[0].DB != 1 || len(encode(all[0])) > 2*maxListing {
			t.Errorf("%d keys: %d are named, in %d bytes", keys, len(got), len(encode(all[0])))
		}
	}
}
