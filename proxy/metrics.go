package proxy

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/route"
)

// stats holds one loop's counters. Other goroutines must ask the loop for a copy.
type stats struct {
	connections    uint64
	local          uint64 // requests answered by the proxy
	toMaster       uint64
	toReplica      uint64
	readsOfMaster  uint64 // reads that a replica could have served but that went to the master; included in toMaster
	unknown        uint64 // -UNKNOWN replies
	resolved       uint64 // requests in flight on a broken connection whose replies were then fetched from the next master
	unavailable    uint64 // -UNAVAILABLE replies
	notApplied     uint64 // -NOTAPPLIED replies
	noAcks         uint64 // writes that replicas did not acknowledge in time
	unconfirmed    uint64 // reads resent because they saw writes that replicas did not acknowledge in time
	protocolErrors uint64
	refusals       uint64 // number of times a node refused requests, so that they had to be resent
	links          int    // open connections to nodes; set only by copyStats

	redirects [cluster.Ask + 1]uint64 // by cluster.RedirectKind
	shards    map[int]shardStats      // by shard index; set only by copyStats
}

// countRequest counts a request by where it goes.
func (s *stats) countRequest(u *upstream, k route.Class) {
	u.shard.requests++
	switch {
	case u.node != nil:
		s.toReplica++
	case k == route.Read, k == route.Scan:
		s.toMaster++
		s.readsOfMaster++
	default:
		s.toMaster++
	}
}

func (s *stats) add(t stats) {
	s.connections += t.connections
	s.local += t.local
	s.toMaster += t.toMaster
	s.toReplica += t.toReplica
	s.readsOfMaster += t.readsOfMaster
	s.unknown += t.unknown
	s.resolved += t.resolved
	s.unavailable += t.unavailable
	s.notApplied += t.notApplied
	s.noAcks += t.noAcks
	s.unconfirmed += t.unconfirmed
	s.protocolErrors += t.protocolErrors
	s.refusals += t.refusals
	s.links += t.links
	for kind, n := range t.redirects {
		s.redirects[kind] += n
	}
	for index, more := range t.shards {
		s.addShard(index, more)
	}
}

// copyStats returns a copy of the loop's counters, with the current number of open node connections.
func (l *loop) copyStats() stats {
	s := l.stats
	for _, sh := range l.shards {
		s.addShard(sh.index, shardStats{sh.requests, sh.held.commands})
	}
	for pool := range l.pools {
		for _, lanes := range [][]*upstream{{pool.master}, pool.replicas, pool.dedicated} {
			for _, u := range lanes {
				if u.conn != nil && u.conn.open {
					s.links++
				}
			}
		}
		if b := pool.broadcast; b != nil && b.u.conn != nil && b.u.conn.open {
			s.links++
		}
	}
	return s
}

// statsTimeout is how long gather waits for the event loops to return their counters.
const statsTimeout = time.Second

// gather sums the stats of all loops.
func (p *Proxy) gather() stats {
	loops := p.allLoops()
	parts := make(chan stats, len(loops))
	for _, l := range loops {
		l.io.Post(func() { parts <- l.copyStats() })
	}
	deadline := time.After(statsTimeout)
	var sum stats
	for range loops {
		select {
		case s := <-parts:
			sum.add(s)
		case <-deadline:
			return sum
		}
	}
	return sum
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("holdfast_proxy_"+name, help, labels, nil)
}

var (
	requestsDesc    = desc("requests_total", "Requests by target: master, replica, or the proxy itself.", "target")
	readsDesc       = desc("reads_total", "Reads eligible for replicas, by the role of the node that served them.", "role")
	connectionsDesc = desc("connections_total", "Client connections accepted.")
	clientsDesc     = desc("clients", "Open client connections.")
	linksDesc       = desc("links", "Open connections to nodes.")
	heldDesc        = desc("held_requests", "Requests waiting for a master.")
	heldBytesDesc   = desc("held_bytes", "Bytes of the requests waiting for a master.")
	unknownDesc     = desc("unknown_total", "Requests answered -UNKNOWN: their connection to a node was lost, and no master could tell whether they took effect.")
	resolvedDesc    = desc("resolved_total", "Applied writes whose outcome was recovered from the master after a lost connection.")
	unavailableDesc = desc("unavailable_total", "Requests answered -UNAVAILABLE after hold-timeout: they were certainly not applied.")
	notAppliedDesc  = desc("notapplied_total", "Requests answered -NOTAPPLIED: not resent because they may have crashed a node, or a later write overtook them during resharding.")
	noAcksDesc      = desc("noacks_total", "Writes answered -NOACKS: they were executed, but not acknowledged within write-acks-timeout.")
	unconfirmedDesc = desc("unconfirmed_reads_total", "Reads resent because their data was not acknowledged within write-acks-timeout.")
	refusalsDesc    = desc("refusals_total", "Times that a node refused requests because it was not serving.")
	protocolDesc    = desc("protocol_errors_total", "Clients disconnected because of invalid input.")
	epochDesc       = desc("topology_epoch", "Epoch of the topology in use.")
	masterDesc      = desc("master", "Always 1. The labels give the master's address and whether it accepts requests.", "addr", "serving")
	replicasDesc    = desc("replicas", "Replicas in the topology that are up.")
	restartedDesc   = desc("master_restarted", "1 while the proxy reports that the master behind Redis Sentinel has restarted, and may have lost data.")
	rehearsalDesc   = desc("rehearsal_findings_total", "Requests that a cluster would refuse, found by cluster-rehearsal.", "reason")
)

