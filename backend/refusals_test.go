package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

func (n *savingNode) journaled(kind string) (text string) {
	for _, e := range protocol.ParseJournal(resp.ParseInfo(n.must("INFO server").Text)["holdfast_journal"]).Events {
		if e.Kind == kind {
			text += e.Subject + " " + e.Text + ";"
		}
	}
	return text
}

func TestJournalHasRefusals(t *testing.T) {
	t.Parallel()
	m, replica := newSavingNode(t), newSavingNode(t)
	takesOver(t, m.process, 1, replica.process)
	for _, c := range []struct{ request, want string }{
		{"CONFIG SET min-replicas-to-write 5", "NOREPLICAS"},
		{"CONFIG SET maxmemory 1", "OOM"},
		{"CLIENT PAUSE 600000 WRITE", "paused"},
	} {
		m.must(c.request)
		testkit.Eventually(t, "the journal has "+c.want, func() bool { return strings.Contains(m.journaled("writes"), c.want) })
	}
	m.must("CLIENT UNPAUSE")
}

func TestOnlyTheMasterJournalsUsers(t *testing.T) {
	t.Parallel()
	m, replica := newSavingNode(t, "--aclfile", "users.acl"), newSavingNode(t, "--aclfile", "users.acl")
	takesOver(t, m.process, 1, replica.process)
	for _, request := range []string{"ACL SETUSER a >p", "ACL SETUSER a >p", "ACL SETUSER a >q", "ACL LOAD", "ACL DELUSER revoked"} {
		m.must(request)
	}
	replica.awaitUsers("default")
	takesOver(t, replica.process, 2, m.process)
	if got, want := m.journaled("user")+replica.journaled("user"), "a created;a changed;a deleted;revoked deleted;"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
