package monitor

import (
	"maps"
	"slices"
	"sync"
	"time"

	"holdfast/backend/protocol"
)

// RoundTrips estimates the network's round trip to each node by the shortest of the latest samples. A slow command or a
// starved proxy delays some of them, and a slow link all. It is safe for concurrent use.
type RoundTrips struct {
	mu    sync.Mutex
	nodes map[string]roundTrips
}

type roundTrips struct {
	latest []time.Duration
	at     time.Time
}

const keptRoundTrips = 8

// Note adds a sample.
func (r *RoundTrips) Note(addr string, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.nodes == nil {
		r.nodes = map[string]roundTrips{}
	}
	old := r.nodes[addr].latest
	if old == nil {
		r.forgetOld()
	}
	r.nodes[addr] = roundTrips{append(old[max(0, len(old)+1-keptRoundTrips):], took), time.Now()}
}

func (r *RoundTrips) forgetOld() {
	maps.DeleteFunc(r.nodes, func(_ string, n roundTrips) bool { return time.Since(n.at) > protocol.TimingSeconds*time.Second })
}

// Timings returns each estimate as a single sample.
func (r *RoundTrips) Timings() (all protocol.Timings) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forgetOld()
	for _, addr := range slices.Sorted(maps.Keys(r.nodes)) {
		t := protocol.Timing{Stage: protocol.StageNetwork, Subject: addr}
		t.Add(slices.Min(r.nodes[addr].latest), addr)
		all = append(all, t)
	}
	return all
}
