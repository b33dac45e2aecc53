package election

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/topology"
)

func TestDirectivesChangeReplies(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(c *cluster) {
		c.nodes.nodes[c.nodes.order[2]].info = "replica_announced:0\r\n"
		c.adjust = func(cfg *conf.SentinelConfig) {
			cfg.ACLPubSub, cfg.ResolveHostnames = "allchannels", cfg.Raft.ID == "s2"
			cfg.Dir = filepath.Join(cfg.Dir, "state")
			if err := os.Mkdir(cfg.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			cfg.Raft.Timeout = 300 * time.Millisecond
			m := &cfg.Monitors[0]
			m.Name, m.Master, m.Replicas = "other", c.nodes.order[1], []string{c.nodes.order[0], c.nodes.order[2]}
			m.Quorum, m.DownAfter = 4, time.Minute
			cfg.ACLLogMaxLen = 1
		}
	})
	if got := c.awaitMaster("other", ""); got != c.nodes.order[1] {
		t.Errorf("the first master is %s", got)
	}
	if _, err := os.Stat(filepath.Join(c.dirs["s1"], "state", "sentinel-id")); err != nil {
		t.Error(err)
	}
	do := connect(t, c.sentinels["s1"].Addr(), "")
	do("ACL SETUSER u")
	do("AUTH first wrong")
	do("AUTH second wrong")
	if got := do("ACL LOG"); strings.Contains(got, "first") || !strings.Contains(got, "second") {
		t.Errorf("an ACL LOG of one entry: %s", got)
	}
	port := strconv.Itoa(freeport.Port(t))
	connect(t, c.sentinels[c.other("s1")].Addr(), "")("SENTINEL CONFIG SET announce-ip 127.0.0.3 announce-port " + port)
	for request, want := range map[string]string{
		"ACL GETUSER u":                             "&*",
		"SENTINEL MONITOR named localhost 1 2":      "Invalid IP address or hostname",
		"SENTINEL CKQUORUM other":                   "to reach the specified quorum",
		"SENTINEL SENTINELS other":                  "ip 127.0.0.3 port " + port,
		"SENTINEL SET other lease-milliseconds 899": "3 x raft.timeout, 900",
	} {
		testkit.Eventually(t, request+" to reply "+want, func() bool { return strings.Contains(do(request), want) })
	}
	testkit.Eventually(t, "only the announced replica to be listed", func() bool {
		list := do("SENTINEL REPLICAS other")
		return strings.Contains(list, c.nodes.order[0]) && !strings.Contains(list, c.nodes.order[2])
	})

	connect(t, c.sentinels["s1"].Addr(), "")("SUBSCRIBE nothing")
	if got := do("CLIENT LIST TYPE pubsub"); strings.Count(got, "\n") != 1 || !strings.Contains(got, " flags=P ") {
		t.Errorf("the subscribers: %q", got)
	}
	if got := do("CLIENT KILL TYPE pubsub"); got != "1" {
		t.Errorf("closed %s subscribers", got)
	}
}

// Unlike in TestWaitsForTheHolders, the failover does not wait for the silent replica.
func TestPromotionAvailable(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, func(c *cluster) {
		c.adjust = func(cfg *conf.SentinelConfig) {
			m := &cfg.Monitors[0]
			m.Promotion, m.FailoverTimeout, m.DownAfter = "available", time.Hour, testDownAfter/2
		}
	})
	top := c.whole(2)
	c.nodes.nodes[top.Replicas[0].Addr].freeze()
	c.nodes.nodes[top.Master.Addr].kill()
	c.waitsFor(top.Replicas[0].Addr)
	testkit.Eventually(t, "the timeout to be lowered", func() bool {
		_, err := c.do("s1", "SENTINEL", "SET", "mymaster", "failover-timeout", "500")
		return err == nil
	})
	c.until("the last replica as master", func(t *topology.Topology) bool { return t.Master.Addr == top.Replicas[1].Addr })
}

func TestLeaseHasTheConfiguredLength(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(c *cluster) {
		c.writeAcks = 0
		c.adjust = func(cfg *conf.SentinelConfig) { cfg.Monitors[0].Lease = time.Minute }
	})
	testkit.Eventually(t, "a lease of a minute", func() bool {
		c.nodes.mu.Lock()
		defer c.nodes.mu.Unlock()
		left := time.Until(c.nodes.nodes[c.nodes.order[0]].lease)
		return left > 30*time.Second && left <= time.Minute
	})
}

func TestReloadedTimeoutAppliesToConnectedClients(t *testing.T) {
	t.Parallel()
	dir, port := t.TempDir(), freeport.Port(t)
	file := filepath.Join(dir, "sentinel.toml")
	write := func(timeout int) {
		text := fmt.Sprintf("port = %d\ndir = %q\ntimeout = %d\n[raft]\nsingle = true\n", port, dir, timeout)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(0)
	s, _, err := alone(t, file)
	if err != nil {
		t.Fatal(err)
	}
	connect(t, s.Addr(), "")("PING")
	write(1)
	s.Reread()
	testkit.Eventually(t, "the idle client to be closed", func() bool { return s.server.Clients() == 0 })
}
