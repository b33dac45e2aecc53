package operations

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// A group moves to a cluster by the commands of cluster.md, while one client connection stays open.
func TestManualToCluster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.RequireProgram(t, "redis-cli")
	nodes, s := clustertest.Start(t, 3, 0, "--requirepass", "SECRET"), newSite(t)
	for m := 1; m <= 3; m++ {
		s.install(m, harness.Program())
		s.shell(m, "systemctl start holdfast-node holdfast-sentinel holdfast-proxy")
	}
	s.shell(1, s.here(1, "holdfast status --wait 2m"))
	steps := docpage.Procedure(t, "cluster.md", "Move from a group to a cluster")
	if len(steps) != 7 {
		t.Fatalf("the section has %d blocks", len(steps))
	}
	for m := 1; m <= 3; m++ {
		s.others = append(s.others, fmt.Sprintf("10.0.1.%d:7000", m), nodes.Nodes[m-1].Addr)
	}
	conn := harness.Dial(t, s.proxy(2), client.Options{Password: "SECRET", Timeout: testkit.Timeout})
	want := func(prefix string, args ...string) {
		t.Helper()
		v, err := conn.Do(t.Context(), args...)
		got := v.Text
		if v.Kind == ':' {
			got = fmt.Sprint(v.Int)
		}
		if !strings.HasPrefix(got, prefix) {
			t.Fatalf("%q: got %q (%v), want %q", args, got, err, prefix)
		}
	}
	awaitProxy := func(line string) {
		t.Helper()
		testkit.Eventually(t, "INFO proxy has "+line, func() bool {
			v, _ := conn.Do(t.Context(), "INFO", "proxy")
			return strings.Contains(v.Text, line)
		})
	}
	data := []struct{ write, written, read, value string }{
		{"SET a text EXAT 4102444800", "OK", "EXPIRETIME a", "410244"}, {"RPUSH list x y", "2", "LINDEX list 1", "y"},
		{"HSET hash f v", "1", "HGET hash f", "v"}, {"SADD set x y", "2", "SCARD set", "2"},
		{"ZADD zset 7 x", "1", "ZSCORE zset x", "7"}, {"XADD stream 1-1 f v", "1-1", "XLEN stream", "1"},
		{"ACL SETUSER app on >pass ~* +@all", "OK", "ACL DRYRUN app SET a 1", "OK"},
	}
	for _, d := range data {
		want(d.written, strings.Fields(d.write)...)
	}
	want("lib", "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('fetch', function(k) return redis.call('get', k[1]) end)")

	s.do(steps[:2], 1, 2, 3)
	awaitProxy("rehearsal_findings:0")
	want("1", "COPY", "a", "b")
	mentions(t, s.do(steps[2:3], 1, 2, 3), "command=copy,reason=cross-slot,calls=1", "hash tag")

	s.do(steps[3:5], 1, 2, 3)
	want("NOPERM", "SET", "late", "1")
	want("text", "GET", "a")

	mentions(t, s.do(steps[5:6], 1, 2, 3), "serving, 3 shards")
	awaitProxy("backend:cluster")
	s.do(steps[6:], 1, 2, 3)
	for _, d := range data {
		want(d.value, strings.Fields(d.read)...)
	}
	want("7", "DBSIZE")
	want("OK", "SET", "c", "text")
	want("OK", "AUTH", "app", "pass")
	for _, key := range []string{"a", "b", "c"} { // one in each shard
		want("text", "FCALL", "fetch", "1", key)
	}
	checkShardsAreShown(t, s, nodes)
}

// checkShardsAreShown kills the cluster's masters, and looks at what an operator sees on machine 1.
func checkShardsAreShown(t *testing.T, s *site, nodes *clustertest.Cluster) {
	admin, lost := "http://"+s.here(1, "127.0.0.1:9121"), nodes.Nodes[0]
	s.shell(1, s.here(1, "holdfast cli get b"))
	mentions(t, harness.MustGet(t, admin+"/metrics"), `backend{kind="cluster"} 1`, "unassigned_slots 0",
		`shard_serving{master="`+lost.Addr+`",shard="0"} 1`)
	testkit.Eventually(t, "the shard's request is counted", func() bool {
		return regexp.MustCompile(`shard_requests_total{shard="0"} [1-9]`).MatchString(harness.MustGet(t, admin+"/metrics"))
	})
	lost.Kill()
	harness.Await(t, time.Minute, "status names the lost shard, and fails", func() error {
		said, err := s.try(1, harness.Program()+" status --proxy "+s.proxy(1))
		if err == nil || !strings.Contains(said, "problem (shard-down)") || !strings.Contains(said, lost.Addr+"  down") {
			return fmt.Errorf("%v: %s", err, said)
		}
		t.Log(said)
		_, err = harness.Get(admin + "/healthz") // the proxy stays in service for the other shards
		return err
	})
	mentions(t, harness.MustGet(t, admin+"/metrics"), `shard_serving{master="`+lost.Addr+`",shard="0"} 0`)
	harness.Await(t, time.Minute, "the page shows the lost shard", func() error { // the proxy caches the page briefly
		var page struct{ Shards []struct{ Trouble string } }
		if err := json.Unmarshal([]byte(harness.MustGet(t, admin+"/live.json")), &page); err != nil || len(page.Shards) != 3 || page.Shards[0].Trouble == "" {
			return fmt.Errorf("the page shows %+v (%v)", page, err)
		}
		return nil
	})
	nodes.Nodes[1].Kill()
	nodes.Nodes[2].Kill()
	testkit.Eventually(t, "/healthz fails without any shard", func() bool {
		said, err := harness.Get(admin + "/healthz")
		return err != nil && strings.Contains(said, "no shard serves")
	})
}

func mentions(t *testing.T, text string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
}
