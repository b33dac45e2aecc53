package rehearsal

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Tally counts the requests that a cluster would refuse. It is safe for concurrent use, and has at most one
// counter for each command and reason.
type Tally struct {
	mu     sync.Mutex
	counts map[finding]uint64
}

type finding struct {
	command string
	advice  string
	reason  Reason
}

// Count counts a request, and reports whether it is the first with this command and reason.
func (t *Tally) Count(cmd *command.Command, reason Reason) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[finding]uint64{}
	}
	f := finding{cmd.Full, reason.Advice(cmd), reason}
	t.counts[f]++
	return t.counts[f] == 1
}

// all iterates over a copy of the counters, ordered by command.
func (t *Tally) all(yield func(finding, uint64) bool) {
	t.mu.Lock()
	counts := maps.Clone(t.counts)
	t.mu.Unlock()
	for _, f := range slices.SortedFunc(maps.Keys(counts), func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.command, b.command), cmp.Compare(a.reason, b.reason))
	}) {
		if !yield(f, counts[f]) {
			return
		}
	}
}

// ByReason returns a total for every reason, even if it is 0.
func (t *Tally) ByReason() map[Reason]uint64 {
	totals := map[Reason]uint64{}
	for reason := range advice {
		totals[reason] = 0
	}
	for f, n := range t.all {
		totals[f.reason] += n
	}
	return totals
}

// InfoLines returns the counters and their total as lines of INFO.
func (t *Tally) InfoLines() string {
	var lines []string
	var total uint64
	for f, n := range t.all {
		lines = append(lines, fmt.Sprintf("rehearsal%d:command=%s,reason=%s,calls=%d\r\n", len(lines), f.command, f.reason, n))
		total += n
	}
	return fmt.Sprintf("rehearsal_findings:%d\r\n%s", total, strings.Join(lines, ""))
}

// Report adds a notice with advice for each command and reason.
func (t *Tally) Report(cs *protocol.Conditions) {
	for f := range t.all {
		cs.Noticef("cluster-rehearsal", "clients send %s in a way that would fail in a cluster: %s", spell(f.command), f.advice)
		cs.About(f.command)
	}
}

// IsOn reports whether a proxy with this configuration looks for requests that a cluster would refuse.
func IsOn(cfg *conf.ProxyConfig) bool {
	return len(cfg.Cluster) == 0 && (cfg.ClusterRehearsal == "count" || cfg.ClusterRehearsal == "refuse")
}