// Describe implements prometheus.Collector.
func (p *Proxy) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(p, ch) }

// Collect implements prometheus.Collector.
func (p *Proxy) Collect(ch chan<- prometheus.Metric) {
	s := p.gather()
	counter := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	counter(requestsDesc, s.toMaster, "master")
	counter(requestsDesc, s.toReplica, "replica")
	counter(requestsDesc, s.local, "proxy")
	counter(readsDesc, s.toReplica, "replica")
	counter(readsDesc, s.readsOfMaster, "master")
	counter(connectionsDesc, s.connections)
	counter(unknownDesc, s.unknown)
	counter(resolvedDesc, s.resolved)
	counter(unavailableDesc, s.unavailable)
	counter(notAppliedDesc, s.notApplied)
	counter(noAcksDesc, s.noAcks)
	counter(unconfirmedDesc, s.unconfirmed)
	counter(refusalsDesc, s.refusals)
	counter(protocolDesc, s.protocolErrors)
	counter(redirectsDesc, s.redirects[cluster.Moved], "moved")
	counter(redirectsDesc, s.redirects[cluster.Ask], "ask")
	counter(redirectsDesc, s.redirects[cluster.Retry], "retry")
	for reason, n := range p.rehearsed.ByReason() {
		counter(rehearsalDesc, n, string(reason))
	}
	restarted := slices.ContainsFunc(p.conditions(), func(c protocol.Condition) bool { return c.Kind == "master-restarted" })
	gauge(restartedDesc, float64(zeroOrOne(restarted)))
	gauge(clientsDesc, float64(p.clients.Load()))
	gauge(linksDesc, float64(s.links))
	gauge(heldDesc, float64(p.hold.commands.Load()))
	gauge(heldBytesDesc, float64(p.hold.bytes.Load()))
	p.collectTopology(gauge)
	p.collectShards(ch, s)
}

func (p *Proxy) collectTopology(gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	t := p.watch.Current()
	if t == nil {
		return
	}
	up := 0
	for _, r := range t.Replicas {
		if r.Up {
			up++
		}
	}
	serving := "no"
	if t.Serves() {
		serving = "yes"
	}
	gauge(epochDesc, float64(t.Epoch))
	gauge(replicasDesc, float64(up))
	gauge(masterDesc, 1, t.Master.Addr, serving)
}

// shardStats holds the counters of one shard.
type shardStats struct {
	requests uint64
	held     int64
}

// addShard adds to the counters of the shard with the given index.
func (s *stats) addShard(index int, more shardStats) {
	if s.shards == nil {
		s.shards = map[int]shardStats{}
	}
	s.shards[index] = shardStats{s.shards[index].requests + more.requests, s.shards[index].held + more.held}
}

var (
	backEndDesc       = desc("backend", "Always 1. The label is holdfast, redis-sentinel, cluster, master, or unknown until a sentinel has answered.", "kind")
	redirectsDesc     = desc("redirects_total", "Redirects from cluster nodes on shared connections: moved, ask, or retry (TRYAGAIN, CLUSTERDOWN and the like).", "kind")
	shardServingDesc  = desc("shard_serving", "1 if the proxy can use the shard's master. A back end other than a cluster is one shard.", "shard", "master")
	shardReplicasDesc = desc("shard_replicas", "Replicas of the shard that are up.", "shard", "master")
	shardSlotsDesc    = desc("shard_slots", "Slots that the shard owns.", "shard")
	shardMovingDesc   = desc("shard_moving_slots", "Slots that are moving out of the shard.", "shard")
	shardHeldDesc     = desc("shard_held_requests", "Requests waiting for the shard's master.", "shard")
	shardRequestsDesc = desc("shard_requests_total", "Requests sent to the nodes of the shard.", "shard")
	unassignedDesc    = desc("unassigned_slots", "Slots for which the proxy knows no shard.")
)

func (p *Proxy) collectShards(ch chan<- prometheus.Metric, s stats) {
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	shards := p.reportShards()
	gauge(backEndDesc, 1, p.backEnd())
	gauge(unassignedDesc, shards.unassigned())
	for _, sh := range shards {
		id, counted := strconv.Itoa(sh.index), s.shards[sh.index]
		gauge(shardServingDesc, zeroOrOne(sh.trouble == nil), id, sh.Master.Addr)
		gauge(shardReplicasDesc, len(sh.replicas(true)), id, sh.Master.Addr)
		gauge(shardSlotsDesc, sh.slots, id)
		gauge(shardMovingDesc, sh.moving, id)
		gauge(shardHeldDesc, int(counted.held), id)
		ch <- prometheus.MustNewConstMetric(shardRequestsDesc, prometheus.CounterValue, float64(counted.requests), id)
	}
}
