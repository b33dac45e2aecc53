package election

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
	"holdfast/election/topology"
)

func (s *Sentinel) scrape(t *testing.T) string {
	t.Helper()
	client := http.Client{Timeout: 10 * time.Second * patience}
	reply, err := client.Get("http://" + s.admin.Addr() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close()
	text, err := io.ReadAll(reply.Body)
	if err != nil || reply.StatusCode != http.StatusOK {
		t.Fatalf("%s, %v: %s", reply.Status, err, text)
	}
	return string(text)
}

// Every sentinel knows the failovers, also after a restart.
func TestFailoversAreRemembered(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, func(c *cluster) { c.adjust = func(cfg *conf.SentinelConfig) { cfg.Admin = "127.0.0.1:0" } })
	old := c.whole(2).Master.Addr
	c.nodes.nodes[old].kill()
	next := c.until("another master", func(t *topology.Topology) bool { return t.Master.Addr != old }).Master.Addr
	check := func(id string) {
		t.Helper()
		var past []history.Failover
		testkit.Eventually(t, "the failover in the history of "+id, func() bool {
			v, err := c.do(id, "HOLDFAST", "FAILOVERS", "mymaster")
			if err == nil {
				err = json.Unmarshal([]byte(v.Text), &past)
			}
			return err == nil && len(past) > 0
		})
		if f := past[len(past)-1]; f.From != old || f.To != next || f.Cause != history.Down || f.Took() <= 0 {
			t.Errorf("%s: %+v", id, f)
		}
		for _, want := range []string{
			`holdfast_sentinel_failovers_total{cause="down",group="mymaster"} `,
			`holdfast_sentinel_last_failover_timestamp_seconds{cause="down",group="mymaster"} `,
			fmt.Sprintf("holdfast_sentinel_node_answers{group=\"mymaster\",node=%q} ", next),
			"holdfast_sentinel_members 3\n",
		} {
			testkit.Eventually(t, want+"in the metrics of "+id, func() bool { return strings.Contains(c.sentinels[id].scrape(t), want) })
		}
	}
	for _, id := range ids {
		check(id)
	}
	c.stop(ids[0])
	c.start(ids[0])
	check(ids[0])
}

// The sentinels take down-after-milliseconds to notice a frozen master, and clients wait meanwhile.
func TestPauseIncludesDetection(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3)
	leader := c.leader()
	testkit.Eventually(t, "the log's format is raised", func() bool { return leader.machine.State().Level >= group.LevelMachines })
	before := c.whole(2)
	old := c.nodes.nodes[before.Master.Addr]
	old.freeze()
	defer old.thaw()
	var f history.Failover
	testkit.Eventually(t, "the frozen master's failover in the history", func() bool { // a stall may have caused an earlier one
		for _, f = range leader.history.Failovers("mymaster") {
			if f.Epoch > before.Epoch && f.From == before.Master.Addr && f.To != f.From {
				return true
			}
		}
		return false
	})
	if f.Took() < testDownAfter/2 {
		t.Errorf("down-after is %v, and the failover took %v", testDownAfter, f.Took())
	}
}
