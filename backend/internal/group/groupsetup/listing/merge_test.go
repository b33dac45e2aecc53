package listing

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/acl"
	"holdfast/backend/command"
)

func TestAnEditOfAnOutdatedLineChangesOnlyItsRules(t *testing.T) {
	for _, c := range []struct{ current, before, after, want string }{
		{"+@read", "+@all", "+@all +ping", "+@read +ping"},
		{"+@read", "+@all", "+@all -flushall", "+@read"},
		{"+@read", "+@all", "+@all -keys", "+@read -keys"},
		{"+@all -get", "+@all", "+@read", "+@read -get"},
		{"+@all", "+get +set", "+get", "+@all -set"},
		{"+get", "+get +set", "+ping +get +set", "+get +ping"},
		{"+@read +set", "+@read", "+@all", "+@all"},
		{"+get +select|0", "+select|0 +set", "+set", "+get"},
		{"+@holdfast-proxy +get", "+get", "+get +set", "+@holdfast-proxy +get +set"},
		{"~a", "~a ~b", "~a ~b ~c", "~a ~c"},
		{"~a ~d", "~a ~b ~c", "~a ~c", "~a ~d"},
		{"%R~a", "~a", "~a ~b", "%R~a ~b"},
		{"%R~a ~b", "~a ~b", "~b", "~b"},
		{"~*", "~a ~b", "~a", "~a"},
		{"~*", "~a", "~a ~b", "~*"},
		{"~a*", "~*", "~b*", "~b*"},
		{"&a", "&a &b", "&a &b &c", "&a &c"},
		{"&a", "&b", "&*", "&*"},
		{"&a", "&*", "", ""},
		{"", "(~a +set)", "(~a +set) (~b +get)", "(~b +get)"},
		{"(~a +get)", "(~a +@all)", "", ""},
	} {
		e := Edit{"u", rulesOf(t, c.before), rulesOf(t, c.after)}
		if got := e.ApplyRights(rulesOf(t, c.current)); got != rulesOf(t, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestAnEditKeepsTheCommandsThatItDoesNotChange(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	names := strings.Fields("@all @read @write @admin @dangerous get set config config|get")
	draw := func() string {
		words := []string{"on ~*"}
		for range r.IntN(5) {
			words = append(words, string("++-"[r.IntN(3)])+names[r.IntN(len(names))])
		}
		return rulesOf(t, words...)
	}
	may := func(rules, name string) bool {
		user, _ := acl.NewUsers().Set("u", strings.Fields(rules))
		return user.Check(command.Named(name), slices.Repeat([][]byte{[]byte("x")}, 4)).OK()
	}
	for range 300 {
		current, e := draw(), Edit{"u", draw(), draw()}
		got := e.ApplyRights(current)
		for name := range strings.FieldsSeq("get set del keys ping flushall config|get config|set") {
			want := may(e.After, name)
			if appended, ok := strings.CutPrefix(e.After, e.Before+" "); ok {
				want = may(current+" "+appended, name)
			} else if want == may(e.Before, name) {
				want = may(current, name)
			}
			if may(got, name) != want {
				t.Fatalf("%+v turns %q into %q, which is wrong for %s", e, current, got, name)
			}
		}
	}
}
