package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

func (n *savingNode) journaled(kind string) (text string) {
	for _, e := range protocol.ParseJournal(resp.ParseInfo(n.must("INFO journal").Text)["holdfast_journal"]).Events {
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
		if _, err := ask(t, m.data, "EVAL", "return redis.error_reply('BUSY with a job')", "0"); err == nil {
			t.Fatal("the script returned no error")
		}
		m.must(c.request)
		testkit.Eventually(t, "the journal has "+c.want, func() bool { return strings.Contains(m.journaled("writes"), c.want) })
	}
	m.must("CLIENT UNPAUSE")
	if got := m.journaled("writes"); strings.Contains(got, "BUSY") {
		t.Errorf("a script's own error counts: %s", got)
	}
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
	if got, want := m.journaled("user")+replica.journaled("user"), "a created;a changed, number of passwords from 1 to 2;a deleted;revoked deleted;"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestJournalNeedsItsNameAndTheRightsOfASentinel(t *testing.T) {
	t.Parallel()
	m, replica := newSavingNode(t), newSavingNode(t)
	takesOver(t, m.process, 1, replica.process)
	m.must("ACL SETUSER watcher on >p +info")
	m.must("ACL SETUSER sentinel on >p +info +@holdfast")
	for _, user := range []string{"watcher", "sentinel"} {
		m.must("AUTH " + user + " p")
		for _, request := range []string{"INFO", "INFO everything", "INFO journal"} {
			if got := strings.Contains(m.must(request).Text, `"subject":"watcher"`); got != (user == "sentinel" && request == "INFO journal") {
				t.Errorf("%s shows the journal to %s: %v", request, user, got)
			}
		}
	}
}
