package operations

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// "Serving" is true exactly while a write through the proxy succeeds, in `holdfast status` and in the metrics.
func TestServingMeansThatAWriteSucceeds(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+"--down-after-milliseconds 10000") // the test talks to the master, so a stall must not replace it
	awaitMetric := func(value string) {
		t.Helper()
		harness.Await(t, time.Minute, "the metric is "+value, func() error {
			return harness.CheckText(harness.MustGet(t, "http://"+harness.Local(c.Opts.AdminPort)+"/metrics"), `verdict="serving"} `+value)
		})
	}
	for _, fault := range []struct{ begin, end, reason string }{
		{"CONFIG SET min-replicas-to-write 3", "CONFIG SET min-replicas-to-write 0", "NOREPLICAS"},
		{"CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0", "OOM"},
	} {
		awaitOutput(c, 0, "whole: yes", "status", "--dir", c.Opts.Dir, "--wait", "30s")
		awaitMetric("1")
		if keys := harness.MustDo(t, c.Master().Addr, "INFO", "keyspace"); strings.Contains(keys, "keys=") {
			t.Errorf("status has left a key: %s", keys)
		}
		harness.MustDo(t, c.Master().Addr, strings.Fields(fault.begin)...)
		if v, _ := harness.Do(t, time.Minute, c.Proxy(), "SET", "k", "v"); !strings.HasPrefix(v.Text, fault.reason) {
			t.Errorf("after %s a write gets %q", fault.begin, v.Text)
		}
		awaitOutput(c, 1, "serving: no (a write through proxy "+c.Proxy()+" fails: "+fault.reason, "status", "--dir", c.Opts.Dir)
		awaitOutput(c, 1, "refuses writes: "+fault.reason, "status", "--sentinel", c.State().Sentinels[0].Addr)
		awaitMetric("0")
		harness.MustDo(t, c.Master().Addr, strings.Fields(fault.end)...)
	}
}
