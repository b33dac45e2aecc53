package statuspage

import (
	"slices"
	"sync"
	"time"

	"holdfast/election/topology"
)

// The resolution and the bounds of a History. assets/chart.js has the same two durations.
const (
	sampleEvery = 5 * time.Second
	window      = 15 * time.Minute
	maxSamples  = int(window/sampleEvery) + 1
	maxChanges  = 100
)

// Sample is one point of each chart. A nil value is unknown, and leaves a gap.
type Sample struct {
	At        int64    `json:"at"`             // in Unix milliseconds
	Down      bool     `json:"down,omitempty"` // the proxy could not serve requests
	Rate      *float64 `json:"rate,omitempty"` // requests per second since the previous sample
	Clients   int64    `json:"clients"`
	AnswersMS *float64 `json:"answersMs,omitempty"` // of the slowest master
	LagMS     *int64   `json:"lagMs,omitempty"`     // of the replica that is furthest behind
	Usage     *Usage   `json:"usage,omitempty"`
}

// Change is a change of master as the proxy saw it. Redis Sentinel and clusters keep no list of failovers.
type Change struct {
	At   int64  `json:"at"` // in Unix milliseconds
	From string `json:"from"`
	To   string `json:"to"`
}

// Past is the content of a History, oldest first. A reload sends it to the next process, so its JSON names
// must not change.
type Past struct {
	Samples []Sample `json:"samples,omitempty"`
	Changes []Change `json:"changes,omitempty"`
}

// History holds the latest samples and changes of master. The zero value is ready for concurrent use.
type History struct {
	mu      sync.Mutex
	past    Past
	masters map[int]string // the address of the last master that served, by shard index
}

// Past returns a copy of the history.
func (h *History) Past() Past {
	h.mu.Lock()
	defer h.mu.Unlock()
	return Past{slices.Clone(h.past.Samples), slices.Clone(h.past.Changes)}
}

// Inherit continues the history of the previous process.
func (h *History) Inherit(past Past) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.past = past
}

// NoteMasters records a Change for each shard that another master serves than before.
func (h *History) NoteMasters(shards []*topology.Topology, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.masters == nil {
		h.masters = map[int]string{}
	}
	for i, t := range shards {
		if t == nil || !t.Serves() {
			continue
		}
		if old := h.masters[i]; old != "" && old != t.Master.Addr {
			h.past.Changes = appendBounded(h.past.Changes, Change{now.UnixMilli(), old, t.Master.Addr}, maxChanges)
		}
		h.masters[i] = t.Master.Addr
	}
}

// add appends s. If the clock was set back, it drops the samples that now lie in the future.
func (h *History) add(s Sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	earlier := slices.DeleteFunc(h.past.Samples, func(x Sample) bool { return x.At >= s.At })
	h.past.Samples = appendBounded(earlier, s, maxSamples)
}

func appendBounded[T any](all []T, v T, limit int) []T {
	return append(slices.Delete(all, 0, max(0, len(all)+1-limit)), v)
}
