package verdict

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// world describes a group, from which facts derives the components' replies. Node 0 is the master.
type world struct {
	nodes, sentinels []string // hosts
	holders          []int    // indexes of nodes
	acks, wanted     int
	quorum           int
	strict           bool
	promotion        string
	reason           string
	released         bool // the components lack the fields that b02a6a6 lacks

	deadNodes, deadSentinels []int
	nodeInfo, sentinelInfo   map[int]resp.Info // overrides
	proxy                    Proxy
	edit                     func(*Facts)
}

// machines returns a healthy group of `holdfast serve`.
func machines(n int) *world {
	w := &world{acks: min(1, n-1), wanted: 1, quorum: n/2 + 1, nodeInfo: map[int]resp.Info{}, sentinelInfo: map[int]resp.Info{}}
	for i := range n {
		w.nodes, w.sentinels = append(w.nodes, fmt.Sprint("m", i)), append(w.sentinels, fmt.Sprint("m", i))
		if i > 0 {
			w.holders = append(w.holders, i)
		}
	}
	return w
}

// lose removes a machine, and lets the sentinels adapt.
func (w *world) lose(i int) {
	w.deadSentinels = append(w.deadSentinels, i)
	w.loseNode(i)
}

func (w *world) loseNode(i int) {
	w.deadNodes, w.holders = append(w.deadNodes, i), slices.DeleteFunc(w.holders, func(h int) bool { return h == i })
	w.acks = min(w.acks, len(w.holders))
}

func (w *world) onOneHost() {
	w.nodes, w.sentinels = slices.Repeat([]string{"localhost"}, len(w.nodes)), slices.Repeat([]string{"127.0.0.1"}, len(w.sentinels))
}

func (w *world) addr(node int) string { return fmt.Sprintf("%s:%d", w.nodes[node], 7000+node) }

var errDown = errors.New("connection refused")

func (w *world) facts() Facts {
	t := &topology.Topology{Group: "g", Phase: topology.Stable, Reason: w.reason, WriteAcks: w.acks, Degraded: w.acks < w.wanted}
	f := Facts{Group: "g", Topology: t, Proxies: []Proxy{w.proxy}}
	for i := range w.nodes {
		listed := topology.Node{Addr: w.addr(i), RunID: fmt.Sprint("run", i), Up: !slices.Contains(w.deadNodes, i) || slices.Contains(w.holders, i)}
		if i == 0 {
			t.Master = listed
		} else {
			t.Replicas = append(t.Replicas, listed)
		}
		f.Nodes = append(f.Nodes, w.node(i))
	}
	for i := range w.sentinels {
		f.Sentinels = append(f.Sentinels, w.sentinel(i))
	}
	if w.edit != nil {
		w.edit(&f)
	}
	return f
}

func (w *world) node(i int) Node {
	if slices.Contains(w.deadNodes, i) {
		return Node{Addr: w.addr(i), Err: errDown}
	}
	info := resp.Info{"role": "slave", "master_host": w.nodes[0], "master_port": "7000", "master_link_status": "up", "master_sync_in_progress": "0"}
	if i == 0 {
		info = resp.Info{"role": "master", "holdfast_serving": "1"}
		for k := range len(w.nodes) - 1 - len(w.deadNodes) {
			info[fmt.Sprint("slave", k)] = "state=online,lag=0"
		}
	}
	info["holdfast_version"], info["run_id"], info["loading"] = "1", fmt.Sprint("run", i), "0"
	for name, value := range w.nodeInfo[i] {
		info[name] = value
	}
	return Node{Addr: w.addr(i), Info: info}
}

func pairs(words ...string) (v resp.Value) {
	for _, word := range words {
		v.Elems = append(v.Elems, resp.Value{Text: word})
	}
	return v
}

