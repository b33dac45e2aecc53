package userconf

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"holdfast/backend/acl"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

// awkwardUsers returns users with random rules, as far as ACL SETUSER accepts them.
func awkwardUsers() *acl.Users {
	texts := []string{"", "*", "*", "a", `"`, "'", `\`, "#", "(", ")", "(a)", "|", "~", "a b", "\n", "\x01", "\xff", "é", "\u00a0", "a\u2003+@all", "\u0085", "\ufeff"}
	prefixes := []string{"~", "%R~", "%W~", "%RW~", "&", ">", "+select|"}
	keywords := []string{"on", "nopass", "+@read", "-get", "+config|get", "-@all", "+@all", "resetkeys", "skip-sanitize-payload"}
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(from []string) string { return from[random.IntN(len(from))] }
	rule := func() string { return pick(prefixes) + pick(texts) }
	users := acl.NewUsers()
	for i := range 200 {
		name := texts[i%len(texts)]
		if i >= len(texts) {
			name += strconv.Itoa(i)
		}
		for _, r := range []string{rule(), pick(keywords), rule(), "(" + rule() + " " + rule() + ")", rule(), pick(keywords)} {
			_, _ = users.Set(name, []string{r}) // a rejected rule changes nothing
		}
	}
	return users
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%.400v", err)
	}
}

func sameUsers(t *testing.T, got, want *acl.Users) {
	t.Helper()
	for _, u := range want.All() {
		if other := got.Find(u.Name()); other == nil || other.Rules() != u.Rules() {
			t.Fatalf("%q is missing or has changed", u.Line())
		}
	}
	if len(got.All()) != len(want.All()) || len(want.All()) < 100 {
		t.Fatalf("%d of %d users", len(got.All()), len(want.All()))
	}
}

func TestEveryAcceptedUserSurvivesSaveAndReload(t *testing.T) {
	users, source := awkwardUsers(), Source{File: "users.acl", Dir: t.TempDir()}
	must(t, source.Save(users))
	loaded, err := source.All()
	must(t, err)
	sameUsers(t, loaded, users)

	running := acl.NewUsers()
	changes, err := ChangesOf(running, source, source, loaded)
	must(t, err)
	_, err = changes.Apply(running)
	must(t, err)
	sameUsers(t, running, users)
}

func TestEveryAcceptedUserSurvivesARewrite(t *testing.T) {
	testkit.Slow(t)
	source := func(c *conf.NodeConfig) Source { return Source{Lines: c.Users} }
	for _, name := range []string{"node.toml", "redis.conf"} {
		users, file := awkwardUsers(), filepath.Join(t.TempDir(), name)
		must(t, os.WriteFile(file, nil, 0o600))
		settings, err := conf.Load[conf.NodeConfig](file, nil)
		must(t, err)
		must(t, Keep(settings, users, settings.Config(), source))
		must(t, settings.Rewrite(false))
		settings, err = conf.Load[conf.NodeConfig](file, nil)
		must(t, err)
		loaded, err := source(settings.Config()).All()
		must(t, err)
		sameUsers(t, loaded, users)
	}
}
