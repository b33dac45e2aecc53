package discovery

import (
	"slices"
	"testing"
)

// Sentinels are replaced one by one, until none is left of those that were configured.
func TestSentinelSet(t *testing.T) {
	var s sentinelSet
	s.configure([]string{"a:1", "b:1"})
	step := func(from string, names []string, fresh, replacement []string) {
		t.Helper()
		if got := s.heard(from, names); !slices.Equal(got, fresh) {
			t.Errorf("new are %v, not %v", got, fresh)
		}
		if got := s.replacement(); !slices.Equal(got, replacement) {
			t.Errorf("the file is to have %v, not %v", got, replacement)
		}
	}
	step("a:1", []string{"a:1", "b:1"}, nil, nil)
	step("a:1", []string{"a:1", "b:1", "c:1"}, []string{"c:1"}, nil)
	forgets := func(addr string) bool {
		gone, configured := s.lost(addr)
		return gone && !configured
	}
	if forgets("b:1") || forgets("c:1") {
		t.Error("a configured sentinel, or one that the others name, was given up")
	}
	step("a:1", []string{"a:1", "c:1"}, nil, nil) // nobody was reached by an address from there
	step("c:1", []string{"a:1", "c:1"}, nil, []string{"a:1", "c:1"})
	step("c:1", []string{"c:1", "d:1"}, []string{"d:1"}, []string{"a:1", "c:1", "d:1"})
	s.lost("a:1")
	step("d:1", []string{"c:1", "d:1"}, nil, []string{"c:1", "d:1"})
	step("d:1", []string{"c:1", "d:1"}, nil, nil)
	step("d:1", []string{"d:1"}, nil, nil)
	if !forgets("c:1") {
		t.Error("not given up, though nobody names it")
	}
	step("d:1", []string{"d:1"}, nil, []string{"d:1"})
	if s.lost("d:1"); s.heard("a:1", nil) != nil || s.replacement() != nil {
		t.Error("a sentinel of an earlier release, which names nobody, has changed something")
	}
}
