package proxy

import (
	"context"
	"sync"
	"time"

	dial "holdfast/backend/client"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/election/verdict"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/statuspage"
)

// startPage returns the status page, and records its history until the proxy stops.
func (p *Proxy) startPage() *statuspage.Page {
	page := statuspage.New(statuspage.Sources{
		Describe: p.snapshot, Failovers: p.source.Failovers, DialSentinel: p.source.DialSentinel,
		IdleFor: func() time.Duration { return p.clock.since(p.lastActivity.at.Load()) },
		Requests: func() uint64 {
			s := p.gather()
			return s.toMaster + s.toReplica + s.local
		},
		DialNode: func(ctx context.Context, addr string) (*dial.Conn, error) {
			link := nodeLink{p: p, addr: addr, as: p.own}
			err := link.connect(ctx)
			return link.conn, err
		},
	}, &p.history)
	p.spawn(func() {
		ctx, cancel := p.untilStop()
		defer cancel()
		page.Record(ctx)
	})
	return page
}

// snapshot collects what the proxy itself knows for the status page. It does not block.
func (p *Proxy) snapshot() statuspage.Snapshot {
	v := statuspage.Snapshot{
		Group: p.cfg.Group, Clients: p.clients.Load(), Held: p.hold.commands.Load(),
		Nodes:   []statuspage.Node{}, // the page needs an array, not null
		BackEnd: p.backEnd(), Version: conf.Version, Uptime: time.Since(p.started).Round(time.Second).String(),
	}
	if err := p.health(); err != nil {
		v.Trouble = err.Error()
	}
	if t := p.watch.Current(); t != nil {
		v.Topology = t
		v.Group, v.Epoch, v.WriteAcks, v.Degraded, v.Waits = t.Group, t.Epoch, t.WriteAcks, t.Degraded, t.Reason
		if v.Waits == "" {
			v.Waits = t.Leaderless
		}
		v.Nodes = append(v.Nodes, p.polled.nodes(t)...)
	}
	if len(p.cfg.Cluster) > 0 {
		v.Shards = p.pageShards()
	}
	for _, addr := range p.source.Sentinels() {
		v.Sentinels = append(v.Sentinels, statuspage.Sentinel{Addr: addr})
	}
	v.Proxy = verdict.Proxy{Conditions: p.conditions()}
	v.Report("proxy", v.Proxy.Conditions)
	return v
}

// pageShards describes the shards of a cluster for the status page.
func (p *Proxy) pageShards() (all []statuspage.Shard) {
	for _, s := range p.reportShards() {
		shard := statuspage.Shard{ID: s.index, Slots: s.slots, Moving: s.moving, Nodes: p.polled.nodes(s.Topology)}
		if s.trouble != nil {
			shard.Trouble = s.trouble.Error()
		}
		all = append(all, shard)
	}
	return all
}

// polls caches the latest poll result of each node.
type polls struct {
	mu  sync.Mutex
	all map[string]poll // by address

	silentMaster string // the master's address if it did not answer the last poll; otherwise ""
	silentSince  time.Time
}

type poll struct {
	freshness.Replication
	lag    time.Duration
	known  bool
	health freshness.Health
}

func (p *polls) note(addr string, latest poll) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[string]poll{}
	}
	p.all[addr] = latest
}

// noteMaster records whether the master has answered a poll.
func (p *polls) noteMaster(addr string, heard bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case heard:
		p.silentMaster = ""
	case p.silentMaster != addr:
		p.silentMaster, p.silentSince = addr, time.Now()
	}
}

// silence returns how long polls of the master at addr have been failing, or 0.
func (p *polls) silence(addr string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.silentMaster != addr {
		return 0
	}
	return time.Since(p.silentSince)
}

// nodes describes the nodes of a group, the master first.
func (p *polls) nodes(t *topology.Topology) (all []statuspage.Node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	master := p.all[t.Master.Addr]
	describe := func(n topology.Node, role string) {
		x := p.all[n.Addr]
		if len(t.Replicas) == 0 { // a master without replicas is not polled, so its last result is out of date
			x = poll{}
		}
		all = append(all, statuspage.Node{
			Addr: n.Addr, Role: role, Up: n.Up, LagKnown: x.known, LagMS: x.lag.Milliseconds(), LagBytes: max(0, master.Offset-x.Offset),
			AnswersMS: float64(x.RTT.Microseconds()) / 1000,
		})
	}
	if t.Master.Addr != "" {
		describe(t.Master, "master")
	}
	for _, r := range t.Replicas {
		describe(r, "replica")
	}
	return all
}
