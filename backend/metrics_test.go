package backend_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// scrape reads /metrics: the values by name and labels.
func (p *process) scrape() map[string]float64 {
	p.t.Helper()
	info, err := ask(p.t, p.ctl, "INFO", "server")
	if err != nil {
		p.t.Fatal(err)
	}
	addr := field(info.Text, "holdfast_admin")
	client := http.Client{Timeout: patience}
	reply, err := client.Get("http://" + addr + "/metrics")
	if err != nil {
		p.t.Fatal(err)
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		p.t.Fatalf("%s, %v: %s", reply.Status, err, text)
	}
	values := map[string]float64{}
	for line := range strings.Lines(string(text)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && name != "#" {
			values[name], _ = strconv.ParseFloat(value, 64)
		}
	}
	return values
}

// awaitMetric waits until a metric has a value; the node takes its statistics once a second.
func (p *process) awaitMetric(name string, want float64) {
	p.t.Helper()
	testkit.Eventually(p.t, name+" is "+strconv.FormatFloat(want, 'g', -1, 64), func() bool { return p.scrape()[name] == want })
}

// CONFIG RESETSTAT sets the counters of INFO to 0. Those of /metrics continue.
func TestMetricsNeverFall(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--admin", "127.0.0.1:0")
	const hits, writes = "holdfast_node_keyspace_hits_total", `holdfast_node_command_duration_seconds_count{kind="write"}`
	p.must("SET a 1")
	p.must("GET a")
	p.awaitMetric(hits, 1)
	before := p.scrape()
	p.must("CONFIG RESETSTAT")
	p.must("SET a 2")
	p.must("GET a") // last, so that the statistics with this hit also have the write
	p.awaitMetric(hits, 2)
	after := p.scrape()
	for name, was := range before {
		if counts := strings.Contains(name, "_total") || strings.Contains(name, "_count") || strings.Contains(name, "_bucket"); counts && after[name] < was {
			t.Errorf("%s fell from %g to %g", name, was, after[name])
		}
	}
	if after[writes] != 2 || after[`holdfast_node_role{role="master"}`] != 1 {
		t.Errorf("%g writes, role %g", after[writes], after[`holdfast_node_role{role="master"}`])
	}
}

func TestMetricsDuringALongScript(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), "--admin", "127.0.0.1:0", "--busy-reply-threshold", "10")
	reply := p.answer("EVAL", endless, "0")
	p.busy()
	if got := p.scrape()["holdfast_node_serving"]; got != 1 {
		t.Errorf("serving is %g", got)
	}
	p.must("SCRIPT KILL")
	p.soon(killed, reply)
}

// A replica that does not follow for a while lags by bytes and by seconds.
func TestReplicaLag(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	master, replica := begin(t, t.TempDir(), "--admin", "127.0.0.1:0"), begin(t, t.TempDir(), "--enable-debug-command", "yes")
	replica.follows(master)
	at := `{replica="127.0.0.1:` + strconv.Itoa(replica.port) + `"}`
	master.awaitMetric("holdfast_node_replicas", 1)
	slept := replica.answer("DEBUG", "SLEEP", "3")
	for end := time.Now().Add(patience); ; {
		master.must("SET a 1")
		if v := master.scrape(); v["holdfast_node_replica_lag_bytes"+at] > 0 && v["holdfast_node_replica_lag_seconds"+at] > 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("it never lags")
		}
	}
	replica.soon("OK", slept)
	testkit.Eventually(t, "it has caught up", func() bool {
		v := master.scrape()
		return v["holdfast_node_replica_lag_bytes"+at] == 0 && v["holdfast_node_replica_lag_seconds"+at] == 0
	})
}
