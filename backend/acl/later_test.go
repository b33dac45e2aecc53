package acl

import (
	"errors"
	"testing"
)

func TestFileOfLaterVersions(t *testing.T) {
	users, warnings := NewUsers(), 0
	users.Warn = func(string) { warnings++ }
	text := "# the shop\nuser u on ~* alldbs -@all +get +@json -VADD +commandlog|get (~a alldbs +ft.search +set)\n"
	if _, err := users.Load("users.acl", text); err != nil {
		t.Fatal(err)
	}
	want := given(t, NewUsers(), "on ~* +get (~a +set)").Rules()
	if got := users.Find("u").Rules(); got != want || warnings != 4 {
		t.Errorf("got %q and %d warnings, want %q and 4", got, warnings, want)
	}
}

func TestRestrictionsAreNeverIgnored(t *testing.T) {
	for rule, want := range map[string]error{
		"db=0,1": errDatabases, "RESETDBS": errDatabases, "(DB=1 +get)": errDatabases,
		"-flushal": errUnknown, "-@dangerus": errUnknown, "-config.set": errUnknown, "-": errUnknown,
	} {
		if _, err := NewUsers().Set("u", []string{rule}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", rule, err, want)
		}
	}
}
