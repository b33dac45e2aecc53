package backend_test

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The master of a group refuses a change of users by which its replicas, or the sentinels, would
// get in no more. Once they log in with the new password, it takes the change.
func TestPartsAreNotLockedOut(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, r := all[0], all[1]
	const nodes, parts = "first set masterauth", "first set auth-pass"
	refuses := func(cure string, lines ...string) {
		t.Helper()
		for _, line := range lines {
			_, err := ask(t, m.data, strings.Fields(line)...)
			if err == nil || !strings.Contains(err.Error(), cure) {
				t.Errorf("%s: %v", line, err)
			}
		}
	}
	changes := []string{"CONFIG SET requirepass new", "ACL SETUSER default resetpass >new", "ACL SETUSER default off"}
	refuses(nodes, append(changes, "ACL SETUSER default -psync")...)
	m.must("ACL SETUSER default -flushall") // who logs in as the default user needs no such right

	for _, p := range all {
		p.must("CONFIG SET masterauth new")
	}
	link := func() string { return r.fact("g 1 1 1", "link") }
	testkit.Eventually(t, "the replica has logged in again", func() bool {
		_, err := ask(t, m.data, strings.Fields(changes[0])...)
		return err != nil && strings.Contains(err.Error(), parts) && link() == "up"
	})
	refuses(parts, changes[:2]...)
	for _, p := range all {
		if _, err := ask(t, p.ctl, "AUTH", "new"); err != nil {
			t.Fatal(err)
		}
		p.fact("g 1 1 1", "role")
	}
	m.must(changes[0])
	resyncs := m.info("sync_partial_ok")
	m.must("CLIENT KILL TYPE replica")
	testkit.Eventually(t, "the replica has logged in", func() bool { return m.info("sync_partial_ok") != resyncs && link() == "up" })
	refused(t, r.dial(r.port), "NOAUTH Authentication required.", "PING")
	refuses(nodes, "ACL SETUSER default <new >other")
}

func TestPrimaryauthMakesAReplicaLogInAgain(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	for _, p := range all {
		p.must("CONFIG SET primaryauth new")
	}
	testkit.Eventually(t, "the replica has logged in again", func() bool {
		_, err := ask(t, all[0].data, "CONFIG", "SET", "requirepass", "new")
		return err != nil && strings.Contains(err.Error(), "first set auth-pass") && all[1].fact("g 1 1 1", "link") == "up"
	})
}
