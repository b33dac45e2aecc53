package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

func TestSavesKeepAnEditedFile(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ save, file, edit, flags string }{
		{"ACL SAVE", "users.acl", "user edited on\n", "--aclfile users.acl"},
		{"ACL SAVE", "users.acl", "half an edit", "--aclfile users.acl"},
		{"CONFIG REWRITE", "redis.conf", "user edited on\n", ""},
		{"CONFIG REWRITE", "redis.conf", "half an edit", ""},
	} {
		t.Run(c.save+"/"+c.edit, func(t *testing.T) {
			m, r := newSavingNode(t, strings.Fields(c.flags)...), newSavingNode(t, strings.Fields(c.flags)...)
			takesOver(t, m.process, 1, r.process)
			testkit.Eventually(t, "the replica has saved its role", func() bool { return strings.Contains(r.content("redis.conf"), "replicaof") })
			notice := c.file + " has changed since"
			for user, n := range map[string]*savingNode{"first": r, "second": m} {
				noticed := func() bool { return strings.Contains(n.must("INFO everything").Text, notice) }
				m.must("ACL SETUSER " + user)
				before := n.content(c.file)
				n.edit(c.file, before+c.edit)
				_, err := ask(t, m.data, strings.Fields(c.save)...)
				if (err != nil) != (n == m) || err != nil && !strings.Contains(err.Error(), notice) {
					t.Fatalf("the reply: %v", err)
				}
				testkit.Eventually(t, "a notice names the file", noticed)
				if got := n.content(c.file); got != before+c.edit {
					t.Fatalf("the file has %q", got)
				}

				n.edit(c.file, before+"user edited-"+user+" on\n")
				n.node.Reread()
				testkit.Eventually(t, "the notice ends", func() bool { return !noticed() })
				m.must(c.save)
				testkit.Eventually(t, "the replica has saved", func() bool { return strings.Contains(r.content(c.file), "user "+user) })
				if got := n.content(c.file); !strings.Contains(got, "user edited-"+user) {
					t.Fatalf("after the reload, the file has %q", got)
				}
			}
		})
	}
}
