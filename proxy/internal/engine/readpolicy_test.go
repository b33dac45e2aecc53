package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

const adviceForReplicas = `add consistency = "session"`

// groupWithReplica starts a group whose replica is a Holdfast node or a Redis server, and returns a proxy's flags.
func groupWithReplica(t *testing.T, isRedis bool) []string {
	const native = "holdfast_role:any\r\n"
	a, b, s := startNode(t, "a", "master"), startNode(t, "b", "replica"), startSentinel(t)
	a.set(func() { a.info = native })
	b.set(func() {
		b.plain = isRedis
		if !isRedis {
			b.info = native
		}
	})
	s.say(1, topology.Stable, a, b)
	return []string{"--sentinels", s.addr, "--group", "g"}
}

func TestUnusedReadPolicyIsReported(t *testing.T) {
	t.Parallel()
	fixed := []string{"--master", startNode(t, "a", "master").addr}
	replicas := "--replicas " + startNode(t, "b", "replica").addr
	for _, x := range []struct {
		name     string
		backEnd  []string
		flags    string
		reported bool
	}{
		{"fixed master", fixed, "--read-policy replica", true},
		{"fixed master", fixed, "--read-policy prefer-replica", true},
		{"fixed master", fixed, "", false},
		{"fixed master", fixed, replicas, true},
		{"fixed master", fixed, replicas + " --read-policy master", false},
		{"fixed master", fixed, "--read-policy nearest --consistency session", false},
		{"fixed master", fixed, "--read-policy nearest --consistency fresh", false},
		{"group with Redis", groupWithReplica(t, true), "--read-policy nearest", true},
		{"group", groupWithReplica(t, false), "--read-policy nearest", false},
	} {
		p, _ := startProxy(t, slices.Concat(x.backEnd, strings.Fields(x.flags))...)
		if p.cfg.Master == "" {
			testkit.Eventually(t, "the replica is polled", func() bool {
				group := p.watch.Current()
				return group != nil && p.monitor.LastPoll(group.Replicas[0].Addr).Role != ""
			})
		}
		if info := p.report.Info(); strings.Contains(info, adviceForReplicas) != x.reported {
			t.Errorf("%s, %q: INFO proxy is\n%s", x.name, x.flags, info)
		}
	}
}

func TestMasterAnswersByDefaultBehindRedisSentinel(t *testing.T) {
	g := startSentinelGroup(t, 1)
	_, c := g.client("--read-policy", "replica")
	c.want("OK", "SET", "k", "v")
	c.want("v", "GETRANGE", "k", "0", "-1")
	g.await(g.master, "cmdstat_getrange:calls=1,", "INFO", "commandstats")
	awaitInfo(c, "proxy", adviceForReplicas)
}
