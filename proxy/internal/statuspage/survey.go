package statuspage

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/verdict"
	"holdfast/proxy/internal/nodeconn"
)

// survey asks nodes and sentinels for what the page shows but the proxy does not need for routing.
type survey struct {
	nodes, sentinels nodeconn.Pool
	connectedAt      time.Time
	dialErrors       sync.Map // of the current round, by address
}

// noting returns a Dial that keeps the errors of dial, which a Pool discards.
func (v *survey) noting(dial nodeconn.Dial) nodeconn.Dial {
	return func(ctx context.Context, addr string) (*client.Conn, error) {
		c, err := dial(ctx, addr)
		v.dialErrors.Store(addr, err)
		return c, err
	}
}

// reconnectEvery limits the age of a survey's connections. A failover needs new connections, and an old one
// would hide that a certificate has expired or a password has changed.
const reconnectEvery = 5 * time.Second

// complete adds the answers of all nodes and sentinels to s, and the verdicts if they are a Holdfast group.
func (v *survey) complete(ctx context.Context, s *Snapshot) {
	if time.Since(v.connectedAt) >= reconnectEvery {
		v.nodes.Disconnect()
		v.sentinels.Disconnect()
		v.connectedAt = time.Now()
	}
	var addrs []string
	for _, x := range s.Sentinels {
		addrs = append(addrs, x.Addr)
	}
	var answers []nodeconn.Answer
	var asking sync.WaitGroup
	asking.Go(func() {
		answers = v.sentinels.Ask(ctx, addrs, append([][]string{{"INFO"}}, verdict.SentinelQueries(s.Group)...)...)
	})
	facts := verdict.Facts{Group: s.Group, Version: s.Version, Topology: s.Topology, Proxies: []verdict.Proxy{s.Proxy}, Nodes: v.askNodes(ctx, s, s.allNodes())}
	asking.Wait()
	facts.Now, facts.IPs = time.Now(), resolver.Default.Known()
	for i, a := range answers {
		s.Report("sentinel "+addrs[i], s.Sentinels[i].take(a))
		if info, err := v.infoOf(addrs[i], a); err == nil { // a silent address may be a former member's; the leader lists the current ones
			facts.Sentinels = append(facts.Sentinels, verdict.Sentinel{Addr: addrs[i], Info: info, Replies: a.Replies[1:]})
		} else if verdict.IsRejection(err) && s.Topology != nil && slices.Contains(s.Topology.Sentinels, addrs[i]) {
			facts.Sentinels = append(facts.Sentinels, verdict.Sentinel{Addr: addrs[i], Err: err})
		}
	}
	s.Sentinels = distinct(s.Sentinels)
	s.Latency = verdict.JudgeLatency(facts)
	if s.mayBeHoldfast() {
		s.judge(facts)
	}
}

// askNodes completes the given nodes of s, and returns their replies.
func (v *survey) askNodes(ctx context.Context, s *Snapshot, nodes []*Node) (replies []verdict.Node) {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.Addr)
	}
	for i, a := range v.nodes.Ask(ctx, addrs, []string{"INFO"}) {
		s.Report("node "+addrs[i], nodes[i].take(a))
		info, err := v.infoOf(addrs[i], a)
		replies = append(replies, verdict.Node{Addr: cmp.Or(nodes[i].Announced, addrs[i]), Info: info, Err: err})
	}
	return replies
}

var errSilent = errors.New("this proxy gets no reply")

// infoOf returns the first reply as the fields of INFO.
func (v *survey) infoOf(addr string, a nodeconn.Answer) (resp.Info, error) {
	noted, _ := v.dialErrors.LoadAndDelete(addr)
	switch err, _ := noted.(error); {
	case verdict.IsRejection(err):
		return nil, err
	case a.Replies == nil:
		return nil, errSilent
	case a.Replies[0].Kind == '-':
		return nil, resp.Error(a.Replies[0].Text)
	}
	return resp.ParseInfo(a.Replies[0].Text), nil
}

// take reads a node's reply to INFO, and returns the node's conditions.
func (n *Node) take(a nodeconn.Answer) protocol.Conditions {
	if n.Silent = a.Replies == nil; n.Silent {
		return nil
	}
	info := resp.ParseInfo(a.Replies[0].Text)
	n.AnswersMS = cmp.Or(n.AnswersMS, float64(a.Took.Microseconds())/1000) // the proxy does not poll a master without replicas
	n.Version = verdict.VersionOf(info)
	n.Syncing = info["master_sync_in_progress"] == "1" || info["loading"] == "1"
	n.NeverMaster = info["slave_priority"] == "0" && info["cluster_enabled"] != "1" // a cluster ignores the priority
	if info["used_memory"] != "" {
		n.Usage = &Usage{Keys: info.KeyCount(), Memory: info.Int("used_memory"), MaxMemory: info.Int("maxmemory")}
	}
	return protocol.ParseConditions(info)
}

// take reads a sentinel's replies to INFO and SENTINEL CKQUORUM, and returns its conditions.
func (s *Sentinel) take(a nodeconn.Answer) protocol.Conditions {
	if s.Up = a.Replies != nil; !s.Up {
		return nil
	}
	info := resp.ParseInfo(a.Replies[0].Text)
	s.Leader = info["holdfast_raft_id"] != "" && info["holdfast_raft_id"] == info["holdfast_raft_leader"]
	s.Version, s.runID, s.quorum = verdict.VersionOf(info), info["run_id"], a.Replies[1].Text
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
