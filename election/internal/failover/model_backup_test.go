package failover

import (
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

const (
	uploadsUnconfirmed fault = "a master uploads what its holders have not confirmed"
	releasesUnstored   fault = "a master lets the nodes release what the store has not accepted yet"
)

// modelUploader is a master's side of the backup.
type modelUploader struct {
	sending []record // the history up to the end of the segment that is under way
	certain bool     // writes needed an acknowledgement when that segment was cut
	epoch   uint64   // of the master that cut it
	stored  int      // the offset that its writes announce as uploaded
}

// modelBackup is what the store has accepted.
type modelBackup struct {
	histories map[uint64][]record // by the epoch of their master
	lasting   []record            // the longest of them that no failover may undo
}

// upload completes a segment and begins the next, every few milliseconds. A master does so after it was replaced, too.
func (n *modelNode) upload() {
	if !n.alive || n.frozen || n.w.now.UnixMilli()%16 != 0 {
		return
	}
	u := &n.uploader
	if u.sending != nil {
		n.w.accept(*u)
		if u.epoch == n.acted {
			u.stored = len(u.sending)
		}
		u.sending = nil
	}
	if n.role != protocol.RoleMaster || n.inForce.version == 0 {
		return
	}
	limit := min(n.released, len(n.history))
	u.epoch, u.certain = n.acted, n.inForce.n > 0 && (n.pending == nil || n.pending.n > 0)
	if !u.certain || n.w.fault == uploadsUnconfirmed {
		limit = len(n.history)
	}
	if u.sending = slices.Clip(n.history[:limit]); n.w.fault == releasesUnstored {
		u.stored = limit
	}
}

// accept stores a segment. Masters that upload side by side must not disagree.
func (w *world) accept(u modelUploader) {
	b := &w.backup
	if b.histories == nil {
		b.histories = map[uint64][]record{}
	}
	if len(u.sending) > len(b.histories[u.epoch]) {
		b.histories[u.epoch] = u.sending
	}
	if !u.certain || u.epoch < w.lossy {
		return
	}
	if !shareHistory(b.lasting, u.sending, min(len(b.lasting), len(u.sending))) {
		w.fail("the master of epoch %d uploaded another history than the backup has", u.epoch)
	}
	if len(u.sending) > len(b.lasting) {
		b.lasting = u.sending
	}
}

// shareHistory reports whether two histories agree up to an offset. Each record is unique, so the last one tells.
func shareHistory(a, b []record, offset int) bool {
	return offset == 0 || len(a) >= offset && len(b) >= offset && a[offset-1] == b[offset-1]
}

// checkBackup checks that a new master has everything that the backup has, and that it has retained its
// history from where the backup ends.
func (w *world) checkBackup(m *modelNode) {
	if !shareHistory(w.backup.lasting, m.history, len(w.backup.lasting)) {
		w.fail("the master of epoch %d lacks a write that the backup has", w.opened)
	}
	retained := 0
	for _, r := range m.history {
		retained = max(retained, r.uploaded)
	}
	for _, h := range w.backup.histories {
		if shareHistory(h, m.history, retained) {
			return
		}
	}
	if retained > 0 {
		w.fail("the master of epoch %d has released its history up to %d, which the backup lacks", w.opened, retained)
	}
}

func TestModelCatchesBrokenBackups(t *testing.T) {
	testkit.Long(t)
	for _, f := range []fault{uploadsUnconfirmed, releasesUnstored} {
		caught := false
		for seed := uint64(1); seed < 300 && !caught; seed += 3 { // these seeds have write-acks 1
			caught = breaking(t, f, seed) != ""
		}
		if !caught {
			t.Errorf("no history shows the fault: %s", f)
		}
	}
}
