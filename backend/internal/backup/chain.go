package backup

import (
	"slices"
	"time"

	"holdfast/backend/internal/archive"
)

const tooSlow = "the store did not accept writes before the backlog had to release them; use a faster store, or raise repl-backlog-max-size and the node's memory"

// chain is a snapshot and the segments that follow it without a gap.
type chain struct {
	end     uint64 // the store has accepted the segments up to this offset
	sending uint64 // the end of the last segment that was compressed, for which the backlog is not needed any more
	goal    uint64 // the segments must reach this offset even without a write

	segment  string // the name of this term's last stored segment, which tells the history even if it has no bytes; or empty
	snapshot string // the name of its newest stored snapshot, or empty
	hasSmall bool   // this term has cut a small segment since that snapshot
}

// reaches reports whether this term's segments have reached an offset.
func (c *chain) reaches(offset uint64) bool { return c.hasSegment() && c.end >= offset }

func (c *chain) hasSegment() bool  { return c.segment != "" }
func (c *chain) hasSnapshot() bool { return c.snapshot != "" }

// attach asks the store where the backup of this stream ends.
func (t *term) attach() error {
	catalog, err := t.list()
	if err == nil {
		err = t.branch.begin(t, catalog)
	}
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
	t.locked(func() {
		t.cleartext.object = catalog.LastEncrypted()
		t.continueAt(found, ok, empty)
	})
	return nil
}

// continueAt continues the backup, or decides that it needs a snapshot (rule 4).
func (t *term) continueAt(c archive.Continuation, found, empty bool) {
	t.attached = true
	switch stamps := t.Stream.Stamps(); {
	case t.streamReplaced(), t.branch.State == archive.Dismissed:
	case !found && empty && !t.unprotected.IsZero(): // the stream knows of no backup either
		t.dropChain()
	case !found:
		t.countGap("the store has no snapshot on which this master's data builds")
	case c.End < stamps.Earliest():
		t.countGap("the data was replaced, or changed by a master that made no backup")
	case !t.Stream.Reaches(c.End):
		t.countGap("the backlog of this node begins after the end of the backup")
	default:
		t.chain, t.unprotected = &chain{end: c.End, goal: t.confirmed(), snapshot: c.Object}, time.Time{}
		t.snapshots.inherit(c.Snapshot)
		t.snapshots.newKeys = !slices.Equal(c.Recipients, []string{t.keys.Text})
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

// forceSegment causes a segment even without a write. It returns the offset that the chain will reach, or 0.
func (t *term) forceSegment() uint64 {
	if t.chain == nil || t.ended || !t.mayAppend() {
		return 0
	}
	t.Unit.Record(func() bool { t.Stream.Stamps().Stamp(); return true })
	t.chain.goal = t.Stream.Offset()
	t.Publish()
	return t.chain.goal
}

// noteLoss counts a gap for an object of c, unless a newer snapshot has made it needless. It takes the engine lock.
func (t *term) noteLoss(c chain, object string) {
	t.locked(func() {
		if t.chain != nil && t.chain.snapshot == c.snapshot {
			t.countGap(object + " is missing or unreadable; no lifecycle rule may delete objects or move them to cold storage")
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
	t.wakeSnapshots.Send()
}
