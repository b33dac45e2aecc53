package groupsetup

import (
	"fmt"
	"slices"
	"testing"
)

func setting(name, text string) Change { return Change{Key{Setting, name}, text} }

// Released nodes read and write this form: its bytes must not change.
func TestChangesTravel(t *testing.T) {
	all := []Change{
		{Key: Key{Kind: Whole}}, {Key{Kind: Loaded}, "return 1\r\n--"}, {Key{Kind: Evaluated}, "return 2"}, {Key: Key{Kind: Flush}},
		setting("maxmemory", "100"), {Key{User, "alice"}, "on ~*"}, {Key{User, "bob"}, ""},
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

// What the group gives up, the node has again as it was before the group's first value.
func TestOwnValuesComeBack(t *testing.T) {
	s := valueTable{}
	for _, step := range []struct {
		c       Change
		own     string
		changed bool
	}{
		{setting("a", "1"), "own", true}, {setting("a", "2"), "1", true}, {setting("a", "2"), "2", false}, {setting("b", "3"), "", true},
	} {
		if got := s.Put(step.c, step.own); got != step.changed {
			t.Errorf("%v: changed %v", step.c, got)
		}
	}
	s.Void()
	s.Put(setting("b", "3"), "3")
	if got := fmt.Sprint(s.Voided()); got != "[{{setting a} own}]" {
		t.Errorf("given up: %s", got)
	}
	if got := slices.Collect(s.All()); !slices.Equal(got, []Change{setting("b", "3")}) {
		t.Errorf("left: %v", got)
	}
}

// Users that come and go leave nothing behind. One that the node's file has stays deleted.
func TestDeletedUsersAreForgotten(t *testing.T) {
	s := valueTable{}
	user := func(name, rules string) Change { return Change{Key{User, name}, rules} }
	for _, step := range []struct {
		c       Change
		own     string
		changed bool
	}{
		{user("temporary", "on"), "", true}, {user("temporary", ""), "on", true}, {user("nobody", ""), "", false}, {user("filed", ""), "on", true},
	} {
		if got := s.Put(step.c, step.own); got != step.changed {
			t.Errorf("%v: changed %v", step.c, got)
		}
	}
	if got := slices.Collect(s.All()); !slices.Equal(got, []Change{user("filed", "")}) {
		t.Errorf("left: %v", got)
	}
}
