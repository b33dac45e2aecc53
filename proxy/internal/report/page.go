package report

import (
	"cmp"
	"time"

	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/election/verdict"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/statuspage"
)

// Page returns the status page. The caller must run its Record method.
func (r *Report) Page() *statuspage.Page {
	return statuspage.New(statuspage.Sources{
		Describe: r.snapshot, Failovers: r.Source.Failovers, DialSentinel: r.Source.DialSentinel, DialNode: r.Nodes.Dial,
		IdleFor: func() time.Duration { return r.Loops.Load().IdleFor },
		Requests: func() uint64 {
			s := r.Loops.Counts()
			return s.ToMaster + s.ToReplica + s.Local
		},
	}, &r.History)
}

// snapshot collects what the proxy itself knows for the status page. It does not block.
func (r *Report) snapshot() statuspage.Snapshot {
	load := r.Loops.Load()
	v := statuspage.Snapshot{
		Group: r.Config.Group, Clients: load.Clients, Held: load.HeldRequests,
		Nodes:   []statuspage.Node{}, // the page needs an array, not null
		BackEnd: r.backEnd(), Version: conf.Version, Uptime: time.Since(r.Started).Round(time.Second).String(),
	}
	if err := r.Monitor.Health(); err != nil {
		v.Trouble = err.Error()
	}
	if t := r.Group.Current(); t != nil {
		v.Topology = cmp.Or(r.Source.AnnouncedTopology(), t)
		v.Group, v.Epoch, v.WriteAcks, v.Degraded, v.Waits = t.Group, t.Epoch, t.WriteAcks, t.Degraded, cmp.Or(t.Reason, t.Leaderless)
		v.Nodes = append(v.Nodes, r.pageNodes(t)...)
	}
	if len(r.Config.Cluster) > 0 {
		v.Shards = r.pageShards()
	}
	for _, addr := range r.Source.Sentinels() {
		v.Sentinels = append(v.Sentinels, statuspage.Sentinel{Addr: addr})
	}
	v.Proxy = verdict.Proxy{Version: conf.Version, Timings: r.Loops.Timings(), Conditions: r.Conditions()}
	v.Report("proxy", v.Proxy.Conditions)
	return v
}

// pageShards describes the shards of a cluster for the status page.
func (r *Report) pageShards() (all []statuspage.Shard) {
	for _, s := range r.Monitor.Shards() {
		shard := statuspage.Shard{ID: s.Index, Slots: s.Slots, Moving: s.Moving, Nodes: r.pageNodes(s.Topology)}
		if s.Trouble != nil {
			shard.Trouble = s.Trouble.Error()
		}
		all = append(all, shard)
	}
	return all
}

// pageNodes describes the nodes of a group, the master first.
func (r *Report) pageNodes(t *topology.Topology) (all []statuspage.Node) {
	master := r.Monitor.LastPoll(t.Master.Addr)
	describe := func(n topology.Node, role string) {
		x := r.Monitor.LastPoll(n.Addr)
		if len(t.Replicas) == 0 { // a master without replicas is not polled, so its last result is out of date
			x = monitor.Poll{}
		}
		all = append(all, statuspage.Node{
			Addr: n.Addr, Role: role, Up: n.Up, LagKnown: x.LagKnown, LagMS: x.Lag.Milliseconds(), LagBytes: max(0, master.Offset-x.Offset),
			AnswersMS: float64(x.RTT.Microseconds()) / 1000, Announced: r.Source.Announced(n.Addr)[0],
		})
	}
	if t.Master.Addr != "" {
		describe(t.Master, "master")
	}
	for _, n := range t.Replicas {
		describe(n, "replica")
	}
	return all
}
