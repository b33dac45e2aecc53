package failover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
)

// Client libraries that ask a sentinel for the master only when they reconnect find the new
// master, however the old one was demoted. Clients of the proxy notice nothing.
func TestClientsLeaveADemotedMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	for _, way := range []struct {
		name   string
		demote func(master up.Process)
	}{
		{"a switchover", func(up.Process) { c.BeginSwitchover() }},
		{"a freeze", func(master up.Process) {
			harness.Signal(master.PID, syscall.SIGSTOP)
			harness.Await(t, 30*time.Second, "another master is named", func() error {
				if c.Master() == master {
					return errors.New("it is not")
				}
				return nil
			})
			harness.Signal(master.PID, syscall.SIGCONT)
		}},
	} {
		c.AwaitHealthy()
		master := c.Master()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		direct := harness.Dial(t, master.Addr, client.Options{})
		defer direct.Close()
		proxied := harness.Dial(t, c.Proxy(), client.Options{})
		defer proxied.Close()
		if _, err := direct.Do(ctx, "SET", "k", way.name); err != nil {
			t.Fatal(err)
		}
		way.demote(master)
		end := func(conn *client.Conn) {
			refused := 0
			for conn.Broken() == nil {
				if _, err := conn.Do(ctx, "SET", "k", "late"); err != nil && strings.HasPrefix(err.Error(), "READONLY ") {
					refused++
				}
				time.Sleep(time.Millisecond)
			}
			if ctx.Err() != nil {
				t.Fatalf("%s: the connection stayed; %d writes were refused", way.name, refused)
			}
		}
		end(direct)
		for i := range c.Opts.Sentinels {
			// A connection with an unconfirmed write is closed before all sentinels know the new master. A
			// client that is sent back to the old one is disconnected again.
			for master.Addr == namedBy(c, harness.Local(c.Opts.SentinelPort+i)) {
				if back, err := client.Dial(ctx, master.Addr, client.Options{}); err == nil {
					end(back)
					back.Close()
				}
			}
		}
		if _, err := proxied.Do(ctx, "SET", "k", fmt.Sprint("after ", way.name)); err != nil {
			t.Errorf("%s: a client of the proxy got %v", way.name, err)
		}
	}
}

// namedBy is the master that a sentinel names to clients.
func namedBy(c *harness.Cluster, sentinel string) string {
	c.T.Helper()
	v, err := harness.Do(c.T, time.Minute, sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", up.Group)
	if err != nil || len(v.Elems) != 2 {
		c.T.Fatalf("sentinel %s names the master %v, %v", sentinel, v, err)
	}
	return v.Elems[0].Text + ":" + v.Elems[1].Text
}
