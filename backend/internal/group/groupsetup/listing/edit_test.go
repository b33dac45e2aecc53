package listing

import (
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/acl"
)

// choices has the values of each part of a line. The first is the passwords.
var choices = [][]string{
	{"", ">a", ">b >a", "nopass"},
	{"on", "off"},
	{"", "skip-sanitize-payload"},
	{"", "~*", "~a(b %R~#c", "%RW~* ~on"},
	{"", "&*", "&x &(y)"},
	{"", "+@all", "+@read -get +select|0"},
	{"", "(~s +get)", "(+ping) (&* ~t +@all)"},
}

func rulesOf(t *testing.T, words ...string) string {
	user, err := acl.NewUsers().Set("u", strings.Fields(strings.Join(words, " ")))
	if err != nil {
		t.Fatal(words, err)
	}
	return user.Rules()
}

func TestAnEditChangesOnlyItsParts(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	draw := func() (words []string) {
		for _, values := range choices {
			words = append(words, values[r.IntN(len(values))])
		}
		return words
	}
	for range 500 {
		user, before, after := draw(), draw(), draw()
		from, to := rulesOf(t, user...), rulesOf(t, after...)
		if got := rulesOf(t, append([]string{from}, Difference(from, to)...)...); !Same(got, to) {
			t.Fatalf("%q turns %q into %q, want %q", Difference(from, to), from, got, to)
		}
		before[0] = after[0]
		for part := range choices {
			if before[part] != after[part] {
				user[part] = after[part]
			}
		}
		e := Edit{"u", rulesOf(t, before...), to}
		if got := e.ApplyRights(from); rulesOf(t, got) != got || !Same(e.ReplaceRights(got), rulesOf(t, user...)) {
			t.Fatalf("%+v turns %q into %q", e, from, got)
		}
		if got, want := e.ReplaceRights(from), rulesOf(t, user...); !Same(got, want) || rulesOf(t, got) != got {
			t.Fatalf("%+v turns %q into %q, want %q", e, from, got, want)
		}
	}
}

func TestTheDefaultUsersOwnNopassGainsNoRights(t *testing.T) {
	edited := rulesOf(t, "on >p ~* +@all")
	for own, stays := range map[string]bool{plainDefault: true, "on nopass ~* +@all": true, "off nopass ~* +@all": false, "on nopass +ping": false} {
		files := Files{{Users: Users{"default": rulesOf(t, own)}}, {Users: Users{"default": edited}}}
		if got := files.User("default", edited); strings.Contains(got, "nopass") != stays {
			t.Errorf("with the line %q, the user has %q", own, got)
		}
	}
}

func TestWithTheGroupsPasswordNoNodeHasItsOwnNopass(t *testing.T) {
	lines := []string{plainDefault, rulesOf(t, "on >p ~* &* +@all")}
	for i, own := range lines {
		files := Files{{Users: Users{"default": own}, HasGroupPassword: true}, {Users: Users{"default": lines[1-i]}}}
		for _, rights := range lines {
			if got := files.User("default", rights); got != rights {
				t.Errorf("with the line %q, the user has %q, want %q", own, got, rights)
			}
		}
	}
}
