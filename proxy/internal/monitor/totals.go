package monitor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/election/topology"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/nodeconn"
)

// Totals polls the INFO counters of a group's nodes and sums them up, so that the totals miss only the
// most recent counts of a node that dies. It polls every second while the proxy has traffic, less
// often while the proxy is idle, and for each INFO from a client.
type Totals struct {
	group *topology.Watch

	mu     sync.Mutex // held while the nodes are asked, so that their answers are added in order
	nodes  nodeconn.Pool
	silent map[string]bool // nodes that timed out; only the periodic poll retries them
	sums   aggregate.Totals

	oneSection bool // a node is older than Redis 7, where INFO takes only one section
}

const (
	countEvery = time.Second
	// StatsTimeout is how long a client's query about statistics waits for all nodes together.
	StatsTimeout = 500 * time.Millisecond
)

// run polls periodically until ctx is done.
func (g *Totals) run(ctx context.Context, isIdle func() bool) {
	ticker := pace.NewTimer(countEvery)
	defer ticker.Stop()
	for sampledAt := (time.Time{}); ; {
		select {
		case <-ticker.C:
			ticker.Next()
			if !isIdle() || time.Since(sampledAt) >= idlePollInterval {
				sampledAt = g.sample()
			}
		case <-ctx.Done():
			g.mu.Lock()
			defer g.mu.Unlock()
			g.nodes.Close()
			return
		}
	}
}

// sample polls all nodes, updates the per-second rates, and returns when it did.
func (g *Totals) sample() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	clear(g.silent)
	g.poll(g.group.Current())
	now := time.Now()
	g.sums.Sample(now)
	return now
}

// Complete takes the master's INFO text and replaces its counters with the totals of all nodes. It
// returns info unchanged if the master's counters are unknown, for example because the proxy's user
// may not run INFO. It blocks for up to StatsTimeout, after any poll that is running.
func (g *Totals) Complete(info string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.group.Current()
	var more []string
	if strings.Contains(info, "# Latencystats") {
		more = append(more, "latencystats")
	}
	answers := g.poll(t, more...)
	if t == nil || !g.sums.Includes(t.Master.Addr) {
		return info
	}
	return g.sums.Info(info, answers)
}

// Reset restarts the totals after CONFIG RESETSTAT.
func (g *Totals) Reset() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sums.Reset()
}

// poll asks the master and the replicas for their counters and the INFO sections in more, and adds them to the
// totals. The caller must hold g.mu.
func (g *Totals) poll(t *topology.Topology, more ...string) (answers []aggregate.NodeStats) {
	if t == nil || !t.Serves() || len(t.Replicas) == 0 {
		g.nodes.Disconnect()
		return nil
	}
	var listed, asked []string
	all := true
	for _, n := range append([]topology.Node{t.Master}, t.Replicas...) {
		if n.Up && g.silent[n.Addr] {
			all = false
		} else if n.Up && !slices.Contains(asked, n.Addr) { // a configured list may have duplicates
			asked = append(asked, n.Addr)
		}
		listed = append(listed, n.Addr)
	}
	for i, a := range g.ask(asked, append([]string{"INFO", "server", "stats", "commandstats", "errorstats"}, more...)) {
		if a.Replies == nil || a.Replies[0].Err() != nil {
			all, g.silent[asked[i]] = false, true
			continue
		}
		n := aggregate.ParseStats(a.Replies[0].Text)
		n.Addr, n.IsMaster = asked[i], asked[i] == t.Master.Addr
		answers = append(answers, n)
	}
	g.sums.Forget(func(addr string) bool { return !slices.Contains(listed, addr) })
	g.sums.Add(answers, all)
	return answers
}

// ask sends an INFO request with several sections, or asks for all sections if a node takes only one.
func (g *Totals) ask(addrs, request []string) []nodeconn.Answer {
	ctx, cancel := context.WithTimeout(context.Background(), StatsTimeout)
	defer cancel()
	if g.oneSection {
		return g.nodes.Ask(ctx, addrs, []string{"INFO", "all"})
	}
	answers := g.nodes.Ask(ctx, addrs, request)
	g.oneSection = slices.ContainsFunc(answers, func(a nodeconn.Answer) bool {
		return a.Replies != nil && nodeconn.HasCode(a.Replies[0].Err(), "ERR syntax")
	})
	if g.oneSection {
		return g.ask(addrs, request)
	}
	return answers
}
