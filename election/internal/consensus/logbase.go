package consensus

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// position names an entry of the log.
type position struct{ index, term uint64 }

// logBase joins the log to a snapshot that a leader has sent.
//
// Raft keeps the old entries when it installs a snapshot, although they may never have been committed, and would send
// them to others as a leader. It also looks for a request's previous entry only in the log, unless that ends before
// the snapshot. It then refuses the request, and gets the snapshot again and again (hashicorp/raft issues 697 and
// 86). The rules:
//
//  1. The entries that the snapshot covers are deleted (adopt). Later ones stay, because a leader may have counted them.
//  2. A request that continues the snapshot is accepted. Raft then replaces later entries that conflict (bridge).
//  3. A request commits nothing beyond its own end, where such entries may still be (bridge).
//  4. A start applies rule 1 if the log does not lead up to the snapshot, as after a power failure (restore).
//
// A member's own snapshot is no base, because the log keeps its last entry, which exposeTwins compares.
type logBase struct {
	log  raft.LogStore
	last atomic.Pointer[position] // the snapshot's last entry, or nil
}

// position returns the last entry that the snapshot covers, or the zero value if there is no such snapshot.
func (b *logBase) position() position {
	if p := b.last.Load(); p != nil {
		return *p
	}
	return position{}
}

// adopt applies rule 1. The snapshot must be on disk.
func (b *logBase) adopt(snapshot position) error {
	b.last.Store(&snapshot)
	return b.log.DeleteRange(1, snapshot.index)
}

// bridge applies rules 2 and 3 to a request. Raft compares no previous entry if its index is 0.
func (b *logBase) bridge(req *raft.AppendEntriesRequest) {
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	if b.position() == (position{req.PrevLogEntry, req.PrevLogTerm}) {
		req.PrevLogEntry, req.PrevLogTerm = 0, 0
	}
}

// restore applies rule 4.
func (b *logBase) restore(snapshots raft.SnapshotStore) error {
	taken, err := snapshots.List()
	if err != nil || len(taken) == 0 {
		return err
	}
	var e raft.Log
	if b.log.GetLog(taken[0].Index, &e) == nil && e.Term == taken[0].Term {
		return nil
	}
	return b.adopt(position{taken[0].Index, taken[0].Term})
}
