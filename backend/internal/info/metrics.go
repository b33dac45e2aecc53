package info

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/internal/latency"
	"holdfast/backend/netio/admin"
)

// Measured holds the statistics of /metrics that INFO does not print.
type Measured struct {
	Totals     Totals
	Times      map[string]latency.Histogram // latency of each kind of command
	Holders    int                          // number of replicas whose acknowledgements count toward write-acks
	Lags       map[string]Lag               // lag of each online replica, by address
	DiskFault  bool
	DiskErrors map[string]int64     // failed writes, by subsystem
	Damaged    map[string]time.Time // when each damaged file was found
}

// Lag says how far a replica is behind its master.
type Lag struct {
	Bytes uint64
	Age   time.Duration // time since the master was at the replica's current offset
}

// shown holds the values from which the gauges are computed.
type shown struct {
	Measured
	Clients
	Memory
	Persistence
	Replication
}

func node(name, help string, labels ...string) *prometheus.Desc {
	return admin.Desc("holdfast_node_"+name, help, labels...)
}

var gauges = []struct {
	desc  *prometheus.Desc
	value func(f *shown) float64
}{
	{node("serving", "1 if the node is a master that accepts writes, or the serving master of a standby."), func(f *shown) float64 { return flag(f.Serving) }},
	{node("waiting", "1 if the node is waiting to join its group; the INFO field holdfast_waits_for gives the reason."), func(f *shown) float64 { return flag(f.WaitsFor != "") }},
	{node("loading", "1 while the node is loading its data files."), func(f *shown) float64 { return flag(f.Loading) }},
	{node("promised_epoch", "Newest epoch that the node has promised."), func(f *shown) float64 { return float64(f.PromisedEpoch) }},
	{node("data_epoch", "Epoch of the newest data."), func(f *shown) float64 { return float64(f.History.DataEpoch()) }},
	{node("holders", "Replicas whose acknowledgements count toward write-acks on this master."), func(f *shown) float64 { return float64(f.Holders) }},
	{node("write_acks", "Replicas that must acknowledge a write before this master replies."), func(f *shown) float64 { return float64(f.WriteAcks) }},
	{node("held_clients", "Clients whose replies are waiting for replica acknowledgements."), func(f *shown) float64 { return float64(f.WaitingClients) }},
	{node("replication_offset_bytes", "Current replication offset."), func(f *shown) float64 { return float64(f.Offset) }},
	{node("replicas", "Replicas that are online and replicating from this node."), func(f *shown) float64 { return float64(len(f.Lags)) }},
	{node("clients", "Open client connections."), func(f *shown) float64 { return float64(f.Connected) }},
	{node("blocked_clients", "Clients that wait in a blocking command or a pause."), func(f *shown) float64 { return float64(f.Blocked) }},
	{node("keys", "Keys in all databases."), func(f *shown) float64 { return float64(f.Keys) }},
	{node("memory_used_bytes", "Total memory in use, including overhead."), func(f *shown) float64 { return float64(f.Used) }},
	{node("memory_data_bytes", "Memory used by keys and values."), func(f *shown) float64 { return float64(f.Dataset) }},
	{node("memory_limit_bytes", "Memory that the machine or its control groups allow the node."), func(f *shown) float64 { return float64(f.Limits.Most) }},
	{node("memory_left_bytes", "Memory that the node can still allocate."), func(f *shown) float64 { return float64(f.Left) }},
	{node("maxmemory_bytes", "Value of maxmemory; 0 means no limit."), func(f *shown) float64 { return float64(f.MaxMemory) }},
	{node("maxmemory_used_bytes", "Memory that counts toward maxmemory."), func(f *shown) float64 { return float64(f.Used - f.Uncounted) }},
	{node("maxmemory_evicts", "1 if keys are evicted at maxmemory, 0 if writes are refused."), func(f *shown) float64 { return flag(f.Policy != "noeviction") }},
	{node("disk_fault", "1 while the node cannot write to its disk."), func(f *shown) float64 { return flag(f.DiskFault) }},
	{node("copies_last_equal_timestamp_seconds", "Time at which the group's copies were last found equal; 0 if never."), func(f *shown) float64 { return float64(f.Copies.LastEqual) }},
	{node("copies_differ", "1 if the last comparison found a difference in the group."), func(f *shown) float64 { return flag(f.Copies.Differ) }},
	{node("comparison_overdue", "1 at a master if the copies have not been found equal for twice compare-interval."), func(f *shown) float64 { return flag(f.Copies.Overdue) }},
	{node("withheld", "1 while a replica answers no proxy, because its data may differ."), func(f *shown) float64 { return flag(f.Copies.Withheld) }},
	{node("last_save_timestamp_seconds", "Time of the last successful snapshot, or of startup if there was none."), func(f *shown) float64 { return float64(f.Save.Last.Unix()) }},
	{node("unsaved_changes", "Changes since the last snapshot file."), func(f *shown) float64 { return float64(f.Save.Changes) }},
	{node("aof_size_bytes", "Size of the append-only file."), func(f *shown) float64 { return float64(f.AOF.Size) }},
}

var (
	roleDesc       = node("role", "1 for the node's current role.", "role")
	lagBytesDesc   = node("replica_lag_bytes", "Bytes of the stream that a replica of this node has not acknowledged.", "replica")
	lagSecondsDesc = node("replica_lag_seconds", "Age of the oldest change that a replica of this node has not acknowledged, with a resolution of 1 second.", "replica")
	durationDesc   = node("command_duration_seconds", "Command execution time, including commands from scripts and from replication.", "kind")
	diskErrorsDesc = node("disk_errors_total", "Failed disk writes, by subsystem.", "use")
	damagedDesc    = node("damaged_file_timestamp_seconds", "Time at which this process found a file damaged; 0 if there is none.", "file")
)

// Roles lists the roles that a node can have.
var Roles = []string{"master", "replica", "none"}

// WriteMetrics writes the metrics of a node.
func WriteMetrics(m admin.Metrics, s Source, x Measured) {
	f := &shown{Measured: x, Clients: s.Clients(), Memory: s.Memory(), Persistence: s.Persistence(), Replication: s.Replication()}
	for _, g := range gauges {
		m.Gauge(g.desc, g.value(f))
	}
	for _, role := range Roles {
		m.Flag(roleDesc, f.Role == role, role)
	}
	for replica, lag := range x.Lags {
		m.Gauge(lagBytesDesc, float64(lag.Bytes), replica)
		m.Gauge(lagSecondsDesc, lag.Age.Seconds(), replica)
	}
	for kind, times := range x.Times {
		calls, total, within := times.Seconds()
		m <- prometheus.MustNewConstHistogram(durationDesc, calls, total, within, kind)
	}
	for use, n := range x.DiskErrors {
		m.Counter(diskErrorsDesc, float64(n), use)
	}
	if len(x.Damaged) == 0 {
		m.Gauge(damagedDesc, 0, "")
	}
	for file, at := range x.Damaged {
		m.Gauge(damagedDesc, float64(at.Unix()), strings.ToValidUTF8(file, "?"))
	}
	x.Totals.write(m)
	f.Backup.write(m)
	f.Site.write(m)
	m.Counter(lostDesc, float64(f.Discarded.Writes))
	m.Counter(lostAnsweredDesc, float64(f.Discarded.Answered))
}

func flag(v bool) float64 {
	if v {
		return 1
	}
	return 0
}
