package info

import (
	"time"

	"holdfast/backend/netio/admin"
)

// The states of the continuous backup.
const (
	BackupStandby  = "standby"  // the node is not a master
	BackupStarting = "starting" // the store has no snapshot yet on which this master's stream builds
	BackupOK       = "ok"
	BackupFailing  = "failing"
)

// Backup holds the statistics of the continuous backup. The counters cover this process.
type Backup struct {
	URL                        string // empty if the node makes no backup
	Recipients                 string // empty if it is not encrypted
	EncryptedGroup             string // for a master without Recipients, a group that has encrypted objects at URL
	State                      string
	Oldest                     time.Time // of the oldest write that the store has not accepted; zero if there is none
	FlushPending               bool      // a FLUSHALL or FLUSHDB may be among those writes
	Interval, SnapshotInterval time.Duration
	BranchState                string // as in archive.Branch
	BranchNotice               error

	LastUpload, LastSnapshot, LastGap time.Time
	Gaps, Failures, Bytes             int64
	Err, PruneErr, CheckErr           error
}

func (p *Backup) age() time.Duration {
	if p.Oldest.IsZero() {
		return 0
	}
	return time.Since(p.Oldest)
}

func (p *Backup) print(b *text) {
	if p.URL == "" {
		return
	}
	b.field("holdfast_backup_url", p.URL)
	b.field("holdfast_backup_recipients", p.Recipients)
	b.field("holdfast_backup_encrypted_group", oneLine(p.EncryptedGroup))
	b.field("holdfast_backup_state", p.State)
	b.field("holdfast_backup_age_seconds", secondsUp(p.age()))
	b.flag("holdfast_backup_flush_pending", p.FlushPending)
	b.field("holdfast_backup_interval_seconds", secondsUp(p.Interval))
	b.field("holdfast_backup_snapshot_interval_seconds", secondsUp(p.SnapshotInterval))
	b.field("holdfast_backup_last_upload_time", unixOrZero(p.LastUpload))
	b.field("holdfast_backup_last_snapshot_time", unixOrZero(p.LastSnapshot))
	b.field("holdfast_backup_gaps", p.Gaps)
	b.field("holdfast_backup_last_gap_time", unixOrZero(p.LastGap))
	b.field("holdfast_backup_failures", p.Failures)
	b.field("holdfast_backup_bytes", p.Bytes)
	b.field("holdfast_backup_check_error", errorLine(p.CheckErr))
	b.field("holdfast_backup_branch_state", p.BranchState)
	b.field("holdfast_backup_branch_notice", errorLine(p.BranchNotice))
	b.field("holdfast_backup_prune_error", errorLine(p.PruneErr))
	b.field("holdfast_backup_error", errorLine(p.Err))
}

var (
	backupEnabled          = node("backup_enabled", "1 if backup-url is set.")
	backupAge              = node("backup_age_seconds", "Age of the oldest write that the backup's store has not accepted; 0 on a replica.")
	backupFailing          = node("backup_failing", "1 while this master cannot upload to the backup's store, or this node's check of the store fails.")
	backupDisputed         = node("backup_disputed", "1 while this master's branch of the backup is contested, copied or dismissed.")
	backupInterval         = node("backup_interval_seconds", "Value of backup-interval.")
	backupSnapshotInterval = node("backup_snapshot_interval_seconds", "Value of backup-snapshot-interval.")
	backupSnapshot         = node("backup_last_snapshot_timestamp_seconds", "Time of the backup's newest snapshot; 0 on a replica, or if there is none.")
	backupGaps             = node("backup_gaps_total", "Times that the backup could not continue, and began again with a snapshot.")
	backupFailures         = node("backup_failures_total", "Failed uploads, listings, deletions and snapshots of the backup.")
	backupBytes            = node("backup_uploaded_bytes_total", "Bytes that the backup's store has accepted from this node.")
)

func (p *Backup) write(m admin.Metrics) {
	m.Flag(backupEnabled, p.URL != "")
	if p.URL == "" {
		return
	}
	m.Gauge(backupAge, p.age().Seconds())
	m.Flag(backupFailing, p.State == BackupFailing || p.CheckErr != nil)
	m.Flag(backupDisputed, p.BranchState != "")
	m.Gauge(backupInterval, p.Interval.Seconds())
	m.Gauge(backupSnapshotInterval, p.SnapshotInterval.Seconds())
	m.Gauge(backupSnapshot, float64(unixOrZero(p.LastSnapshot)))
	m.Counter(backupGaps, float64(p.Gaps))
	m.Counter(backupFailures, float64(p.Failures))
	m.Counter(backupBytes, float64(p.Bytes))
}

// secondsUp rounds up, so that an age of 0 means that the store has everything.
func secondsUp(d time.Duration) int64 { return int64((d + time.Second - 1) / time.Second) }

func unixOrZero(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.Unix()
}

func errorLine(err error) string {
	if err == nil {
		return ""
	}
	return oneLine(err.Error())
}
