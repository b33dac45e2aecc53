package userconf

import (
	"cmp"
	"strings"
	"testing"

	"holdfast/backend/acl"
)

// The group's password is "old" while the commands run, and then becomes what passwords says.
func TestNoticeOfAReplacedPassword(t *testing.T) {
	for _, c := range []struct {
		commands, passwords string
		notice              bool
	}{
		{"resetpass >new", "old", true},
		{"RESET on #" + hashOf("new"), "old", true},
		{"resetpass; >new", "old", true},
		{">new; <old", "old", true},
		{">new; !" + hashOf("old"), "old", true},
		{"resetpass >new", "new old", true},
		{"resetpass >new", "new", false},
		{"resetpass >new", "third", false},
		{"resetpass >new; resetpass", "old", false},
		{"resetpass >old >new", "old", false},
		{">extra >new; <extra", "old", false},
	} {
		users, replaced := acl.NewUsers(), Replaced("")
		for rules := range strings.SplitSeq(c.commands, ";") {
			replaced = cmp.Or(ReplacedBy(acl.DefaultName, strings.Fields(rules), []string{"old"}), replaced)
			_, _ = users.Set(acl.DefaultName, strings.Fields(rules)) // removing the group's password fails
		}
		if got := replaced.Notices(users, strings.Fields(c.passwords)); (got != nil) != c.notice {
			t.Errorf("%s, then %s: %v", c.commands, c.passwords, got)
		}
	}
}
