package proxy

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/election/topology"
)

// figures has the proxy ask all nodes for their counters: every second while it has requests, and now and
// then for what other proxies send, so that little is lost when a node dies. It also does so whenever a
// client asks for INFO.
type figures struct {
	p *Proxy

	mu      sync.Mutex // held while the nodes are asked, so that their answers are added in order
	links   nodeLinks
	silent  map[string]bool    // the nodes that have not answered in time: only the timer asks them again
	totals  totals             // over all nodes (totals.go)
	rates   map[string]float64 // their increments per second, as of the timer's last look; nil: not known
	ratesAt time.Time          // when the timer last looked
	ratesOf counts             // what the totals were then; nil: they had not begun
}

const (
	countEvery = time.Second
	// nodePatience is how long a client's question about the figures waits for all nodes together.
	nodePatience = 500 * time.Millisecond
)

// countsReplicas reports whether the figures of replicas count: not where they answer no reads.
func (p *Proxy) countsReplicas() bool { return p.policy != readMaster }

// run asks the nodes until the proxy stops.
func (f *figures) run() {
	ticker := pace.NewTimer(countEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			ticker.Next()
			if !f.p.rests() || time.Since(f.ratesAt) >= restLook {
				f.look()
			}
		case <-f.p.stop:
			f.mu.Lock()
			defer f.mu.Unlock()
			f.links.close() // and ask makes no new ones
			return
		}
	}
}

// look is what the timer does.
func (f *figures) look() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.silent = map[string]bool{}
	f.ask(f.p.watch.Current())
	now := time.Now()
	f.rates = perSecond(f.ratesOf, f.totals.counts, now.Sub(f.ratesAt))
	f.ratesAt, f.ratesOf = now, nil
	if f.totals.begun {
		f.ratesOf = maps.Clone(f.totals.counts)
	}
}

// perSecond returns the rates at which the counters of which INFO has rates have grown; nil if they were
// not known before.
func perSecond(before, now counts, elapsed time.Duration) map[string]float64 {
	if before == nil {
		return nil
	}
	rates := map[string]float64{}
	for _, name := range []string{allCommands, netInput, netOutput} {
		rates[name] = max(0, float64(now[name]-before[name])/elapsed.Seconds())
	}
	return rates
}

// complete returns the master's INFO with the figures of all nodes. It returns it as it is while those of
// the master are not known: the proxy's own user may not be allowed to ask.
func (f *figures) complete(info string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.p.watch.Current()
	var more []string
	if strings.Contains(info, "# Latencystats") {
		more = append(more, "latencystats")
	}
	answers := f.ask(t, more...)
	if t == nil || f.totals.seen[t.Master.Addr].addr == "" {
		return info
	}
	return describeAll(f.totals.counts, f.rates, answers).replaceIn(info)
}

// reset has the totals begin anew, after the nodes were reset.
func (f *figures) reset() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.totals, f.ratesOf = totals{}, nil
}

// ask asks the master and the replicas for their counters and for more sections of INFO, and adds them
// up. The caller holds mu.
func (f *figures) ask(t *topology.Topology, more ...string) (answers []nodeCounts) {
	f.links.closeUnneeded(t)
	if t == nil || !t.Serves() || len(t.Replicas) == 0 || f.p.stopping() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), nodePatience)
	defer cancel()
	sections := append([]string{"INFO", "server", "stats", "commandstats", "errorstats"}, more...)
	nodes := []topology.Node{t.Master}
	for _, r := range t.Replicas { // a static list may name a node twice, and each node has one link
		if !slices.ContainsFunc(nodes, func(n topology.Node) bool { return n.Addr == r.Addr }) {
			nodes = append(nodes, r)
		}
	}
	heard := make([]*nodeCounts, len(nodes))
	var asking sync.WaitGroup
	for i, n := range nodes {
		if !n.Up || f.silent[n.Addr] {
			continue
		}
		link := f.links.at(f.p, n.Addr)
		asking.Go(func() { heard[i] = link.askCounts(ctx, sections) })
	}
	asking.Wait()
	all := true
	for i, a := range heard {
		switch {
		case a != nil:
			a.isMaster = i == 0
			answers = append(answers, *a)
		case nodes[i].Up:
			all, f.silent[nodes[i].Addr] = false, true
		}
	}
	f.totals.forget(func(addr string) bool {
		return !slices.ContainsFunc(nodes, func(n topology.Node) bool { return n.Addr == addr })
	})
	f.totals.add(answers, all)
	return answers
}

// askCounts returns nil if the node does not answer.
func (l *nodeLink) askCounts(ctx context.Context, sections []string) *nodeCounts {
	v, err := l.do(ctx, sections...)
	if err != nil && v.Err() != nil { // Redis before version 7 takes one section
		v, err = l.do(ctx, "INFO", "all")
	}
	if err != nil {
		return nil
	}
	n := parseCounts(v.Text)
	n.addr = l.addr
	return &n
}

// stopping reports whether the proxy is closed.
func (p *Proxy) stopping() bool {
	select {
	case <-p.stop:
		return true
	default:
		return false
	}
}
