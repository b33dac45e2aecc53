package info

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/clients/tracking"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/internal/store"
	"holdfast/conf"
)

// source is a node with a different number in every figure.
type source struct{ master bool }

func (s source) cfg() *conf.NodeConfig {
	return &conf.NodeConfig{ReplicaPriority: 100, ReplicaReadOnly: true}
}

func (s source) Server() Server {
	return Server{Config: s.cfg(), RunID: "run", Started: time.Now(), Hz: 10, ControlPort: 16379}
}
func (s source) Clients() Clients {
	return Clients{Connected: 1, Blocked: 2, Max: 3, Tracking: 4, BlockingKeys: 5, BlockingKeysOnNoKey: 6}
}
func (s source) Memory() Memory { return Memory{Used: 3 << 20, Peak: 6 << 20, Dataset: 1 << 20} }
func (s source) Persistence() Persistence {
	return Persistence{Save: Save{Changes: 1, Count: 2, Last: time.Unix(1700000000, 0), Loaded: 3, Expired: 4}, AOF: AOF{Enabled: true, Size: 5, BaseSize: 6, Lag: 7}}
}
func (s source) Stats() Stats {
	return Stats{Counters: Counters{Commands: 7, Errors: 8, NetIn: 9}, Turns: latency.Turns{Count: 3, Total: 4000, Longest: 5000, MostCommands: 6},
		Store: store.Stats{Hits: 1, Misses: 2}, Channels: 3, Tracking: tracking.Stats{Keys: 4, Items: 5, Prefixes: 6}}
}
func (s source) Commands() []Command {
	return []Command{{Name: "get", Calls: 2, Nanos: 3000, Rejected: 1}}
}
func (s source) Errors() []Error      { return []Error{{"ERR", 3}} }
func (s source) Latencies() []string  { return []string{"latency_percentiles_usec_get:p50=1.000"} }
func (s source) Keyspace() []Database { return []Database{{Index: 1, Keys: 2, Expires: 3, AvgTTL: 4}} }

func (s source) Replication() Replication {
	r := Replication{Priority: 100,
		Config: s.cfg(), Role: "replica", Master: "m:6379", Link: repl.LinkStatus{State: repl.LinkConnected}, GoodReplicas: -1,
		Replicas: []repl.ReplicaInfo{{IP: "a", Port: 1, State: repl.FeedOnline, Offset: 30}, {IP: "b", State: repl.FeedSent}, {IP: "c", Port: 3, State: repl.FeedSnapshot}},
		Failover: "no-failover", History: repl.NewHistory("id", 2, 0), Offset: 40, Backlog: Backlog{Active: true, Size: 100, First: 10, End: 40},
		Group: "g", PromisedEpoch: 3, HoldersVersion: 4, HoldersPending: 5, WriteAcks: 1, LeaseLeft: -1,
		Discarded: Discarded{Writes: 6, Answered: 7, File: "lost-2.aof"}, Waits: ackgate.Waits{Count: 8, Usec: 9, Percentiles: "p50=1", Timeouts: 10}, WaitingClients: 11,
	}
	if s.master {
		r.Role, r.Master, r.Serving, r.GoodReplicas = "master", "", true, 1
	}
	return r
}

