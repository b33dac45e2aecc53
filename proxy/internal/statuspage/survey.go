package statuspage

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// survey asks nodes and sentinels for what the page shows but the proxy does not need for routing.
type survey struct {
	nodes, sentinels links
}

// complete adds the answers of all nodes and sentinels to s.
func (v *survey) complete(ctx context.Context, s *Snapshot) {
	var addrs []string
	for _, x := range s.Sentinels {
		addrs = append(addrs, x.Addr)
	}
	var answers []answer
	var asking sync.WaitGroup
	asking.Go(func() {
		answers = v.sentinels.ask(ctx, addrs, []string{"INFO"}, []string{"SENTINEL", "CKQUORUM", s.Group}, []string{"SENTINEL", "MASTER", s.Group})
	})
	v.askNodes(ctx, s, s.allNodes())
	asking.Wait()
	for i, a := range answers {
		s.Report("sentinel "+addrs[i], s.Sentinels[i].take(a, s.Group))
	}
	s.Sentinels = distinct(s.Sentinels)
}

// askNodes completes the given nodes of s.
func (v *survey) askNodes(ctx context.Context, s *Snapshot, nodes []*Node) {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	for i, a := range v.nodes.ask(ctx, addrs, []string{"INFO"}) {
		s.Report("node "+addrs[i], nodes[i].take(a))
	}
}

// take reads a node's reply to INFO, and returns the node's conditions.
func (n *Node) take(a answer) protocol.Conditions {
	if n.Silent = a.replies == nil; n.Silent {
		return nil
	}
	info := resp.ParseInfo(a.replies[0].Text)
	n.AnswersMS = cmp.Or(n.AnswersMS, float64(a.took.Microseconds())/1000) // the proxy does not poll a master without replicas
	n.Syncing = info["master_sync_in_progress"] == "1" || info["loading"] == "1"
	n.NeverMaster = info["slave_priority"] == "0" && info["cluster_enabled"] != "1" // a cluster ignores the priority
	if info["used_memory"] != "" {
		n.Usage = &Usage{Keys: info.KeyCount(), Memory: info.Int("used_memory"), MaxMemory: info.Int("maxmemory")}
	}
	return protocol.ParseConditions(info)
}

// take reads a sentinel's replies to INFO, SENTINEL CKQUORUM and SENTINEL MASTER, and returns its conditions.
func (s *Sentinel) take(a answer, group string) protocol.Conditions {
	if s.Up = a.replies != nil; !s.Up {
		return nil
	}
	info := resp.ParseInfo(a.replies[0].Text)
	s.Leader = info["holdfast_raft_id"] != "" && info["holdfast_raft_id"] == info["holdfast_raft_leader"]
	s.runID, s.quorum = info["run_id"], a.replies[1].Text
	s.strict = a.replies[2].Pairs()["write-acks-policy"].Text == "strict"
	for i := range len(info) {
		if g := info.Sub("holdfast_group" + strconv.Itoa(i)); g["name"] == group {
			s.holders = int(g.Int("holders"))
		}
	}
	cs := protocol.ParseConditions(info)
	if why := info["holdfast_trouble"]; why != "" {
		cs.Noticef("leaderless", "%s", why)
	}
	return cs
}

// distinct lists each sentinel once. The proxy may know one by both its configured and its announced address.
func distinct(all []Sentinel) (once []Sentinel) {
	for _, s := range all {
		if s.runID == "" || !slices.ContainsFunc(once, func(x Sentinel) bool { return x.runID == s.runID }) {
			once = append(once, s)
		}
	}
	return once
}
