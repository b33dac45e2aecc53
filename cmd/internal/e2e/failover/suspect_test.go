package failover

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A request can bring down at most one master. Its client gets an error, and the next master
// serves all other clients.
func TestLongRequestEndsOneMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--read-policy master ")
	for _, story := range []struct {
		threshold string // past which others are let in half-way; 0: they are not
		script    []string
		others    []string // what others are answered before the master is killed
	}{
		{"0", []string{"EVAL", "while true do end", "0"}, nil},
		{"300", []string{"EVAL", "redis.call('SET', KEYS[1], 'half') while true do end", "1", "k"},
			[]string{"-BUSY ", "-UNKILLABLE Sorry the script already executed write commands against the dataset."}},
	} {
		c.AwaitHealthy()
		harness.MustDo(t, c.Proxy(), "SET", "k", "whole")
		harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "busy-reply-threshold", story.threshold)
		before := c.Master()
		suspect := harness.Pipelined(t, c.Proxy(), story.script)
		harness.AwaitLongRequest(t, before.Addr)
		other := harness.Pipelined(t, c.Proxy(), []string{"INCR", "n"}, []string{"SCRIPT", "KILL"})
		harness.WantNext(t, "others", other, story.others...)
		c.Kill(before)
		harness.WantNext(t, "its client", suspect, "-NOTAPPLIED EVAL has changed nothing and is not sent to another node: it had been executing for a while when "+before.Addr)
		if story.others == nil {
			harness.WantNext(t, "others afterwards", other, "1", "-NOTBUSY ")
		}
		if got := harness.MustDo(t, c.Proxy(), "GET", "k") + harness.MustDo(t, c.Proxy(), "GET", "n"); got != "whole1" {
			t.Errorf("%q has left %q", story.script, got)
		}
		if c.Master() == before {
			t.Error("the master was not replaced")
		}
	}
}
