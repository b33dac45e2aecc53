package info

import (
	"strconv"
	"time"

	"holdfast/backend/internal/format/snapshot"
)

// Persistence holds the values of the INFO section Persistence.
type Persistence struct {
	Loading   bool // the node is loading its files at startup
	Resyncing bool // the node is loading a full resync while it still serves its old data
	Load      Load
	Snapshot  snapshot.Progress // progress of the running snapshot, whatever its purpose
	ToReplica bool              // a replica gets, or waits for, a snapshot
	Save      Save
	AOF       AOF
	Backup    Backup
}

// Load is the progress of loading a file or a full resync.
type Load struct {
	Began       time.Time
	Total, Read int64 // bytes to load and bytes loaded so far; Total is 0 if unknown
}

// Save holds the statistics of the snapshot file.
type Save struct {
	Changes int64 // number of changes since the last successful save
	Busy    bool
	Failed  bool // the last save failed
	Count   int64
	Last    time.Time // end of the last successful save
	Began   time.Time // start of the last save
	Took    time.Duration
	Loaded  int // number of keys loaded from the snapshot file at startup
	Expired int // number of keys in the snapshot file that had already expired at startup
}

// AOF holds the statistics of the append-only file.
type AOF struct {
	Enabled, Failed bool
	Lag             int64 // bytes of the replication stream not yet written to the append-only file
	Size, BaseSize  int64
	SyncPending     bool
	Rewrite         Rewrite
}

// Rewrite holds the statistics of rewrites of the append-only file.
type Rewrite struct {
	Busy      bool
	Scheduled bool
	Failed    bool // the last rewrite failed
	Failures  int  // consecutive failures
	Count     int64
	Began     time.Time
	Took      time.Duration
}

func (p *Persistence) print(b *text) {
	b.flag("loading", p.Loading)
	b.flag("async_loading", p.Resyncing)
	s := &p.Snapshot
	b.field("current_cow_peak", s.Early)
	b.field("current_cow_size", s.Early)
	b.zeros("current_cow_size_age")
	b.field("current_fork_perc", strconv.FormatFloat(100*float64(s.Done)/float64(max(s.Keys, 1)), 'f', 2, 64))
	b.field("current_save_keys_processed", s.Done)
	b.field("current_save_keys_total", s.Keys)
	p.Save.print(b, p.ToReplica, s.LastOther)
	p.AOF.print(b, s.LastBase)
	if p.Loading || p.Resyncing {
		p.Load.print(b)
	}
	p.Backup.print(b)
}

func (s *Save) print(b *text, toReplica bool, early int64) {
	took, current := -1, -1
	if s.Took > 0 {
		took = int(s.Took.Seconds())
	}
	if s.Busy {
		current = int(time.Since(s.Began).Seconds())
	}
	b.field("rdb_changes_since_last_save", s.Changes)
	b.flag("rdb_bgsave_in_progress", s.Busy || toReplica)
	b.field("rdb_last_save_time", s.Last.Unix())
	b.status("rdb_last_bgsave_status", s.Failed)
	b.field("rdb_last_bgsave_time_sec", took)
	b.field("rdb_current_bgsave_time_sec", current)
	b.field("rdb_saves", s.Count)
	b.field("rdb_last_cow_size", early)
	b.field("rdb_last_load_keys_expired", s.Expired)
	b.field("rdb_last_load_keys_loaded", s.Loaded)
}

func (a *AOF) print(b *text, early int64) {
	r := &a.Rewrite
	took, current := -1, -1
	if r.Count > 0 {
		took = int(r.Took.Seconds())
	}
	if r.Busy {
		current = int(time.Since(r.Began).Seconds())
	}
	b.flag("aof_enabled", a.Enabled)
	b.flag("aof_rewrite_in_progress", r.Busy)
	b.flag("aof_rewrite_scheduled", r.Scheduled)
	b.field("aof_last_rewrite_time_sec", took)
	b.field("aof_current_rewrite_time_sec", current)
	b.status("aof_last_bgrewrite_status", r.Failed)
	b.field("aof_rewrites", r.Count)
	b.field("aof_rewrites_consecutive_failures", r.Failures)
	b.status("aof_last_write_status", a.Failed)
	b.field("aof_last_cow_size", early)
	b.zeros("module_fork_in_progress", "module_fork_last_cow_size")
	if !a.Enabled {
		return
	}
	b.field("aof_current_size", a.Size)
	b.field("aof_base_size", a.BaseSize)
	b.flag("aof_pending_rewrite", r.Scheduled)
	b.field("aof_buffer_length", a.Lag)
	b.flag("aof_pending_bio_fsync", a.SyncPending)
	b.field("aof_delayed_fsync", 0)
}

func (l *Load) print(b *text) {
	eta := 1
	if l.Read > 0 && l.Total > 0 {
		eta = int(time.Since(l.Began).Seconds() * float64(l.Total-l.Read) / float64(l.Read))
	}
	b.field("loading_start_time", l.Began.Unix())
	b.field("loading_total_bytes", l.Total)
	b.field("loading_rdb_used_mem", 0)
	b.field("loading_loaded_bytes", l.Read)
	b.field("loading_loaded_perc", shareRead(l.Read, l.Total))
	b.field("loading_eta_seconds", eta)
}

// shareRead returns the percentage of a total that has been read, or 0 if the total is not known.
func shareRead(read, total int64) string {
	if total <= 0 {
		return "0.00"
	}
	return strconv.FormatFloat(100*float64(read)/float64(total), 'f', 2, 64)
}
