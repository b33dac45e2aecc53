package failover

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// An infinite script can be killed through the proxy and blocks only its own client. Other
// clients get BUSY, as in Redis.
func TestRunawayScriptIsKilledThroughTheProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--busy-reply-threshold 300 --shared-connections 1 --read-policy master ")
	c.AwaitHealthy()
	const endless = "while true do end"
	harness.MustDo(t, c.Proxy(), "FUNCTION", "LOAD", "#!lua name=slow\nredis.register_function('slow', function() "+endless+" end)")
	for _, story := range []struct {
		script     [][]string // the last is the slow one
		busy, kill string
		replies    []string
	}{
		{[][]string{{"EVAL", endless, "0"}}, "SCRIPT KILL", "SCRIPT", []string{"-ERR Script killed by user"}},
		{[][]string{{"FCALL", "slow", "0"}}, "FUNCTION KILL", "FUNCTION", []string{"-ERR Script killed by user"}},
		{[][]string{{"SET", "before", "1"}, {"MULTI"}, {"SET", "inside", "1"}, {"EVAL", endless, "0"}, {"EXEC"}}, "SCRIPT KILL", "SCRIPT",
			[]string{"OK", "OK", "QUEUED", "QUEUED", "OK ERR Script killed by user"}},
		{[][]string{{"SELECT", "3"}, {"EVAL", endless, "0"}}, "SCRIPT KILL", "SCRIPT", []string{"OK", "-ERR Script killed by user"}},
	} {
		slow := story.script[len(story.script)-1]
		mine := harness.Pipelined(t, c.Proxy(), append(story.script, []string{"INCR", "mine"}, []string{"DECR", "mine"})...)
		harness.AwaitLongRequest(t, c.Master().Addr)
		others := harness.Pipelined(t, c.Proxy(), []string{"SET", "other", "1"}, []string{"GET", "other"})
		harness.WantNext(t, "behind "+slow[0], others, "-BUSY Redis is busy running a script. You can only call "+story.busy, "-BUSY ")
		inDatabase := harness.Pipelined(t, c.Proxy(), []string{"SELECT", "2"}, []string{"SET", "other", "1"}, []string{story.kill, "KILL"})
		harness.WantNext(t, "in another database", inDatabase, "OK", "-BUSY ", "OK")
		harness.WantNext(t, "its own client", mine, append(story.replies, "1", "0")...)
		if got := harness.MustDo(t, c.Proxy(), "SET", "other", "2"); got != "OK" {
			t.Errorf("afterwards: %q", got)
		}
	}
	harness.MustDo(t, c.Proxy(), "CONFIG", "SET", "busy-reply-threshold", "1")
	for range 5 { // one that ends by itself
		harness.WantNext(t, "a slow script", harness.Pipelined(t, c.Proxy(), []string{"EVAL", "for i = 1, 50000 do redis.call('PING') end return 'done'", "0"}), "done")
		if got := harness.MustDo(t, c.Proxy(), "INCR", "slow"); got == "" {
			t.Error("no answer behind it")
		}
	}
}