func (w *world) sentinel(i int) Sentinel {
	s := Sentinel{Addr: fmt.Sprintf("%s:%d", w.sentinels[i], 8000+i)}
	if slices.Contains(w.deadSentinels, i) {
		s.Err = errDown
		return s
	}
	var members resp.Value
	for k, host := range w.sentinels { // raft has not missed the dead ones yet
		members.Elems = append(members.Elems, pairs("id", fmt.Sprint("s", k), "address", host+":9000", "heard", "yes"))
	}
	policy, strict := "degrade", 0
	if w.strict {
		policy, strict = "strict", 1
	}
	s.Replies = []resp.Value{{}, pairs("quorum", fmt.Sprint(w.quorum), "write-acks", fmt.Sprint(w.wanted), "write-acks-policy", policy, "promotion", w.promotion), members}
	state := fmt.Sprintf("name=g,epoch=1,holders_version=1,holders=%d,write_acks=%d", len(w.holders), w.acks)
	if !w.released {
		state += fmt.Sprintf(",quorum=%d,write_acks_wanted=%d,strict=%d,holder_addrs=", w.quorum, w.wanted, strict)
		for _, h := range w.holders {
			state += w.addr(h) + " "
		}
	}
	s.Info = resp.Info{"holdfast_raft_id": fmt.Sprint("s", i), "holdfast_raft_leader": "s0", "holdfast_group0": state, "master0": fmt.Sprint("name=g,sentinels=", len(w.sentinels))}
	for name, value := range w.sentinelInfo[i] {
		s.Info[name] = value
	}
	return s
}

func everySentinel(change func(*Sentinel)) func(*Facts) {
	return func(f *Facts) {
		for i := range f.Sentinels {
			change(&f.Sentinels[i])
		}
	}
}

// missNode lets the given sentinels report that the node at addr does not answer them.
func missNode(addr string, sentinels ...int) func(*Facts) {
	return func(f *Facts) {
		for _, i := range sentinels {
			f.Sentinels[i].Info["holdfast_group0"] += ",unreached=" + addr
		}
	}
}

// missProxy lets the leader report that the proxy of a machine is gone.
func missProxy(id string) func(*Facts) {
	return func(f *Facts) { f.Sentinels[0].Info["holdfast_group0"] += ",proxy_gone=" + id }
}

