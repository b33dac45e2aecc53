package failover

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Restricted users work through a proxy, with the same rules after a failover and a switchover.
// This includes a user who may not query a node's role. A user without a password is not mistaken
// for the default user, and a user without @dangerous cannot list or kill other connections.
func TestLimitedUsersAcrossFailovers(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "alice", "on", ">wonder", "+get", "+incr", "~alice:*")
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "bob", "on", "nopass", "+get", "~cache:*")
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "carol", "on", ">wonder", "+@all", "-@dangerous", "~*")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	dial := func(user, password string) *client.Conn {
		conn := harness.Dial(t, c.Proxy(), client.Options{Timeout: time.Minute})
		if user != "" {
			_, err := conn.Do(ctx, "AUTH", user, password)
			harness.Must(t, err)
		}
		return conn
	}
	alice, bob, carol, other := dial("alice", "wonder"), dial("bob", ""), dial("carol", "wonder"), dial("", "")
	refused := func(who *client.Conn, words ...string) {
		t.Helper()
		if v, err := who.Do(ctx, words...); err == nil {
			t.Errorf("%v was allowed: %q", words, v.Text)
		}
	}
	serves := func(want int64) {
		t.Helper()
		if v, err := alice.Do(ctx, "INCR", "alice:n"); err != nil || v.Int != want {
			t.Fatalf("INCR: %v, %v; want %d", v, err, want)
		}
		if _, err := alice.Do(ctx, "GET", "alice:n"); err != nil {
			t.Error(err)
		}
		refused(alice, "GET", "other")
		refused(alice, "SET", "alice:n", "0")
		refused(alice, "HOLDFAST", "HELLO", "1")
		for range 10 { // at replicas, too
			refused(bob, "GET", "secret")
		}
		refused(bob, "SET", "cache:a", "0")
		refused(carol, "CLIENT", "LIST")
		refused(carol, "CLIENT", "KILL", "TYPE", "normal")
		if v, err := other.Do(ctx, "SET", "secret", "42"); err != nil {
			t.Errorf("another client: %v, %v", v, err)
		}
	}
	serves(1)
	old := c.Master()
	freeze(t, c.Cmd.Process.Pid) // a master that up restarts during a slow failover may be chosen again
	c.Kill(old)
	harness.Await(t, 20*time.Second, "another master", func() error {
		if now := c.Master(); now.Addr == old.Addr {
			return errors.New("still the old one")
		}
		return nil
	})
	c.Cmd.Process.Signal(syscall.SIGCONT)
	serves(2)
	if log, err := harness.Do(t, 10*time.Second, c.Master().Addr, "INFO", "commandstats"); err != nil || !strings.Contains(log.Text, "cmdstat_holdfast|hello") {
		t.Errorf("the proxy did not greet the new master as a native node: %v", err)
	}
	c.AwaitHealthy()
	c.SwitchMaster()
	serves(3)
	if _, err := client.Dial(ctx, c.Proxy(), client.Options{User: "alice", Password: "wrong", Timeout: 30 * time.Second}); err == nil || !strings.Contains(err.Error(), "WRONGPASS") {
		t.Errorf("a wrong password: %v", err)
	}
}
