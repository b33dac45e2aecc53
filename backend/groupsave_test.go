package backend_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

const usersAtFirst = "user default on nopass ~* &* +@all\nuser revoked on >p ~* +@all\n"

// savingNode is a node of a group with a configuration file, and an ACL file if its flags name users.acl.
type savingNode struct {
	*process
	t     *testing.T
	home  string
	flags []string
}

func newSavingNode(t *testing.T, flags ...string) *savingNode {
	n := &savingNode{t: t, home: t.TempDir(), flags: append([]string{"--managed", "yes"}, flags...)}
	n.edit("redis.conf", "hz 11\n")
	n.edit("users.acl", usersAtFirst)
	n.start()
	return n
}

func (n *savingNode) start() {
	n.process = beginFile(n.t, n.home, filepath.Join(n.home, "redis.conf"), n.flags...)
	testkit.Eventually(n.t, "it is loaded", func() bool { return n.fact("g 0 0 0", "loading") == "0" })
}

func (n *savingNode) edit(name, text string) {
	if err := os.WriteFile(filepath.Join(n.home, name), []byte(text), 0o600); err != nil {
		n.t.Fatal(err)
	}
}

func (n *savingNode) content(name string) string {
	text, _ := os.ReadFile(filepath.Join(n.home, name))
	return string(text)
}

func (n *savingNode) join(master *savingNode) {
	n.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", master.port))
	testkit.Eventually(n.t, "it replicates", func() bool { return n.fact("g 1 1 1", "link") == "up" })
}

func (n *savingNode) awaitUsers(want string) {
	n.t.Helper()
	testkit.Eventually(n.t, "the users are "+want, func() bool { return strings.Join(n.must("ACL USERS").Strings(), " ") == want })
}

func TestACLSaveReachesEveryNode(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	node := func() *savingNode { return newSavingNode(t, "--aclfile", "users.acl", "--appendonly", "yes") }
	m, replica, down, late := node(), node(), node(), node()
	takesOver(t, m.process, 1, replica.process)
	down.join(m)
	down.stop()
	for _, request := range []string{"ACL SETUSER added on >p", "ACL SETUSER brief", "ACL DELUSER revoked", "ACL SAVE", "ACL SETUSER unsaved", "ACL DELUSER brief"} {
		m.must(request)
	}
	down.start()
	down.join(m)
	late.join(m)
	saved := m.content("users.acl")
	for _, n := range []*savingNode{replica, down, late} {
		n.awaitUsers("added default unsaved")
		if got := n.content("users.acl"); got != saved {
			t.Errorf("a file has\n%swant\n%s", got, saved)
		}
	}

	down.stop()
	down.edit("users.acl", saved+"user edited\n")
	down.start()
	down.join(m)
	if !strings.Contains(down.content("users.acl"), "edited") {
		t.Error("a restart has repeated the save over an edit")
	}

	// Nobody tells these two of the next epochs. They would return to m at any moment, with the users of their files.
	down.stop()
	late.stop()
	takesOver(t, replica.process, 2, m.process)
	replica.must("ACL LOAD")
	m.awaitUsers("added brief default")
	replica.edit("users.acl", saved+"user loaded\n")
	replica.must("ACL LOAD")
	takesOver(t, m.process, 3, replica.process)
	m.must("ACL LOAD")
	m.awaitUsers("added brief default loaded")
}

func TestACLLoadRefusesAFileThatMissedASave(t *testing.T) {
	t.Parallel()
	m, r := newSavingNode(t, "--aclfile", "users.acl"), newSavingNode(t, "--aclfile", "users.acl")
	takesOver(t, m.process, 1, r.process)
	file := filepath.Join(r.home, "users.acl")
	os.Remove(file)
	if err := os.Mkdir(file, 0o700); err != nil { // not even root can write this file
		t.Fatal(err)
	}
	m.must("ACL DELUSER revoked")
	m.must("ACL SAVE")
	takesOver(t, r.process, 2, m.process)
	if _, err := ask(t, r.data, "ACL", "LOAD"); err == nil || !strings.Contains(err.Error(), "lacks the users") {
		t.Errorf("ACL LOAD: %v", err)
	}
	os.Remove(file)
	r.edit("users.acl", usersAtFirst)
	r.must("ACL LOAD")
	r.awaitUsers("default")
}

func TestConfigRewriteReachesEveryNode(t *testing.T) {
	t.Parallel()
	m, replica, late := newSavingNode(t), newSavingNode(t), newSavingNode(t)
	takesOver(t, m.process, 1, replica.process)
	m.must("CONFIG SET maxmemory-policy allkeys-lru hz 20")
	m.must("ACL SETUSER added on >p")
	m.must("CONFIG REWRITE")
	late.join(m)
	for _, n := range []*savingNode{replica, late} {
		for _, line := range []string{"maxmemory-policy allkeys-lru", "user added on", "hz 11"} {
			testkit.Eventually(t, "the file has "+line, func() bool { return strings.Contains(n.content("redis.conf"), line) })
		}
	}
}

func TestSavesWaitForOldReplicas(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	m, r := newSavingNode(t, "--aclfile", "users.acl"), newSavingNode(t, "--aclfile", "users.acl")
	takesOver(t, m.process, 1, r.process)
	old := newMuteAs(t, m.process, "old")
	m.must("ACL DELUSER revoked")
	m.must("ACL SAVE")
	m.must("SET confirmed by-the-replica")
	if r.content("users.acl") != usersAtFirst {
		t.Error("the save was sent")
	}
	old.Close()
	testkit.Eventually(t, "the replica has saved", func() bool { return r.content("users.acl") == m.content("users.acl") })
}
