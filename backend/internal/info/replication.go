package info

import (
	"fmt"
	"net"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Replication holds the values of the INFO section Replication.
type Replication struct {
	Priority int // replica-priority, or 0 while the node must not be promoted: Redis Sentinel reads it
	Config   *conf.NodeConfig
	Role     string // master, replica or none
	Serving  bool
	Master   string // host:port that a replica follows
	Link     repl.LinkStatus

	Replicas     []repl.ReplicaInfo
	GoodReplicas int // number of replicas that count toward min-replicas-to-write; -1 if that setting is off

	Failover string // state of a FAILOVER
	History  *repl.History
	Offset   uint64
	Backlog  Backlog

	WriteEnd, FlushEnd, Uploaded uint64 // see repl.Stamps; a restore compares its source with them

	Whereabouts protocol.Whereabouts

	Group, Lineage                 string
	PromisedEpoch                  uint64
	FeatureLevel, UsableLevel      int    // what replicas must know, and what clients can use
	WaitsFor                       string // why the node has not joined its group; "" if nothing blocks it
	HoldersVersion, HoldersPending uint64
	Holder                         bool // this replica's acknowledgements count toward write-acks
	WriteAcks                      int
	LeaseLeft                      int64 // ms left of the master's lease; -1 if it needs none
	ReadLease                      ReadLease

	Copies         Copies
	Site           Site
	Discarded      Discarded
	Waits          ackgate.Waits
	WaitingClients int64 // number of clients whose replies are waiting for replica acknowledgements

	Refusal    string // why a master refuses writes; "" if it accepts them
	DiskError  string // why the node cannot write to its disk; "" if it can
	Conditions string // the node's health problems and notices, already formatted as INFO lines
}

// Backlog is the part of the replication stream that replicas can continue from.
type Backlog struct {
	Active     bool
	Size       uint64
	First, End uint64 // replication offsets at which the backlog starts and ends
}

// Copies is what the node knows from comparisons of the group's data; see copies.Status.
type Copies struct {
	LastEqual                 int64 // Unix time; 0: never
	Differ, Overdue, Withheld bool
}

// Discarded counts the writes that this node discarded because its new master did not have them.
type Discarded struct {
	Writes   int64
	Answered int64  // discarded writes whose replies had already been sent
	File     string // most recent file in which discarded writes were saved
}

// print prints every field of Redis's section, for either role.
func (r *Replication) print(b *text) {
	if r.Role == "master" {
		b.field("role", "master")
	} else {
		b.field("role", "slave")
		r.printLink(b)
	}
	r.printReplicas(b)
	h, log := r.History, &r.Backlog
	b.field("master_failover_state", r.Failover)
	b.field("master_replid", h.ID)
	b.field("master_replid2", h.SecondID())
	b.field("master_repl_offset", r.Offset)
	b.field("second_repl_offset", h.SecondOffset())
	var first, length uint64
	if log.Active {
		first, length = log.First+1, log.End-log.First // Redis counts bytes from 1
	}
	b.flag("repl_backlog_active", log.Active)
	b.field("repl_backlog_size", log.Size)
	b.field("repl_backlog_first_byte_offset", first)
	b.field("repl_backlog_histlen", length)
	b.field("holdfast_role", r.Role)
	b.flag("holdfast_serving", r.Serving)
	b.field("holdfast_group", r.Group)
	b.WriteString(r.Whereabouts.InfoLine())
	b.field("holdfast_feature_level", r.FeatureLevel)
	b.field("holdfast_feature_level_usable", r.UsableLevel)
	b.field("holdfast_promised_epoch", r.PromisedEpoch)
	if r.WaitsFor != "" {
		b.field("holdfast_waits_for", oneLine(r.WaitsFor))
	}
	b.field("holdfast_data_epoch", h.DataEpoch())
	b.field("holdfast_lineage", r.Lineage)
	b.field("holdfast_former_replids", repl.FormatAncestors(h.Ancestors()))
	b.field("holdfast_last_write_offset", r.WriteEnd)
	b.field("holdfast_last_flush_offset", r.FlushEnd)
	b.field("holdfast_uploaded_offset", r.Uploaded)
	b.field("holdfast_holders_version", r.HoldersVersion)
	b.field("holdfast_holders_pending", r.HoldersPending)
	b.flag("holdfast_holder", r.Holder)
	b.field("holdfast_write_acks", r.WriteAcks)
	b.field("holdfast_lease_left_ms", r.LeaseLeft)
	b.flag("holdfast_read_lease", r.ReadLease.IsOut)
	b.field("holdfast_read_lease_grants", r.ReadLease.Grants)
	b.field("holdfast_read_lease_recalls", r.ReadLease.Recalls)
	b.field("lost_writes_total", r.Discarded.Writes)
	b.field("lost_acked_writes_total", r.Discarded.Answered)
	b.field("lost_file", r.Discarded.File)
	b.field("holdfast_acks_waiting_clients", r.WaitingClients)
	b.field("holdfast_acks_waits", r.Waits.Count)
	b.field("holdfast_acks_wait_usec", r.Waits.Usec)
	b.field("holdfast_acks_wait_percentiles_usec", r.Waits.Percentiles)
	b.field("holdfast_acks_timeouts", r.Waits.Timeouts)
	b.field("holdfast_copies_last_equal_time", r.Copies.LastEqual)
	b.flag("holdfast_copies_differ", r.Copies.Differ)
	b.flag("holdfast_comparison_overdue", r.Copies.Overdue)
	b.flag("holdfast_withheld", r.Copies.Withheld)
	r.Site.print(b)
	r.printObstacles(b)
	b.WriteString(r.Conditions)
}

// printObstacles prints what keeps the node from serving writes, now or after a failover.
func (r *Replication) printObstacles(b *text) {
	if r.Refusal != "" {
		b.field("holdfast_refuses_writes", oneLine(r.Refusal))
	}
	if r.DiskError != "" {
		b.field("holdfast_disk_fault", oneLine(r.DiskError))
	}
	if r.GoodReplicas >= 0 && r.Config.MinReplicasToWrite > 0 {
		b.field("holdfast_min_replicas", r.Config.MinReplicasToWrite)
	}
}

// printLink prints a replica's fields about its connection to the master. As in Redis, the progress
// fields appear only during a full resync, and master_link_down_since_seconds only while the
// connection is down.
func (r *Replication) printLink(b *text) {
	link := &r.Link
	host, port, _ := net.SplitHostPort(r.Master)
	status, lastIO := "down", -1
	if link.State == repl.LinkConnected {
		status = "up"
	}
	if !link.LastIO.IsZero() {
		lastIO = int(time.Since(link.LastIO).Seconds())
	}
	b.field("master_host", host)
	b.field("master_port", port)
	b.field("master_link_status", status)
	b.field("master_last_io_seconds_ago", lastIO)
	b.flag("master_sync_in_progress", link.State == repl.LinkSync)
	b.field("slave_read_repl_offset", r.Offset)
	b.field("slave_repl_offset", r.Offset)
	if link.State == repl.LinkSync {
		b.field("master_sync_total_bytes", max(link.SyncTotal, 0))
		b.field("master_sync_read_bytes", link.SyncRead)
		b.field("master_sync_left_bytes", max(link.SyncTotal-link.SyncRead, -1))
		b.field("master_sync_perc", shareRead(link.SyncRead, link.SyncTotal))
		b.field("master_sync_last_io_seconds_ago", int(time.Since(link.SyncIO).Seconds()))
	}
	if status == "down" && !link.DownSince.IsZero() {
		b.field("master_link_down_since_seconds", int(time.Since(link.DownSince).Seconds()))
	}
	b.field("slave_priority", r.Priority)
	b.flag("slave_read_only", r.Config.ReplicaReadOnly)
	b.flag("replica_announced", r.Config.ReplicaAnnounced)
}

func (r *Replication) printReplicas(b *text) {
	b.field("connected_slaves", len(r.Replicas))
	if r.GoodReplicas >= 0 {
		b.field("min_slaves_good_slaves", r.GoodReplicas)
	}
	for i, s := range r.Replicas {
		if s.State == repl.FeedSent {
			continue // a backup client, not a replica
		}
		if s.State == repl.FeedSnapshot {
			s.State = repl.FeedWait // report the state that Redis shows while it streams a snapshot to a replica
		}
		fmt.Fprintf(b, "slave%d:ip=%s,port=%d,state=%s,offset=%d,lag=%d\r\n", i, s.IP, s.Port, s.State, s.Offset, int(s.Lag.Seconds()))
	}
}

// ReadLease describes the read leases that the node has given to proxies. A renewal does not count as a grant.
type ReadLease struct {
	IsOut           bool
	Grants, Recalls int64
}
