package backup

import (
	"sync"
	"time"
)

const (
	// Bytes per second at which a paced snapshot's file is written and read. The CPU time that this takes depends
	// on how well the data compresses.
	pacedWriteRate = 10 << 20
	pacedReadRate  = 40 << 20

	paceStep   = 50 * time.Millisecond // the length of a pause; shorter ones would spend CPU time on waking up
	maxPaced   = 15 * time.Minute      // how long a snapshot may be paced
	maxChanged = 512 << 10             // bytes of old values that writes may add to it between two pauses
	maxPending = 4 << 20               // bytes of old large values that it may keep in memory; Progress.Early does not count them
)

// pacer spreads the work of a scheduled snapshot over time. The segments protect the data meanwhile.
type pacer struct {
	mu     sync.Mutex    // an upload reads from several goroutines
	urgent func() bool   // is asked before each pause; nil once it has returned true, which ends the pacing
	due    time.Time     // when the bytes so far may be done
	paused time.Duration // in total
}

// pace pauses as long as the given bytes take at a rate, less the time since the last call.
func (p *pacer) pace(bytes int, rate time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.due) > paceStep { // a delay earns no burst
		p.due = time.Now()
	}
	for p.due = p.due.Add(time.Duration(bytes) * time.Second / rate); p.urgent != nil && time.Until(p.due) >= paceStep; {
		if p.urgent() {
			p.urgent = nil
			return
		}
		time.Sleep(paceStep)
		p.paused += paceStep
	}
}

// urgency returns a function that reports whether somebody waits for f, or whether a pause would cost more than time.
func (t *term) urgency(f *snapshotFile) func() bool {
	var changed int64
	return func() (urgent bool) {
		t.locked(func() {
			s, cfg, before := &t.snapshots, t.Config(), changed
			urgent = f.chain == nil || f.chain != t.chain || !f.chain.hasSnapshot() || s.offset < s.wanted || s.newKeys ||
				t.err() != nil || // a failed snapshot is reported, and SnapshotAfter refuses, until one is stored
				t.isLeaving() || time.Since(f.taken) > min(maxPaced, cfg.BackupSnapshotInterval/2)
			if s.cancel != nil { // the walk holds up other snapshots, old values, flushed data, and perhaps fsync
				changed = t.Snapshots.Progress().Early
				urgent = urgent || t.Snapshots.Queued() || t.Hashing || changed-before > maxChanged ||
					t.Store.PendingMemory() > maxPending || t.Store.HoldsFlushed() || cfg.NoFsyncOnRewrite
			}
		})
		return urgent
	}
}
