package backup

import (
	"time"

	"holdfast/backend/internal/archive"
)

// checkIntervals is the least time between two requests of checkSnapshot, as a multiple of backup-interval.
const checkIntervals = 6

const tooSlow = "the store did not accept writes before the backlog had to release them; use a faster store, or raise repl-backlog-max-size and the node's memory"

// chain is a snapshot and the segments that follow it without a gap.
type chain struct {
	end        uint64 // the store has accepted the segments up to this offset
	sending    uint64 // the end of the last segment that was compressed, for which the backlog is not needed any more
	goal       uint64 // the segments must reach this offset even without a write
	hasSegment bool   // the store has accepted a segment of this term, which tells the history; it may be empty

	snapshot string    // the name of its newest stored snapshot, or empty
	checked  time.Time // when checkSnapshot last looked for it
}

// reaches reports whether this term's segments have reached an offset.
func (c *chain) reaches(offset uint64) bool { return c.hasSegment && c.end >= offset }

func (c *chain) hasSnapshot() bool { return c.snapshot != "" }

// attach asks the store where the backup of this stream ends.
func (t *term) attach() error {
	catalog, err := t.list()
	if err != nil {
		return err
	}
	var offset uint64
	t.locked(func() {
		if offset = t.limit; !t.ended {
			offset = t.Stream.Published()
		}
	})
	found, ok := catalog.Continuation(t.history, offset)
	empty := len(catalog.Ranges()) == 0
	t.locked(func() { t.continueAt(found, ok, empty) })
	return nil
}

// continueAt continues the backup, or decides that it needs a snapshot (rule 4).
func (t *term) continueAt(c archive.Continuation, found, empty bool) {
	t.attached = true
	switch stamps := t.Stream.Stamps(); {
	case t.streamReplaced():
	case !found && empty:
		t.dropChain()
	case !found:
		t.countGap("the store has no snapshot on which this master's data builds")
	case c.End < stamps.Earliest():
		t.countGap("the data was replaced, or changed by a master that made no backup")
	case !t.Stream.Reaches(c.End):
		t.countGap("the backlog of this node begins after the end of the backup")
	default:
		t.chain, t.unprotected = &chain{end: c.End, goal: t.confirmed(), snapshot: c.Object, checked: time.Now()}, time.Time{}
		t.snapshots.inherit(c.Snapshot)
		t.retain(c.End)
		t.Log.Info("Continuing the backup", "url", t.stats.URL, "offset", c.End)
	}
}

// checkChain counts a gap if the backlog has lost what the chain needs next.
func (t *term) checkChain() {
	switch c := t.chain; {
	case c == nil:
	case t.streamReplaced():
		t.chain = nil
	case t.Stream.Reaches(max(c.end, c.sending)):
	case c.hasSnapshot():
		t.countGap(tooSlow)
	default:
		t.dropChain()
	}
}

// checkSnapshot counts a gap if the store has lost the chain's snapshot, as when someone has emptied the bucket.
// It is called only after an upload, so an idle group makes no request.
func (t *term) checkSnapshot(c *chain) {
	var name string
	t.locked(func() {
		if time.Since(c.checked) >= checkIntervals*t.Config().BackupInterval {
			name, c.checked = c.snapshot, time.Now()
		}
	})
	if name == "" || !t.lacks(name) {
		return
	}
	t.locked(func() {
		if c == t.chain && c.snapshot == name {
			t.countGap("the snapshot " + name + " has disappeared from the store; only the master may delete objects, not a lifecycle rule")
		}
	})
}

func (t *term) countGap(why string) {
	if !t.ended {
		t.stats.Gaps++
		t.stats.LastGap = time.Now()
		t.Log.Warn("The backup has a gap, and begins again with a snapshot: "+why, "url", t.stats.URL)
	}
	t.dropChain()
}

// dropChain releases the stream, and asks for a snapshot.
func (t *term) dropChain() {
	if t.unprotected = t.oldest(); t.unprotected.IsZero() {
		t.unprotected = time.Now()
	}
	t.chain = nil
	t.retain(0)
	t.wakeSnapshots.send()
}