func TestJudge(t *testing.T) {
	priority0, denied := resp.Info{"slave_priority": "0"}, everySentinel(func(s *Sentinel) { s.Replies = nil })
	missesS2 := resp.Info{"holdfast_unreached_sentinels": "s2"}
	for _, c := range []struct {
		name     string
		machines int
		change   func(w *world)
		want     string // the initials of the answers to serving, quorum, failover and whole, and the exit status of `holdfast status`
		reason   string // part of a reason or a finding
	}{
		{"healthy", 3, func(*world) {}, "yyyy 0", "2 replicas can take over"},
		{"a single machine", 1, func(*world) {}, "yyny 0", "pauses while a machine restarts"},
		{"a former sentinel is still listed", 1, func(w *world) {
			w.edit = func(f *Facts) { f.Sentinels = append(f.Sentinels, Sentinel{Addr: "m1:8001", Err: errDown}) }
		}, "yynn 0", "m1:8001"},
		{"two machines", 2, func(*world) {}, "yyny 0", "1 of 2 sentinels could vote"},
		{"no reply", 3, func(w *world) { w.edit = func(f *Facts) { *f = Facts{} } }, "uuuu 1", "cannot be seen from here"},
		{"no sentinel, and a write fails", 3, func(w *world) {
			w.edit = func(f *Facts) { *f = Facts{Proxies: []Proxy{{Refusal: "CLUSTERDOWN"}}} }
		}, "nuuu 1", "CLUSTERDOWN"},
		{"no sentinel, and the proxy has no master", 3, func(w *world) {
			w.proxy.Conditions.Problemf("no-master", "requests wait")
			w.edit = func(f *Facts) { *f = Facts{Proxies: f.Proxies} }
		}, "nuuu 1", "requests wait"},

		{"a machine's proxy is gone", 3, func(w *world) { w.edit = missProxy("s1") }, "yyyn 1", "the proxy of the machine s1"},
		{"… one of five", 5, func(w *world) { w.edit = missProxy("s1") }, "yyyn 1", "the proxy of the machine s1"},
		{"… with its machine", 5, func(w *world) { w.lose(1); w.edit = missProxy("s1") }, "yyyn 0", ""},
		{"a standalone proxy is gone", 3, func(w *world) {
			w.sentinelInfo[0] = resp.Info{"holdfast_notice0": "proxy-gone proxy m1:1 (gone since 2030-05-06 01:00:00 UTC)"}
		}, "yyyy 0", ""},

		{"a machine is lost", 3, func(w *world) { w.lose(2) }, "yynn 1", "without the master's machine m0"},
		{"one of five is lost", 5, func(w *world) { w.lose(2) }, "yyyn 0", "3 replicas"},
		{"two of five are lost", 5, func(w *world) { w.lose(2); w.lose(3) }, "yynn 1", "2 of 5 sentinels could vote"},
		{"the master's sentinel is down", 3, func(w *world) { w.nodes[0], w.nodes[1], w.deadSentinels = "m1", "m0", []int{1} }, "yyyn 0", ""},
		{"two sentinels are down", 3, func(w *world) { w.deadSentinels = []int{1, 2} }, "ynnn 1", "1 of 3 sentinels can vote"},
		{"no leader", 3, func(w *world) { w.edit = everySentinel(func(s *Sentinel) { s.Info["holdfast_raft_leader"] = "" }) }, "ynnn 1", "no sentinel leads"},
		{"a quorum of all", 3, func(w *world) { w.quorum = 3 }, "yynn 1", "needs 3"},
		{"a sentinel's disk fails", 3, func(w *world) { w.sentinelInfo[1] = resp.Info{"holdfast_notice0": "raft-disk-failed x"} }, "yynn 1", "cannot write its log"},
		{"a sentinel's disk is full", 4, func(w *world) { w.sentinelInfo[1] = resp.Info{"holdfast_notice0": "raft-disk-full x"} }, "yynn 1", "has a full disk"},
		{"a deaf leader", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_problem0": "leader-deaf hears nobody"} }, "ynnn 1", "hears nobody"},
		{"a stalled leader", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_problem0": "leader-stalled commits nothing"} }, "ynnn 1", "commits nothing"},
		{"a leader without a commit", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_raft_committed": "0"} }, "yyuu 1", "not committed anything"},
		{"a sentinel gets no entries", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_raft_behind": "s1"} }, "yynn 1", "not caught up"},
		{"the address is not served", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_problem0": "address-unserved no link"} }, "nyyn 1", "no link"},
		{"… as far as is known", 3, func(w *world) { w.sentinelInfo[0] = resp.Info{"holdfast_notice0": "address-unserved no link"} }, "uyyu 1", "no link"},
		{"a sentinel refuses the leader", 3, func(w *world) {
			w.edit = everySentinel(func(s *Sentinel) { s.Replies[ckquorumReply].Text = "OK 2 usable Sentinels." })
		}, "yynn 1", "cannot log in"},
		{"an emptied sentinel", 3, func(w *world) { w.sentinelInfo[1] = resp.Info{"holdfast_group0": ""} }, "yynn 1", "not caught up"},
		{"a sentinel is behind", 3, func(w *world) { w.sentinelInfo[1] = resp.Info{"holdfast_group0": "name=g,epoch=0"} }, "yyyn 0", "not caught up"},
		{"a sentinel is joining", 4, func(w *world) {
			w.edit = everySentinel(func(s *Sentinel) { s.Replies[membersReply].Elems[3] = pairs("id", "s3", "role", "joining") })
			w.quorum = 2
		}, "yyyn 0", "no vote yet"},
		{"the followers are cut off from each other", 3, func(w *world) { w.sentinelInfo[1] = missesS2 }, "yyun 1", "s1 does not reach the sentinel s2"},
		{"… two of four", 5, func(w *world) { w.sentinelInfo[1] = missesS2 }, "yyyn 0", "s1 does not reach the sentinel s2"},
		{"a follower misses a replica", 3, func(w *world) { w.edit = missNode(w.addr(2), 1) }, "yyyn 0", "s1 does not reach the node m2"},
		{"both followers do", 3, func(w *world) { w.edit = missNode(w.addr(2), 1, 2) }, "yyun 1", "does not reach the node m2"},
		{"all but its own machine do", 3, func(w *world) { w.edit = missNode(w.addr(2), 0, 1) }, "yyun 1", "s1 does not reach the node m2"},
		{"all miss a lost machine", 5, func(w *world) {
			w.lose(2)
			w.sentinelInfo[1], w.sentinelInfo[3], w.edit = missesS2, missesS2, missNode(w.addr(2), 0, 1, 3, 4)
		}, "yyyn 0", "3 replicas"},
		{"TILT", 3, func(w *world) { w.sentinelInfo[1] = resp.Info{"sentinel_tilt": "1"} }, "yyyn 0", "TILT"},
		{"only INFO is permitted", 3, func(w *world) { w.edit = denied }, "yyyy 0", ""},
		{"only INFO is permitted, and a machine is lost", 3, func(w *world) { w.edit = denied; w.lose(2) }, "yynn 1", ""},

		{"one host", 3, (*world).onOneHost, "yyyy 0", "on one host"},
		{"one host without a node and a sentinel", 3, func(w *world) { w.onOneHost(); w.lose(2) }, "yyyn 0", "1 replica can"},
		{"containers", 3, func(w *world) { w.sentinels = []string{"a", "b", "c"} }, "yyyy 0", ""},
		{"containers without a sentinel", 3, func(w *world) { w.sentinels, w.deadSentinels = []string{"a", "b", "c"}, []int{2} }, "yyun 1", "only if"},
		{"a holder on the master's machine", 3, func(w *world) { w.nodes[1] = "m0" }, "yynn 1", "shares the master's machine"},
		{"two sentinels on a replica's machine", 3, func(w *world) { w.sentinels[2] = "m1" }, "yyyn 0", "without the machine m1"},

		{"a replica is down", 3, func(w *world) { w.loseNode(2) }, "yyyn 0", "1 replica can"},
		{"a holder has just died", 3, func(w *world) { w.deadNodes = []int{2} }, "yynn 1", "needs 2 of the 2"},
		{"… with promotion available", 3, func(w *world) { w.deadNodes, w.promotion = []int{2}, "available" }, "yyyn 0", "after failover-timeout; the latest writes could be lost"},
		{"one copy", 3, func(w *world) { w.loseNode(1); w.loseNode(2) }, "yynn 1", "copies-missing"},
		{"the replicas were forgotten", 3, func(w *world) { w.nodes, w.holders, w.acks = w.nodes[:1], nil, 0 }, "yynn 1", "copies-missing"},
		{"two copies of three", 3, func(w *world) { w.wanted = 2 }, "yyyn 1", "copies-missing"},
		{"write-acks is still lowered", 3, func(w *world) { w.acks, w.holders = 0, nil }, "yynn 1", "acknowledges writes alone"},
		{"… with promotion available", 3, func(w *world) { w.acks, w.holders, w.promotion = 0, nil, "available" }, "yyyn 1", "after failover-timeout; the latest writes could be lost"},
		{"write-acks 0", 3, func(w *world) { w.acks, w.wanted = 0, 0 }, "yyyy 0", "over; the latest writes could be lost"},
		{"… without a holder", 3, func(w *world) { w.acks, w.wanted, w.holders = 0, 0, nil }, "yyun 1", "may wait for the master"},
		{"not a holder yet", 3, func(w *world) { w.holders = []int{1} }, "yyyn 0", "only 1 of 2"},
		{"the holders are changing", 3, func(w *world) { w.nodeInfo[0] = resp.Info{"holdfast_holders_pending": "2"} }, "yyyn 0", "changing"},
		{"two addresses lead to one holder", 3, func(w *world) {
			w.nodeInfo[2] = resp.Info{"run_id": "run1"}
			w.edit = func(f *Facts) { f.Topology.Replicas[1].RunID = "run1" }
		}, "yynn 1", "same process as m1:7001"},
		{"a replica's address leads to a later one", 5, func(w *world) {
			w.nodeInfo[1], w.acks, w.wanted = resp.Info{"run_id": "run2"}, 2, 2
		}, "yyyn 0", "m1:7001: its address leads to the same process as m2:7002"},
		{"a holder has restarted", 3, func(w *world) { w.nodeInfo[1] = resp.Info{"run_id": "new"} }, "yynn 1", "not caught up"},
		{"a node has not registered", 3, func(w *world) {
			w.holders, w.edit = []int{1}, func(f *Facts) { f.Topology.Replicas = f.Topology.Replicas[:1] }
		}, "yyyn 0", "do not know the node"},
		{"a second master", 3, func(w *world) { w.nodeInfo[1] = resp.Info{"role": "master"} }, "yynn 1", "does not follow"},
		{"a holder's disk fails", 3, func(w *world) { w.nodeInfo[1] = resp.Info{"holdfast_disk_fault": "x"} }, "yynn 1", "cannot write to its disk"},
		{"… as only the leader says", 3, func(w *world) { w.reason = "replica disks are failing: " + w.addr(2) + " (x)" }, "yynn 1", "cannot write to its disk"},
		{"one replica with priority 0", 3, func(w *world) { w.nodeInfo[2], w.holders = priority0, []int{1} }, "yyyy 0", "1 replica can"},
		{"only priority 0", 3, func(w *world) {
			w.nodeInfo[1], w.nodeInfo[2], w.holders, w.acks, w.wanted = priority0, priority0, nil, 0, 0
		}, "yynn 1", "replica-priority 0"},
		{"strict", 3, func(w *world) { w.strict = true }, "yyyy 0", ""},
		{"strict without a replica", 3, func(w *world) { w.strict = true; w.loseNode(2) }, "yynn 1", "strict needs 1"},
		{"strict with all replicas", 3, func(w *world) { w.strict, w.acks, w.wanted = true, 2, 2 }, "yynn 1", "strict needs 2"},
		{"min-replicas with all replicas", 3, func(w *world) {
			w.nodeInfo[0] = resp.Info{"min_slaves_good_slaves": "2", "holdfast_min_replicas": "2"}
		}, "yyyn 0", "would remain for min-replicas-to-write"},
		{"… at a replica", 3, func(w *world) {
			w.nodeInfo[1] = resp.Info{"min_slaves_good_slaves": "0", "holdfast_min_replicas": "2"}
		}, "yynn 1", "min-replicas-to-write is 2"},

		{"a failover", 3, func(w *world) { w.edit = func(f *Facts) { f.Topology.Phase = topology.Failover } }, "nynn 1", "phase failover"},
		{"a silent master", 3, func(w *world) { w.deadNodes = []int{0} }, "uyyn 1", "does not answer"},
		{"a restarted master", 3, func(w *world) { w.nodeInfo[0] = resp.Info{"run_id": "new"} }, "nyyn 1", "another process"},
		{"a busy master", 3, func(w *world) { w.edit = func(f *Facts) { f.Nodes[0].Err = resp.Error("BUSY x") } }, "nyyn 1", "master-busy"},
		{"an unreachable master", 3, func(w *world) { w.proxy.Conditions.Problemf("master-unreachable", "silent") }, "nyyn 1", "silent"},
		{"a hung proxy", 3, func(w *world) { w.proxy.Err = errDown }, "nyyn 1", "proxy does not answer"},
		{"a proxy without the master", 3, func(w *world) { w.proxy.Conditions.Problemf("no-master", "cut") }, "nyyn 1", "cut"},
		{"a proxy with a former master", 3, func(w *world) { w.proxy.Master = w.addr(1) }, "nyyn 1", "former master"},
		{"a refused write", 3, func(w *world) { w.proxy.Refusal = "OOM" }, "nyyn 1", "OOM"},
		{"a master that refuses", 3, func(w *world) { w.nodeInfo[0] = resp.Info{"holdfast_refuses_writes": "MISCONF"} }, "nyyn 1", "MISCONF"},
		{"… as only the leader says", 3, func(w *world) { w.reason = "the disk of the master " + w.addr(0) + " fails" }, "nyyn 1", "its disk"},
		{"no good replica", 3, func(w *world) { w.nodeInfo[0] = resp.Info{"min_slaves_good_slaves": "0"} }, "nyyn 1", "min-replicas"},
		{"no lease", 1, func(w *world) { w.nodeInfo[0] = resp.Info{"holdfast_lease_left_ms": "0"} }, "nynn 1", "lease"},
		{"no acknowledgements", 3, func(w *world) {
			w.nodeInfo[0] = resp.Info{"slave0": "state=online,lag=9", "slave1": "state=wait_bgsave,lag=0"}
		}, "nyyn 1", "writes-unconfirmed"},
		{"writes wait", 3, func(w *world) { w.reason = "writes wait: loading" }, "nyyn 1", "writes-unconfirmed"},

		{"a notice", 3, func(w *world) { w.nodeInfo[1] = resp.Info{"holdfast_notice0": "any text"} }, "yyyy 0", "any"},
		{"a problem", 3, func(w *world) { w.nodeInfo[1] = resp.Info{"holdfast_problem0": "any text"} }, "yyyn 1", "any"},
		{"another group's problem", 3, func(w *world) { w.sentinelInfo[1] = resp.Info{"holdfast_problem0": "any@other text"} }, "yyyy 0", ""},
		{"a link stays down", 5, func(w *world) {
			w.nodeInfo[1], w.acks, w.wanted = resp.Info{"master_link_status": "down", "master_link_down_since_seconds": "60"}, 2, 2
		}, "yyyn 1", "link-down"},
	} {
		for _, released := range []bool{false, true} {
			w := machines(c.machines)
			w.released = released
			c.change(w)
			v := Judge(w.facts())
			got := fmt.Sprintf("%.1s%.1s%.1s%.1s %d", v.Serving.Answer, v.Quorum.Answer, v.Failover.Answer, v.Whole.Answer, map[bool]int{false: 1}[v.Healthy])
			if text := fmt.Sprintf("%+v", v); got != c.want || !strings.Contains(text, c.reason) {
				t.Errorf("%s (released: %v): got %s, want %s with %q\n%s", c.name, released, got, c.want, c.reason, text)
			}
		}
	}
}

// Sentinels of earlier releases do not name the holders, so a replica with a fault may be one.
func TestFaultOfAReplicaThatIsNoHolder(t *testing.T) {
	for released, want := range map[bool]Answer{false: Yes, true: No} {
		w := machines(3)
		w.released, w.holders, w.nodeInfo[2] = released, []int{1}, resp.Info{"holdfast_disk_fault": "x"}
		if v := Judge(w.facts()); v.Failover.Answer != want || v.Whole.Holds() {
			t.Errorf("released: %v: %+v", released, v)
		}
	}
}

// A command that holds a replica's engine stops no write by itself; one on the master does.
func TestEngineHeld(t *testing.T) {
	held := resp.ParseInfo(protocol.Conditions{{Problem: true, Kind: "engine-held", Text: "x"}}.InfoLines())
	for node, want := range []Answer{No, Yes} {
		w := machines(3)
		w.nodeInfo[node] = held
		if v := Judge(w.facts()); v.Serving.Answer != want {
			t.Errorf("node %d: %+v", node, v.Serving)
		}
	}
}
