package operations

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/testonly/docpage"
	"holdfast/cmd/internal/up"
	"holdfast/election/verdict"
)

// An operator ends one dispute in the master's favor, and one in a replica's. The clients notice neither, although their
// proxy is to read only from replicas.
func TestDisputesAreSettledByTheManual(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--enable-debug-command yes --read-policy replica --down-after-milliseconds 20000")
	d := dispute{harness.NewScenario(c, load.VerifiedOptions{Clients: 4, Interval: 10 * time.Millisecond})}
	harness.MustDo(t, c.Proxy(), "ACL", "SETUSER", "blind", "on", ">word", "+@all", "~other:*")
	awaitOutput(c, 0, "All copies are equal (3 compared)", "compare", "--dir", c.Opts.Dir)

	d.plant(c.Master(), "private\x1b")
	d.run(1, `db 0, key "private\x1b:0"`, "compare")
	d.checkReports()
	d.checkReadsGoToMaster("private\x1b:0")
	d.follow(docpage.Procedure(t, "recovery.md", "Keep the master's data")[0])
	d.checkSettled("private\x1b:0", 2)

	right, wrong := c.Replicas()[0], c.Replicas()[1]
	d.plant(right, "right")
	d.plant(wrong, "wrong")
	d.run(1, "cannot tell which is right", "compare")
	steps := docpage.Procedure(t, "recovery.md", "Keep a replica's data").With("10.0.0.2", right.Addr)
	c.AwaitHealthy()
	if d.follow(steps[0]); c.Master().Addr != right.Addr {
		t.Fatalf("the master is %s, want %s", c.Master().Addr, right.Addr)
	}
	c.AwaitHealthy()
	d.run(1, "copies: different", "status")
	d.follow(steps[1])
	d.checkSettled("right:0", 4)
	d.OnlyErrors(d.Verify(), nil)

	d.plant(c.Master(), "harmless") // as a false alarm
	d.run(1, "cannot tell which is right", "compare")
	d.run(0, "OK", "cli", "config", "set", "compare-interval", "0")
	awaitOutput(c, 0, "whole: yes", "status", "--dir", c.Opts.Dir)
}

type dispute struct{ *harness.Scenario }

// plant gives one node the key prefix:0, by a command that is not replicated.
func (d dispute) plant(node up.Process, prefix string) {
	harness.MustDo(d.T, node.Addr, "DEBUG", "POPULATE", "1", prefix)
}

// run checks a subcommand's exit status, and a part of its output.
func (d dispute) run(status int, says string, args ...string) string {
	d.T.Helper()
	out, stderr, got := harness.Execute(d.T, 2*time.Minute, append([]string{args[0], "--dir", d.Opts.Dir}, args[1:]...)...)
	if got != status || !strings.Contains(out, says) {
		d.T.Fatalf("%v exits %d, want %d and %q:\n%s%s", args, got, status, says, out, stderr)
	}
	return out + stderr
}

func (d dispute) follow(b docpage.Block) {
	d.T.Helper()
	for line := range strings.Lines(b.Type()) {
		if !strings.HasPrefix(line, "#") {
			d.run(0, "", strings.Fields(line)[1:]...)
		}
	}
}

// awaitPage waits until an admin port answers with 200 and the given text.
func (d dispute) awaitPage(url, says string) (body string) {
	d.T.Helper()
	harness.Await(d.T, time.Minute, url+" says "+says, func() (err error) {
		body, err = harness.Get("http://" + url)
		return cmp.Or(err, harness.CheckText(body, says))
	})
	return body
}

// checkReports checks that every report has the dispute but not the key, and that no probe fails for it.
func (d dispute) checkReports() {
	awaitOutput(d.Cluster, 1, "serving: yes", "status", "--dir", d.Opts.Dir)
	var v verdict.Verdicts
	if err := json.Unmarshal([]byte(d.run(1, `"state":"different"`, "status", "--json")), &v); err != nil {
		d.T.Fatal(err)
	}
	proxy, master := harness.Local(d.Opts.AdminPort), d.AdminOf(d.Master())
	for _, report := range []string{
		d.run(1, "different: ", "compare", "--auth-user", "blind", "--auth-pass", "word"),
		d.run(1, "recovery.md#copies-that-differ", "status"),
		d.run(0, "backed up since "+v.Copies.LastEqual.Format(time.RFC3339), "status", "--history"),
		d.awaitPage(proxy+"/live.json", `"state":"different"`),
		d.awaitPage(proxy+"/metrics", `verdict="failover_possible"} 1`),
		d.awaitPage(master+"/metrics", "\nholdfast_node_copies_differ 1"),
	} {
		if strings.Contains(report, "private") {
			d.T.Errorf("a report names the key:\n%s", report)
		}
	}
	for _, admin := range []string{proxy, master, d.AdminOf(d.Replicas()[0])} {
		d.awaitPage(admin+"/healthz", "")
		d.awaitPage(admin+"/readyz", "")
	}
}

// checkReadsGoToMaster reads a key that only the master has.
func (d dispute) checkReadsGoToMaster(key string) {
	for _, replica := range d.Replicas() {
		d.awaitPage(d.AdminOf(replica)+"/metrics", "\nholdfast_node_withheld 1")
	}
	for range 20 {
		for _, read := range [][]string{{"KEYS", key}, {"SCAN", "0", "MATCH", key, "COUNT", "100000"}} {
			if v, err := harness.Do(d.T, time.Minute, d.Proxy(), read...); err != nil || !strings.Contains(harness.Flatten(v), key) {
				d.T.Fatalf("%q: %v, %v", read, v, err)
			}
		}
	}
}

// checkSettled checks that all nodes have the key, that the replaced copies were kept, and that replicas answer again.
func (d dispute) checkSettled(key string, replaced int) {
	awaitOutput(d.Cluster, 0, "copies: equal (last found equal at ", "status", "--dir", d.Opts.Dir)
	for _, node := range d.State().Nodes {
		harness.AwaitKey(d.T, node.Addr, key, "value:0")
	}
	if kept, _ := filepath.Glob(filepath.Join(d.Opts.Dir, "*", "unused-differing-*", "*.rdb")); len(kept) != replaced {
		d.T.Errorf("kept %v, want %d snapshots", kept, replaced)
	}
	before := harness.ProxyReads(d.T, d.Cluster, "replica")
	harness.Await(d.T, time.Minute, "replicas answer reads", func() error {
		if harness.ProxyReads(d.T, d.Cluster, "replica") == before {
			return fmt.Errorf("still %d", before)
		}
		return nil
	})
}
