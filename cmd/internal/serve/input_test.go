package serve

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
)

func TestListsAndRepeatedFlags(t *testing.T) {
	for _, c := range []struct{ file, flags, warning string }{
		{"", "--peers a,b,::1", ""},
		{"", "--peers a b [::1]", ""},
		{"", "--peers=a, b, ::1,", ""},
		{"peers = ['x']", "--peers a --peers=b --peers ::1", ""},
		{"", "--peers a,b,::1 --peers a,b,::1", ""},
		{"peers = ['a, b', '::1']", "", ""},
		{"peers = 'a b ::1'\ngroup = 'x'", "--group g --group g --loglevel debug --node.loglevel warning", ""},
		{"peers = 'a b ::1'", "--group x --group g", "--group is ignored"},
		{"peers = 'a b ::1'", "--bind 127.0.0.1 --bind 127.0.0.2", "--bind is ignored"},
		{"peers = 'a b ::1'", "--node.loglevel warning --loglevel debug", "--node.loglevel is ignored"},
	} {
		p, _, err := checked(t, t.TempDir(), c.file, c.flags+" --password pw")
		must(t, err)
		warnings := strings.Join(p.warnings, "\n")
		if !slices.Equal(p.peers, []string{"a", "b", "::1"}) || !strings.Contains(warnings, c.warning) || (warnings == "") != (c.warning == "") {
			t.Errorf("%q %s: peers %v, warnings %q", c.file, c.flags, p.peers, warnings)
		}
	}
}

func TestUsersForApplicationsDoNotControlTheSentinels(t *testing.T) {
	control := []string{"sentinel failover", "sentinel set", "sentinel raft", "sentinel config", "holdfast lead", "acl setuser", "client kill", "shutdown now"}
	for _, c := range []struct {
		file, name               string
		queries, controls, warns bool
	}{
		{"user = 'app on >pw ~* +@all'", "app", true, false, true},
		{"user = ['other off', 'app on >pw (allcommands ~*)']", "app", true, false, true},
		{"user = 'app on >pw +sentinel'\nnode.user = 'app off'", "app", true, false, true},
		{"user = 'app on >pw +@holdfast'", "app", false, false, true},
		{"user = 'app on >pw ~* +@all -@dangerous'", "app", false, false, false},
		{"user = 'app on >pw +sentinel|get-master-addr-by-name'\nnode.user = 'app off'", "app", true, false, false},
		{"user = 'app on >pw ~* +@all'\n[sentinel]\nuser = 'app on >other +@all'", "app", true, true, false},
		{"user = 'own on >pw +@all'\nproxy.sentinel-user = 'own'", "own", true, true, true},
		{"user = 'default on >pw ~* +@all'\npassword = 'pw'", "default", true, true, true},
	} {
		p, cfg, err := checked(t, t.TempDir(), c.file, "--peers 127.0.0.1")
		must(t, err)
		users, err := userconf.Source{Lines: cfg.sentinel.Users, NameBy: command.NamedAtSentinel}.Users(nil)
		must(t, err)
		may := func(request string) bool {
			name, sub, _ := strings.Cut(request, " ")
			args := [][]byte{[]byte(name), []byte(sub)}
			return users.Find(c.name).Check(command.FindAtSentinel(args), args).OK()
		}
		if may("sentinel get-master-addr-by-name") != c.queries || slices.ContainsFunc(control, func(r string) bool { return may(r) != c.controls }) {
			t.Errorf("%q: the sentinel has the users %q", c.file, cfg.sentinel.Users)
		}
		if strings.Contains(strings.Join(p.warnings, ""), "sentinel.user") != c.warns || strings.Contains(strings.Join(cfg.node.Users, ""), "-@admin") {
			t.Errorf("%q: warnings %q, and the node has the users %q", c.file, p.warnings, cfg.node.Users)
		}
	}
}
