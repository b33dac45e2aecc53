package supervise

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/conf"
)

// queries lists the administrative commands with which Sentinel-aware clients find the nodes.
var queries = strings.Fields(`sentinel|get-master-addr-by-name sentinel|get-primary-addr-by-name sentinel|master sentinel|masters
	sentinel|primary sentinel|primaries sentinel|replicas sentinel|slaves sentinel|sentinels sentinel|myid sentinel|ckquorum role`)

// SentinelUsers keeps the users that are defined for all components, and thus for applications, from controlling
// the sentinels.
type SentinelUsers struct {
	own      []string // the definitions that the operator has addressed to the sentinels
	Env      []string // for the sentinel's environment, in place of the variable that defines users
	Warnings []string
}

// Note must be called with each value that Route has found a target for.
func (u *SentinelUsers) Note(t Target, text string) {
	if t.Kind == conf.Sentinel && t.Name == "user" && !t.Shared {
		u.own = append(u.own, strings.Split(text, "\n")...)
	}
}

// Limit rewrites the sentinel's users in all, and those in the environment.
func (u *SentinelUsers) Limit(all Settings) {
	logins := []string{acl.DefaultName, all.Value(conf.Sentinel, "sentinel-user"), all.Value(conf.Proxy, "sentinel-user")}
	limit := func(text string) string {
		lines := strings.Split(text, "\n")
		for i, line := range lines {
			if !slices.Contains(u.own, line) {
				lines[i] = u.limited(strings.TrimSpace(line), logins)
			}
		}
		return strings.Join(lines, "\n")
	}
	for i, s := range all {
		if s.Kind == conf.Sentinel && s.Key == "user" {
			all[i].Text = limit(s.Text)
		}
	}
	if name := conf.Variable("user"); os.Getenv(name) != "" {
		u.Env = []string{name + "=" + limit(conf.DecodeText([]byte(os.Getenv(name))))}
	}
}

// limited returns a user's definition without the administrative commands, apart from the queries that it allows.
// The components log in as one of logins, so those stay as they are.
func (u *SentinelUsers) limited(line string, logins []string) string {
	words, _ := conf.SplitArgs(line)
	users, err := userconf.Source{Lines: []string{line}, NameBy: command.NamedAtSentinel}.Users(nil)
	if err != nil {
		return line // the components report the error
	}
	name, rules, controls := cmp.Or(words...), " clearselectors -@admin", false
	command.Each(func(c *command.Command) {
		request := [][]byte{[]byte(cmp.Or(c.Parent, c).Name), []byte(c.Name)}
		atSentinel := slices.Contains([]string{"sentinel", "holdfast", "acl", "client", "shutdown", "role"}, string(request[0])) && command.FindAtSentinel(request) == c
		switch {
		case !atSentinel || c.Subs != nil || c.Cats&command.CatAdmin == 0 || c.Has(command.NoAuth) || !users.Find(name).Check(c, request).OK():
		case users.Find(name).OnlyProxy(c):
		case slices.Contains(queries, c.Full):
			rules += " +" + c.Full
		default:
			controls = true
		}
	})
	format := "user %s may only query the sentinels: define it in sentinel.user to let it control them, or in node.user to keep it from them"
	switch {
	case !controls:
		return line
	case slices.Contains(logins, name):
		format, rules = "user %s controls the sentinels, because components may log in as it: define it in node.user and sentinel.user, and give applications another user", ""
	}
	if warning := fmt.Sprintf(format, name); !slices.Contains(u.Warnings, warning) {
		u.Warnings = append(u.Warnings, warning)
	}
	return line + rules
}
