package proxy

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/election/topology"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/route"
)

// groupStats polls the INFO counters of all nodes and sums them up, so that the totals miss only the
// most recent counts of a node that dies. It polls every second while the proxy has traffic, less
// often while the proxy is idle, and for each INFO from a client.
type groupStats struct {
	p *Proxy

	mu        sync.Mutex // held while the nodes are asked, so that their answers are added in order
	links     nodeLinks
	silent    map[string]bool // nodes that timed out; only the periodic poll retries them
	totals    aggregate.Totals
	sampledAt time.Time // time of the last periodic poll
}

const (
	countEvery = time.Second
	// statsQueryTimeout is how long a client's query about the statistics waits for all nodes together.
	statsQueryTimeout = 500 * time.Millisecond
)

// countsReplicas reports whether the replicas' statistics are included in the totals. They are left
// out if the read policy sends all reads to the master.
func (p *Proxy) countsReplicas() bool { return p.policy != route.MasterOnly }

// run polls the nodes' counters periodically until the proxy stops.
func (g *groupStats) run() {
	ticker := pace.NewTimer(countEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			ticker.Next()
			if !g.p.isIdle() || time.Since(g.sampledAt) >= idlePollInterval {
				g.sample()
			}
		case <-g.p.stop:
			g.mu.Lock()
			defer g.mu.Unlock()
			g.links.close() // poll opens no new connections once the proxy is stopping
			return
		}
	}
}

// sample polls all nodes and updates the per-second rates.
func (g *groupStats) sample() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.silent = map[string]bool{}
	g.poll(g.p.watch.Current())
	g.sampledAt = time.Now()
	g.totals.Sample(g.sampledAt)
}

// complete takes the master's INFO text and replaces its counters with the totals of all nodes. It
// returns info unchanged if the master's counters are unknown, for example because the proxy's user
// may not run INFO.
func (g *groupStats) complete(info string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.p.watch.Current()
	var more []string
	if strings.Contains(info, "# Latencystats") {
		more = append(more, "latencystats")
	}
	answers := g.poll(t, more...)
	if t == nil || !g.totals.Includes(t.Master.Addr) {
		return info
	}
	return g.totals.Info(info, answers)
}

// reset restarts the totals after CONFIG RESETSTAT.
func (g *groupStats) reset() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.totals.Reset()
}

// poll asks the master and the replicas for their INFO counters and adds them to the totals. The
// parameter more names additional INFO sections to fetch. The caller must hold g.mu.
func (g *groupStats) poll(t *topology.Topology, more ...string) (answers []aggregate.NodeStats) {
	g.links.closeUnneeded(t)
	if t == nil || !t.Serves() || len(t.Replicas) == 0 || g.p.stopping() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), statsQueryTimeout)
	defer cancel()
	sections := append([]string{"INFO", "server", "stats", "commandstats", "errorstats"}, more...)
	nodes := []topology.Node{t.Master}
	for _, r := range t.Replicas { // skip duplicates in a configured list, as there is only one connection per node
		if !slices.ContainsFunc(nodes, func(n topology.Node) bool { return n.Addr == r.Addr }) {
			nodes = append(nodes, r)
		}
	}
	heard := make([]*aggregate.NodeStats, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if !n.Up || g.silent[n.Addr] {
			continue
		}
		link := g.links.at(g.p, n.Addr)
		asking.Go(func() { heard[i] = link.askCounts(ctx, sections) })
	}
	asking.Wait()
	all := true
	for i, a := range heard {
		switch {
		case a != nil:
			a.IsMaster = i == 0
			answers = append(answers, *a)
		case nodes[i].Up:
			all, g.silent[nodes[i].Addr] = false, true
		}
	}
	g.totals.Forget(func(addr string) bool {
		return !slices.ContainsFunc(nodes, func(n topology.Node) bool { return n.Addr == addr })
	})
	g.totals.Add(answers, all)
	return answers
}

// askCounts sends the INFO command in sections and returns the node's parsed statistics, or nil if the
// request fails.
func (l *nodeLink) askCounts(ctx context.Context, sections []string) *aggregate.NodeStats {
	v, err := l.do(ctx, sections...)
	if l.conn != nil && l.conn.Broken() != nil && ctx.Err() == nil { // retry, since a plain Redis closes idle connections
		v, err = l.do(ctx, sections...)
	}
	if err != nil && v.Err() != nil { // before Redis 7, INFO accepts only one section
		v, err = l.do(ctx, "INFO", "all")
	}
	if err != nil {
		return nil
	}
	n := aggregate.ParseStats(v.Text)
	n.Addr = l.addr
	return &n
}