// Tools read the sections of INFO, their fields and the order of these.
func TestReplicationSection(t *testing.T) {
	const common = "master_failover_state:no-failover|master_replid:id|master_replid2:0000000000000000000000000000000000000000|master_repl_offset:40|" +
		"second_repl_offset:-1|repl_backlog_active:1|repl_backlog_size:100|repl_backlog_first_byte_offset:11|repl_backlog_histlen:30|"
	const own = "holdfast_group:g|holdfast_feature_level:0|holdfast_feature_level_usable:0|holdfast_promised_epoch:3|holdfast_data_epoch:2|" +
		"holdfast_lineage:|holdfast_former_replids:|holdfast_last_write_offset:0|holdfast_last_flush_offset:0|holdfast_uploaded_offset:0|holdfast_holders_version:4|holdfast_holders_pending:5|holdfast_holder:0|" +
		"holdfast_write_acks:1|holdfast_lease_left_ms:-1|holdfast_read_lease:0|holdfast_read_lease_grants:0|holdfast_read_lease_recalls:0|" +
		"lost_writes_total:6|lost_acked_writes_total:7|lost_file:lost-2.aof|" +
		"holdfast_acks_waiting_clients:11|holdfast_acks_waits:8|holdfast_acks_wait_usec:9|holdfast_acks_wait_percentiles_usec:p50=1|holdfast_acks_timeouts:10|" +
		"holdfast_copies_last_equal_time:0|holdfast_copies_differ:0|holdfast_comparison_overdue:0|holdfast_withheld:0|holdfast_site_state:primary|"
	const replicas = "slave0:ip=a,port=1,state=online,offset=30,lag=0|slave2:ip=c,port=3,state=wait_bgsave,offset=0,lag=0|"
	for master, want := range map[bool]string{
		true: "# Replication|role:master|connected_slaves:3|min_slaves_good_slaves:1|" + replicas + common + "holdfast_role:master|holdfast_serving:1|" + own,
		false: "# Replication|role:slave|master_host:m|master_port:6379|master_link_status:up|master_last_io_seconds_ago:-1|master_sync_in_progress:0|" +
			"slave_read_repl_offset:40|slave_repl_offset:40|slave_priority:100|slave_read_only:1|replica_announced:0|connected_slaves:3|" +
			replicas + common + "holdfast_role:replica|holdfast_serving:0|" + own,
	} {
		if got := strings.ReplaceAll(Text([][]byte{[]byte("replication")}, source{master}), "\r\n", "|"); got != want {
			t.Errorf("master %v:\n%s, want\n%s", master, got, want)
		}
	}
}

func TestWhichSectionsArePrinted(t *testing.T) {
	const byDefault = "Server Clients Memory Persistence Stats Replication CPU Modules Errorstats Cluster Keyspace"
	const all = "Server Clients Memory Persistence Stats Replication CPU Modules Commandstats Errorstats Latencystats Cluster Keyspace"
	for names, want := range map[string]string{
		"": byDefault, "default": byDefault, "all": all, "everything": all, "DEBUG": "Debug", "keyspace commandstats": "Commandstats Keyspace", "nonsense": "",
	} {
		var words [][]byte
		for _, w := range strings.Fields(names) {
			words = append(words, []byte(w))
		}
		var got []string
		for line := range strings.SplitSeq(Text(words, source{}), "\r\n") {
			if name, ok := strings.CutPrefix(line, "# "); ok {
				got = append(got, name)
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("INFO %s prints %v, want %s", names, got, want)
		}
		if WantsLatencies(words) != strings.Contains(want, LatencyStats) {
			t.Errorf("INFO %s: latencies are taken for nothing, or missing", names)
		}
	}
}

func TestRatesSince(t *testing.T) {
	last := Stats{Counters: Counters{Commands: 100, NetIn: 0}, Turns: latency.Turns{Count: 10, Total: 1000}}
	now := Stats{Counters: Counters{Commands: 300, NetIn: 4096}, Turns: latency.Turns{Count: 30, Total: 201000}}
	if got, want := now.RatesSince(&last, 2*time.Second), (Rates{Commands: 100, Turns: 10, TurnUsec: 10, In: 2}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
	if got := now.RatesSince(&last, 20*time.Second+time.Millisecond); got.Turns != 1 || got.Commands != 10 {
		t.Errorf("a little less than 1 turn and 10 commands a second: %+v", got)
	}
	if got := last.RatesSince(&now, time.Second); got != (Rates{}) {
		t.Errorf("after CONFIG RESETSTAT: %+v", got)
	}
}

func TestHuman(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0B", 1023: "1023B", 1024: "1.00K", 3 << 20: "3.00M", 5 << 39: "2.50T"} {
		if got := Human(bytes); got != want {
			t.Errorf("%d bytes are %s, want %s", bytes, got, want)
		}
	}
}
