package failover

import (
	"errors"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// An infinite script blocks a group for at most busy-script-limit. Then it is killed or, if it
// has written, another node is promoted.
func TestEndlessScripts(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--busy-script-limit 500ms --busy-reply-threshold 100")
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "a", "1")
	harness.MustDo(t, c.Proxy(), "FUNCTION", "LOAD", `#!lua name=endless
		redis.register_function('endless', function(keys) redis.call('SET', keys[1], 'half') while true do end end)`)
	e, master := c.Epoch(), c.Master()
	for _, addr := range []string{master.Addr, c.Replicas()[0].Addr} {
		if _, err := harness.Do(t, time.Minute, addr, "EVAL_RO", "while true do end", "0"); err == nil || !strings.HasPrefix(err.Error(), "ERR Script killed") {
			t.Errorf("the script at %s ended with %v", addr, err)
		}
	}
	if now := c.Epoch(); now != e {
		t.Errorf("the master changed for a script that could be killed, in epoch %d", now)
	}

	if _, err := harness.Do(t, time.Minute, c.Proxy(), "FCALL", "endless", "1", "a"); err == nil || !strings.HasPrefix(err.Error(), "NOTAPPLIED") {
		t.Errorf("the function that has written ended with %v", err)
	}
	harness.MustDo(t, c.Proxy(), "SET", "b", "2")
	c.AwaitHealthy()
	if now := c.Master(); now == master {
		t.Error("the master that executed it is the master still")
	}
	harness.Await(t, 10*time.Second, "the old master has the new one's data", func() error {
		if a, b := harness.MustDo(t, master.Addr, "GET", "a"), harness.MustDo(t, master.Addr, "GET", "b"); a != "1" || b != "2" {
			return errors.New(a + " and " + b)
		}
		return nil
	})
	for _, p := range c.State().Nodes {
		if p.Addr == master.Addr && p.PID != master.PID {
			t.Error("the old master's process has ended")
		}
	}
}
