package info

import (
	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/netio/admin"
)

// counted holds the INFO counters from which the metrics below are derived.
type counted struct {
	*Stats
	syncs repl.FeedStats
	waits ackgate.Waits
}

// counters lists the metrics that mirror INFO counters. Unlike those, they are not reset by CONFIG
// RESETSTAT.
var counters = []struct {
	desc  *prometheus.Desc
	value func(c *counted) float64
}{
	{node("connections_total", "Client connections accepted."), func(c *counted) float64 { return float64(c.Connections) }},
	{node("rejected_connections_total", "Client connections refused."), func(c *counted) float64 { return float64(c.Rejected) }},
	{node("error_replies_total", "Errors replied."), func(c *counted) float64 { return float64(c.Errors) }},
	{node("received_bytes_total", "Request bytes received."), func(c *counted) float64 { return float64(c.NetIn) }},
	{node("sent_bytes_total", "Reply bytes sent."), func(c *counted) float64 { return float64(c.NetOut) }},
	{node("keyspace_hits_total", "Lookups of keys that exist."), func(c *counted) float64 { return float64(c.Store.Hits) }},
	{node("keyspace_misses_total", "Lookups of keys that do not exist."), func(c *counted) float64 { return float64(c.Store.Misses) }},
	{node("expired_keys_total", "Keys deleted because they expired."), func(c *counted) float64 { return float64(c.Store.Expired) }},
	{node("evicted_keys_total", "Keys evicted because of maxmemory."), func(c *counted) float64 { return float64(c.Store.Evicted) }},
	{node("full_syncs_total", "Full resyncs served to replicas."), func(c *counted) float64 { return float64(c.syncs.Full) }},
	{node("partial_syncs_total", "Partial resyncs served to replicas."), func(c *counted) float64 { return float64(c.syncs.PartialOK) }},
	{node("ack_waits_total", "Reply batches that waited for replica acknowledgements."), func(c *counted) float64 { return float64(c.waits.Count) }},
	{node("ack_wait_seconds_total", "Total time that reply batches waited for replica acknowledgements."), func(c *counted) float64 { return float64(c.waits.Usec) / 1e6 }},
	{node("noacks_total", "Replies replaced by -NOACKS because too few replicas acknowledged in time."), func(c *counted) float64 { return float64(c.waits.Timeouts) }},
}

var (
	lostDesc         = node("lost_writes_total", "Writes that the node discarded because its new master did not have them.")
	lostAnsweredDesc = node("lost_acked_writes_total", "Discarded writes that had been acknowledged to clients.")
)

// Totals holds the values of the Prometheus counters, in the order of the counters table. It is
// immutable.
type Totals []float64

// Plus returns new Totals that add the node's current INFO counters to t, which may be nil.
func (t Totals) Plus(s *Stats, syncs repl.FeedStats, waits ackgate.Waits) Totals {
	sum, now := make(Totals, len(counters)), &counted{s, syncs, waits}
	copy(sum, t)
	for i, c := range counters {
		sum[i] += c.value(now)
	}
	return sum
}

func (t Totals) write(m admin.Metrics) {
	for i, total := range t {
		m.Counter(counters[i].desc, total)
	}
}
