package info

import (
	"fmt"
	"math"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/clients/tracking"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
)

// Counters holds totals since startup or CONFIG RESETSTAT. The node updates them under the engine lock.
type Counters struct {
	Connections int64 // connections accepted
	Rejected    int64 // connections refused at once
	Forks       int64 // background saves and rewrites, reported as total_forks because Redis forks for them
	Errors      int64 // error replies
	NetIn       int64 // bytes of requests
	NetOut      int64 // bytes of replies
	Evicted     int64 // clients closed because all clients together took too much memory
	QueryLimit  int64 // clients closed for exceeding client-query-buffer-limit
	Commands    int64
	Denied      [acl.DeniedCertificate + 1]int64 // requests refused by ACL rules, indexed by reason
}

// Stats holds the values of the INFO section Stats.
type Stats struct {
	Counters
	Turns                      latency.Turns // event loop iterations
	Rates                      Rates
	RecentReads                uint64 // read-only commands of the last seconds
	Timings                    protocol.Timings
	Store                      store.Stats
	Syncs                      repl.FeedStats
	Channels, Patterns, Shards int     // numbers of Pub/Sub channels, patterns and shard channels with subscribers
	ExpiredStale               float64 // estimated share of the keys with an expiry that have expired, but are not deleted yet
	ExpireCapReached           int64   // cron ticks at which expired keys were left from an earlier one
	ExpireTime                 time.Duration
	OverLimit, OverLimitNow    time.Duration // time spent above maxmemory: in total, and in the current episode
	Defrag, DefragNow          time.Duration // time spent on compaction: in total, and in the current pass
	OutputLimit                int64         // clients closed for exceeding client-output-buffer-limit
	EvictedScripts             int64
	MigrateSockets             int // connections kept for MIGRATE
	OwnKeys                    int // number of keys with an expiry that clients wrote directly to this writable replica
	Tracking                   tracking.Stats
}

// Rates holds per-second rates.
type Rates struct {
	Commands, Turns int64
	TurnUsec        int64   // average duration of an event loop iteration
	In, Out         float64 // kilobytes of requests and replies
}

// RatesSince returns the rates between an earlier sample, last, and s.
func (s *Stats) RatesSince(last *Stats, elapsed time.Duration) Rates {
	per := func(now, before int64) float64 { return max(0, float64(now-before)/elapsed.Seconds()) }
	r := Rates{ // round, so that one iteration in 1.001 s does not show as 0
		Commands: int64(math.Round(per(s.Commands, last.Commands))), Turns: int64(math.Round(per(s.Turns.Count, last.Turns.Count))),
		In: per(s.NetIn, last.NetIn) / 1024, Out: per(s.NetOut, last.NetOut) / 1024,
	}
	if n := s.Turns.Count - last.Turns.Count; n > 0 {
		r.TurnUsec = max(0, (s.Turns.Total-last.Turns.Total)/n/1000)
	}
	return r
}

