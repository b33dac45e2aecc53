package groupsetup

import (
	"fmt"
	"slices"
	"testing"
)

func setting(name, text string) Change { return Change{Key: Key{Setting, name}, Text: text} }

// Released nodes read and write this form: its bytes must not change.
func TestChangesTravel(t *testing.T) {
	all := []Change{
		{Key: Key{Kind: Whole}}, {Key: Key{Kind: Loaded}, Text: "return 1\r\n--"}, {Key: Key{Kind: Evaluated}, Text: "return 2"}, {Key: Key{Kind: Flush}},
		setting("maxmemory", "100"), {Key{User, "alice"}, "on ~*", FromCommand}, {Key{User, "bob"}, "", FromUnknown},
	}
	var b []byte
	for _, c := range all {
		b = c.AppendTo(b)
	}
	if got, err := parseChanges(b); err != nil || !slices.Equal(got, all) {
		t.Errorf("%q, %v", got, err)
	}
	const want = "*3\r\n$7\r\nsetting\r\n$9\r\nmaxmemory\r\n$3\r\n100\r\n"
	if got := string(all[4].AppendTo(nil)); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	for _, bad := range []string{"x", want[:len(want)-3], "*1\r\n$5\r\nflush\r\n"} {
		if got, err := parseChanges([]byte(bad)); err == nil {
			t.Errorf("%q is read as %q", bad, got)
		}
	}
}

// Users that come and go leave nothing behind, and a whole setup drops what it does not repeat.
func TestValueTable(t *testing.T) {
	s := valueTable{}
	user := func(name, rules string, from Origin) Change { return Change{Key{User, name}, rules, from} }
	for _, step := range []struct {
		c       Change
		changed bool
	}{
		{setting("a", "1"), true}, {setting("a", "2"), true}, {setting("a", "2"), false}, {setting("b", ""), true},
		{user("temporary", "on", FromUnknown), true}, {user("temporary", "on", FromCommand), true}, {user("temporary", "", forgotten), true},
		{user("nobody", "", forgotten), false}, {user("filed", "", FromCommand), true},
	} {
		if got := s.Put(step.c); got != step.changed {
			t.Errorf("%v: changed %v", step.c, got)
		}
	}
	s.Void()
	s.Put(setting("b", ""))
	if got := fmt.Sprint(s.Voided()); got != "[a filed]" {
		t.Errorf("given up: %s", got)
	}
	if got := slices.Collect(s.All()); !slices.Equal(got, []Change{setting("b", "")}) {
		t.Errorf("left: %v", got)
	}
}
