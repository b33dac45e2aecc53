package acl

import (
	"slices"
	"testing"

	"holdfast/backend/command"
)

// A proof requires the group ID and a valid password, and authenticates only its own words.
func TestProofs(t *testing.T) {
	users := NewUsers()
	users.SetPassword("one")
	for name, rules := range map[string][]string{
		"sentinel": {"on", ">two", ">three", "+@holdfast"},
		"app":      {"on", ">four", "~*", "+@all", "-@holdfast"},
		"former":   {"off", ">five", "+@all"},
	} {
		if _, err := users.Set(name, rules); err != nil {
			t.Fatal(err)
		}
	}
	proofs := users.Proofs(command.Named("holdfast|probe"), "group", "a", "bc")
	for password, want := range map[string]bool{"": true, "one": true, "two": true, "three": true, "four": false, "five": false} {
		if got := slices.Contains(proofs, Proof("group", password, "a", "bc")); got != want {
			t.Errorf("password %q is proved: %v", password, got)
		}
	}
	for _, other := range []string{Proof("another", "one", "a", "bc"), Proof("group", "one", "ab", "c"), Proof("group", "one", "a"), Proof("group", "one", "a", "bc", "")} {
		if slices.Contains(proofs, other) {
			t.Error("a proof holds for something else")
		}
	}
	if proofs[0] != Proof("group", "", "a", "bc") {
		t.Error("the first proof needs a password")
	}
}
