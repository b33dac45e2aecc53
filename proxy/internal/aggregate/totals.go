package aggregate

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
)

// The proxy sums the nodes' counters so that INFO describes a single server. The rules:
//
//  1. Reads count on every node.
//  2. Other commands count only on the master, because replicas also count the writes that they
//     replicate.
//  3. A total grows by each node's increase since the last poll, so it does not drop when a node
//     restarts, leaves or changes its role.
//  4. The totals start from the nodes' current counters. A node that joins later counts from then on.
//  5. A counter that decreases within one process indicates CONFIG RESETSTAT. All totals then restart
//     from the nodes' current counters.

// Counts maps INFO counters to their values. Fields within a line have names like "cmdstat_get:calls".
type Counts map[string]int64

// summed are the fields of INFO stats that the proxy adds up, besides total_commands_processed.
var summed = map[string]bool{
	"keyspace_hits": true, "keyspace_misses": true, "total_error_replies": true,
	netInput: true, netOutput: true,
}

const (
	allCommands = "total_commands_processed"
	netInput    = "total_net_input_bytes"
	netOutput   = "total_net_output_bytes"
)

// NodeStats holds the counters from one node's INFO.
type NodeStats struct {
	Addr        string
	IsMaster    bool
	runID       string
	counts      Counts
	percentiles map[string]string // latency percentiles by command, if requested
}

// ParseStats extracts the counters from INFO text.
func ParseStats(info string) NodeStats {
	n := NodeStats{counts: Counts{}, percentiles: map[string]string{}}
	for name, value := range resp.ParseInfo(info) {
		command, isPercentiles := strings.CutPrefix(name, percentilesPrefix)
		switch {
		case name == "run_id":
			n.runID = value
		case isPercentiles:
			n.percentiles[command] = value
		case isCommandStat(name), isErrorStat(name):
			for key, number := range resp.InfoPairs(value) {
				n.counts.parse(name+":"+key, number)
			}
		case summed[name], name == allCommands:
			n.counts.parse(name, value)
		}
	}
	return n
}

// parse stores a counter. It ignores values that are not integers, such as usec_per_call.
func (c Counts) parse(name, value string) {
	if v, err := strconv.ParseInt(value, 10, 64); err == nil {
		c[name] = v
	}
}

const percentilesPrefix = "latency_percentiles_usec_"

func isCommandStat(name string) bool { return strings.HasPrefix(name, "cmdstat_") }
func isErrorStat(name string) bool   { return strings.HasPrefix(name, "errorstat_") }

// Totals sums the counters of all nodes. The zero value is ready to use. It is not safe for concurrent
// use.
type Totals struct {
	counts      Counts
	seen        map[string]NodeStats // the last answer of each node, by address
	initialized bool                 // all nodes have answered once

	rates     map[string]float64 // increase per second between the last two samples; nil if unknown
	sample    Counts             // the totals at the last call of Sample; nil if not all nodes had answered by then
	sampledAt time.Time
}

// Add includes the results of a poll. Polls must be added in order. all is true if every node answered.
func (t *Totals) Add(answers []NodeStats, all bool) {
	if t.counts == nil || slices.ContainsFunc(answers, t.wasReset) {
		t.counts, t.seen, t.initialized = Counts{}, map[string]NodeStats{}, false
	}
	for _, a := range answers {
		if _, known := t.seen[a.Addr]; known || !t.initialized {
			before := t.before(&a)
			for name, n := range a.counts {
				t.count(name, n-before[name], a.IsMaster)
			}
		}
		t.seen[a.Addr] = a
	}
	t.initialized = t.initialized || all
}

// before returns the node's counters from the previous poll, or nil if the node is new or has
// restarted since.
func (t *Totals) before(a *NodeStats) Counts {
	if last := t.seen[a.Addr]; last.runID == a.runID {
		return last.counts
	}
	return nil
}

func (t *Totals) wasReset(a NodeStats) bool {
	for name, n := range t.before(&a) {
		if a.counts[name] < n {
			return true
		}
	}
	return false
}

// count adds the increase of one node's counter to the total. Of a replica's command statistics only
// reads are counted, because the master has already counted the replicated writes.
func (t *Totals) count(name string, more int64, atMaster bool) {
	stat, field, _ := strings.Cut(name, ":")
	switch {
	case atMaster:
	case name == allCommands:
		return // skip a replica's total, which includes replicated writes; the next case adds its reads
	case isCommandStat(stat):
		if !isServedByReplicas(strings.TrimPrefix(stat, "cmdstat_")) {
			return
		}
		if field == "calls" {
			t.counts[allCommands] += more
		}
	}
	t.counts[name] += more
}

// Forget drops the nodes that have left the group.
func (t *Totals) Forget(hasLeft func(addr string) bool) {
	maps.DeleteFunc(t.seen, func(addr string, _ NodeStats) bool { return hasLeft(addr) })
}

// Reset restarts the totals after CONFIG RESETSTAT. The rates remain until the next sample.
func (t *Totals) Reset() { *t = Totals{rates: t.rates} }

// Includes reports whether the totals include the node at addr.
func (t *Totals) Includes(addr string) bool { return t.seen[addr].Addr != "" }

// Info returns the master's INFO text with the totals in place of its own counters. The latency
// percentiles are merged from the statistics passed in nodes.
func (t *Totals) Info(master string, nodes []NodeStats) string {
	return mergeInfo(t.counts, t.rates, nodes).replaceIn(master)
}

// Sample updates the per-second rates from the increase since the previous call.
func (t *Totals) Sample(now time.Time) {
	t.rates = perSecond(t.sample, t.counts, now.Sub(t.sampledAt))
	t.sampledAt, t.sample = now, nil
	if t.initialized {
		t.sample = maps.Clone(t.counts)
	}
}

// perSecond returns the rates for INFO's instantaneous fields, or nil without an earlier sample.
func perSecond(before, now Counts, elapsed time.Duration) map[string]float64 {
	if before == nil {
		return nil
	}
	rates := map[string]float64{}
	for _, name := range []string{allCommands, netInput, netOutput} {
		rates[name] = max(0, float64(now[name]-before[name])/elapsed.Seconds())
	}
	return rates
}
