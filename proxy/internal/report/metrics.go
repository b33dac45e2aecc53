package report

import (
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/traffic"
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("holdfast_proxy_"+name, help, labels, nil)
}

var (
	requestsDesc    = desc("requests_total", "Requests by target: master, replica, or the proxy itself.", "target")
	readsDesc       = desc("reads_total", "Reads eligible for replicas, by the role of the node that served them.", "role")
	crossZoneDesc   = desc("cross_zone_reads_total", "Reads eligible for replicas that went to a node in another availability-zone than the proxy's.")
	roundsDesc      = desc("fresh_queries_total", "Queries for the master's position on behalf of fresh reads: answered or failed.", "result")
	reachesDesc     = desc("fresh_waits_total", "Times that fresh reads went to a replica that was not yet known to have the master's position.")
	connectionsDesc = desc("connections_total", "Client connections accepted.")
	clientsDesc     = desc("clients", "Open client connections.")
	linksDesc       = desc("links", "Open connections to nodes.")
	heldDesc        = desc("held_requests", "Requests waiting for a master.")
	heldBytesDesc   = desc("held_bytes", "Bytes of the requests waiting for a master.")
	unknownDesc     = desc("unknown_total", "Requests answered -UNKNOWN: their connection to a node was lost, and no master could tell whether they took effect.")
	resolvedDesc    = desc("resolved_total", "Applied writes whose outcome was recovered from the master after a lost connection.")
	unavailableDesc = desc("unavailable_total", "Requests answered -UNAVAILABLE after hold-timeout: they were certainly not applied.")
	notAppliedDesc  = desc("notapplied_total", "Requests answered -NOTAPPLIED: not resent because they may have crashed a node, or a later write overtook them during resharding.")
	noAcksDesc      = desc("noacks_total", "Writes answered -NOACKS: they were executed, but not acknowledged in time or not synced.")
	unconfirmedDesc = desc("unconfirmed_reads_total", "Reads resent because their data was not acknowledged within write-acks-timeout.")
	refusalsDesc    = desc("refusals_total", "Times that a node refused requests because it was not serving.")
	protocolDesc    = desc("protocol_errors_total", "Clients disconnected because of invalid input.")
	epochDesc       = desc("topology_epoch", "Epoch of the topology in use.")
	masterDesc      = desc("master", "Always 1. The labels give the master's address and whether it accepts requests.", "addr", "serving")
	replicasDesc    = desc("replicas", "Replicas in the topology that are up.")
	restartedDesc   = desc("master_restarted", "1 while the proxy reports that the master behind Redis Sentinel has restarted, and may have lost data.")
	byUserDesc      = desc("user_requests_total", "Requests by user. Users after the first 100 share the label \"other users\".", "user")
	userBytesDesc   = desc("user_bytes_total", "Bytes from (in) and to (out) the clients of each of these users.", "user", "direction")
	rehearsalDesc   = desc("rehearsal_findings_total", "Requests that a cluster would refuse, found by cluster-rehearsal.", "reason")
)

// Describe implements prometheus.Collector.
func (r *Report) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(r, ch) }

// Collect implements prometheus.Collector.
func (r *Report) Collect(ch chan<- prometheus.Metric) {
	s, load := r.Loops.Counts(), r.Loops.Load()
	counter := func(d *prometheus.Desc, v uint64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
	}
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	counter(requestsDesc, s.ToMaster, "master")
	counter(requestsDesc, s.ToReplica, "replica")
	counter(requestsDesc, s.Local, "proxy")
	counter(readsDesc, s.ToReplica, "replica")
	counter(readsDesc, s.ReadsOfMaster, "master")
	counter(crossZoneDesc, s.CrossZoneReads)
	counter(roundsDesc, s.Rounds-s.FailedRounds, "answered")
	counter(roundsDesc, s.FailedRounds, "failed")
	counter(reachesDesc, s.Reaches)
	counter(connectionsDesc, s.Connections)
	counter(unknownDesc, s.Unknown)
	counter(resolvedDesc, s.Resolved)
	counter(unavailableDesc, s.Unavailable)
	counter(notAppliedDesc, s.NotApplied)
	counter(noAcksDesc, s.NoAcks)
	counter(unconfirmedDesc, s.Unconfirmed)
	counter(refusalsDesc, s.Refusals)
	counter(protocolDesc, s.ProtocolErrors)
	counter(redirectsDesc, s.Redirects[cluster.Moved], "moved")
	counter(redirectsDesc, s.Redirects[cluster.Ask], "ask")
	counter(redirectsDesc, s.Redirects[cluster.Retry], "retry")
	for user, t := range r.Loops.Users() {
		counter(byUserDesc, t.Commands, user)
		counter(userBytesDesc, t.NetIn, user, "in")
		counter(userBytesDesc, t.NetOut, user, "out")
	}
	for reason, n := range r.Rehearsed.ByReason() {
		counter(rehearsalDesc, n, string(reason))
	}
	restarted := slices.ContainsFunc(r.Conditions(), func(c protocol.Condition) bool { return c.Kind == "master-restarted" })
	gauge(restartedDesc, float64(zeroOrOne(restarted)))
	gauge(clientsDesc, float64(load.Clients))
	gauge(linksDesc, float64(s.Links))
	gauge(heldDesc, float64(load.HeldRequests))
	gauge(heldBytesDesc, float64(load.HeldBytes))
	r.collectTopology(gauge)
	r.collectShards(ch, s)
}

func (r *Report) collectTopology(gauge func(d *prometheus.Desc, v float64, labels ...string)) {
	t := r.Group.Current()
	if t == nil {
		return
	}
	up := len(monitor.Shard{Topology: t}.ReplicaAddrs(true))
	serving := "no"
	if t.Serves() {
		serving = "yes"
	}
	gauge(epochDesc, float64(t.Epoch))
	gauge(replicasDesc, float64(up))
	gauge(masterDesc, 1, t.Master.Addr, serving)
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

func (r *Report) collectShards(ch chan<- prometheus.Metric, s traffic.Counts) {
	gauge := func(d *prometheus.Desc, v int, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v), labels...)
	}
	shards := r.Monitor.Shards()
	gauge(backEndDesc, 1, r.backEnd())
	gauge(unassignedDesc, shards.Unassigned())
	for _, sh := range shards {
		id, counted := strconv.Itoa(sh.Index), s.Shards[sh.Index]
		gauge(shardServingDesc, zeroOrOne(sh.Trouble == nil), id, sh.Master.Addr)
		gauge(shardReplicasDesc, len(sh.ReplicaAddrs(true)), id, sh.Master.Addr)
		gauge(shardSlotsDesc, sh.Slots, id)
		gauge(shardMovingDesc, sh.Moving, id)
		gauge(shardHeldDesc, int(counted.Held), id)
		ch <- prometheus.MustNewConstMetric(shardRequestsDesc, prometheus.CounterValue, float64(counted.Requests), id)
	}
}