func (s *Stats) print(b *text) {
	b.field("total_connections_received", s.Connections)
	b.field("total_commands_processed", s.Commands)
	b.field("instantaneous_ops_per_sec", s.Rates.Commands)
	b.field("total_net_input_bytes", s.NetIn)
	b.field("total_net_output_bytes", s.NetOut)
	b.zeros("total_net_repl_input_bytes", "total_net_repl_output_bytes")
	b.line("instantaneous_input_kbps:%.2f", s.Rates.In)
	b.line("instantaneous_output_kbps:%.2f", s.Rates.Out)
	for _, name := range []string{"input_repl", "output_repl"} {
		b.field("instantaneous_"+name+"_kbps", "0.00")
	}
	b.field("rejected_connections", s.Rejected)
	b.field("sync_full", s.Syncs.Full)
	b.field("sync_partial_ok", s.Syncs.PartialOK)
	b.field("sync_partial_err", s.Syncs.PartialErr)
	b.field("expired_subkeys", s.Store.ExpiredFields)
	b.field("expired_fields", s.Store.ExpiredFields) // Valkey's name
	b.field("expired_keys", s.Store.Expired)
	b.field("expired_stale_perc", fmt.Sprintf("%.2f", s.ExpiredStale*100))
	b.field("expired_time_cap_reached_count", s.ExpireCapReached)
	b.field("expire_cycle_cpu_milliseconds", s.ExpireTime.Milliseconds())
	b.field("evicted_keys", s.Store.Evicted)
	b.field("evicted_clients", s.Counters.Evicted)
	b.field("evicted_scripts", s.EvictedScripts)
	b.field("total_eviction_exceeded_time", s.OverLimit.Milliseconds())
	b.field("current_eviction_exceeded_time", s.OverLimitNow.Milliseconds())
	b.field("keyspace_hits", s.Store.Hits)
	b.field("keyspace_misses", s.Store.Misses)
	b.field("pubsub_channels", s.Channels)
	b.field("pubsub_patterns", s.Patterns)
	b.field("pubsubshard_channels", s.Shards)
	b.field("latest_fork_usec", 0)
	b.field("total_forks", s.Forks)
	b.field("migrate_cached_sockets", s.MigrateSockets)
	b.field("slave_expires_tracked_keys", s.OwnKeys)
	b.field("active_defrag_hits", s.Store.Compact.Moved)
	b.field("active_defrag_misses", s.Store.Compact.Kept)
	b.field("active_defrag_key_hits", s.Store.Compact.KeysMoved)
	b.field("active_defrag_key_misses", s.Store.Compact.KeysKept)
	b.field("total_active_defrag_time", s.Defrag.Milliseconds())
	b.field("current_active_defrag_time", s.DefragNow.Milliseconds())
	b.field("tracking_total_keys", s.Tracking.Keys)
	b.field("tracking_total_items", s.Tracking.Items)
	b.field("tracking_total_prefixes", s.Tracking.Prefixes)
	b.zeros("unexpected_error_replies")
	b.field("total_error_replies", s.Counters.Errors)
	b.zeros("dump_payload_sanitizations", "total_reads_processed", "total_writes_processed",
		"io_threaded_reads_processed", "io_threaded_writes_processed")
	b.field("client_query_buffer_limit_disconnections", s.QueryLimit)
	b.field("client_output_buffer_limit_disconnections", s.OutputLimit)
	b.zeros("reply_buffer_shrinks", "reply_buffer_expands")
	b.field("eventloop_cycles", s.Turns.Count)
	b.field("eventloop_duration_sum", s.Turns.Total/1000)
	b.field("eventloop_duration_cmd_sum", s.Turns.Commands/1000)
	b.field("instantaneous_eventloop_cycles_per_sec", s.Rates.Turns)
	b.field("instantaneous_eventloop_duration_usec", s.Rates.TurnUsec)
	b.field("acl_access_denied_auth", s.Denied[acl.DeniedAuth])
	b.field("acl_access_denied_cmd", s.Denied[acl.DeniedCommand])
	b.field("acl_access_denied_key", s.Denied[acl.DeniedKey])
	b.field("acl_access_denied_channel", s.Denied[acl.DeniedChannel])
	b.field("acl_access_denied_tls_cert", s.Denied[acl.DeniedCertificate])
	b.field("holdfast_recent_reads", s.RecentReads)
	b.WriteString(s.Timings.InfoLines())
}

func (s *Stats) printDebug(b *text) {
	b.field("eventloop_duration_aof_sum", 0)
	b.field("eventloop_duration_cron_sum", s.Turns.Cron/1000)
	b.field("eventloop_duration_max", s.Turns.Longest/1000)
	b.field("eventloop_cmd_per_cycle_max", s.Turns.MostCommands)
}

// Command holds the statistics of one command.
type Command struct {
	Name                    string
	Calls, Rejected, Failed int64
	Nanos                   int64 // total duration of all calls
}

func printCommands(b *text, all []Command) {
	for _, c := range all {
		usec := c.Nanos / 1000
		b.line("cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
			c.Name, c.Calls, usec, float64(usec)/float64(max(c.Calls, 1)), c.Rejected, c.Failed)
	}
}

// Error counts the error replies with one code.
type Error struct {
	Code  string
	Count int64
}

func printErrors(b *text, all []Error) {
	for _, e := range all {
		b.line("errorstat_%s:count=%d", e.Code, e.Count)
	}
}

func printLines(b *text, lines []string) {
	for _, line := range lines {
		b.line("%s", line)
	}
}

// Database holds the statistics of one database that is not empty.
type Database struct {
	Index, Keys, Expires int
	AvgTTL               int64
	ExpiringHashes       int // hashes that have a field with an expiry
}

func printKeyspace(b *text, all []Database) {
	for _, db := range all {
		b.line("db%d:keys=%d,expires=%d,avg_ttl=%d,subexpiry=%d", db.Index, db.Keys, db.Expires, db.AvgTTL, db.ExpiringHashes)
	}
}
