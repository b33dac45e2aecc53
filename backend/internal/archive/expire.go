package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"holdfast/backend/internal/repl"
)

// Retention says what a master keeps.
type Retention struct {
	Period  time.Duration // backup-retention; 0 keeps everything
	Now     time.Time     // by the node's clock
	Idle    time.Duration // for how long the master has stored nothing, by its steady clock
	History *repl.History // of the master

	// Snapshots is the least number of snapshots to keep. It needs no clock, so it protects a directory, whose
	// clock is the node's own.
	Snapshots int

	// SnapshotInterval is for how long another master with this group's id may store nothing and yet be alive.
	SnapshotInterval time.Duration
}

// Expired returns the names of the objects to delete. The present by the store's clock is Retention.Idle
// after the modification time of the master's last object. The rules:
//
//  1. An object is old if both clocks put it before the retention period. Only old objects are deleted.
//  2. A branch keeps its anchor and everything after it. The anchor is the last snapshot that only old
//     objects precede, and that leaves Retention.Snapshots. Without an anchor the branch keeps everything.
//  3. An object that a wrong clock has dated in the future stays, but does not hold back the anchor.
//  4. Another branch expires when the master's anchor is newer than its end, and it has stored nothing for
//     the retention period. Unless a failover has ended it, two snapshot intervals are added: it may belong to a
//     writer that has not answered.
//  5. If an undone branch needs a snapshot before its parent's anchor, the parent keeps everything after that
//     snapshot. A hole would look like a lost object.
//  6. Nothing expires while the master's Branch has a state: another history may be the real one.
//  7. If nothing of the master's branch can be restored, the newest branch that can takes its place. The store
//     may be too full for the master's first snapshot.
//
// Snapshots and empty segments come first, oldest first. So an interrupted deletion only shortens the ranges
// from their beginning, and does not look like a loss to Verify.
func (c *Catalog) Expired(p Retention) []string {
	if p.Period <= 0 || c.BranchOf(p.History).State != "" {
		return nil
	}
	v := c.view.withHistory(p.History)
	branches := v.branches(p.History.ID)
	if i := slices.IndexFunc(branches, func(b *branch) bool { return b.newest() != nil }); i > 0 {
		branches = v.branches(branches[i].id)
	}
	newest := branches[0].newest()
	if newest == nil {
		return nil
	}
	e := expiry{p, max(lastOf(newest.snapshots).stored, branches[0].last().stored) + int64(p.Idle.Seconds())}
	v = v.trusting(func(o *object) bool { return o.to < lastOf(newest.snapshots).to }) // a cold snapshot is an anchor too
	return e.unneeded(v, e.needed(v, v.branches(branches[0].id)))
}

// Prune deletes the objects that Expired has named. If locked ones stay with holes between them, it marks those that
// can begin a chain, so that Verify does not take the holes for a loss.
func (c *Catalog) Prune(ctx context.Context, names []string) error {
	refused := c.store.Delete(ctx, names...)
	if refused == nil {
		return nil
	}
	left, err := Load(ctx, c.store, c.group)
	if err != nil || len(left.view.missing()) == 0 {
		return refused
	}
	for id, objects := range left.view.objects {
		for _, o := range slices.Backward(objects) {
			if o.length() == 0 && !left.view.hasExpired(o) && slices.Contains(names, o.name) {
				_ = left.Mark(ctx, Marker{kind: expired, id: id, fork: o.from}) // the pruning has failed, so it is repeated
				break
			}
		}
	}
	return refused
}

func (v *inventory) hasExpired(o *object) bool {
	return slices.ContainsFunc(v.markers, func(m Marker) bool {
		return m.kind == expired && o.from <= m.fork && o.from <= v.lineage.shared(m.id, o.term.ID)
	})
}

// expiry is a Retention with the present by the store's clock.
type expiry struct {
	Retention
	storeNow int64
}

func (e expiry) olderThan(o *object, age time.Duration) bool {
	return e.Now.Sub(utc(o.time+1)) >= age && utc(e.storeNow).Sub(utc(o.stored+1)) >= age
}

func (e expiry) old(o *object) bool { return e.olderThan(o, e.Period) }

// outsidePeriod reports whether each clock puts o either in the future or before the retention period.
func (e expiry) outsidePeriod(o *object) bool {
	outside := func(at int64, now time.Time) bool { return at > now.Unix()+maxSkew || now.Sub(utc(at+1)) >= e.Period }
	return outside(o.time, e.Now) && outside(o.stored, utc(e.storeNow))
}

// anchor returns the snapshot of rule 2, or nil.
func (e expiry) anchor(b *branch) *object {
	limit := uint64(unlimited)
	for _, p := range b.parts {
		if !e.outsidePeriod(p.object) {
			limit = min(limit, p.to)
		}
	}
	var snapshots []*object
	for _, c := range b.chains {
		snapshots = append(snapshots, c.snapshots...)
	}
	for i, s := range slices.Backward(snapshots) {
		if s.to <= limit && e.old(s) && len(snapshots)-i >= e.Snapshots {
			return s
		}
	}
	return nil
}

// needed returns the objects that some branch keeps. branches[0] is the master's.
func (e expiry) needed(v *inventory, branches []*branch) map[*object]bool {
	needed, anchors := map[*object]bool{}, map[*branch]*object{}
	for _, b := range branches {
		if e.abandoned(v, b, anchors[branches[0]]) {
			continue
		}
		parts := b.parts
		switch inherited, kept := anchors[b.parent]; {
		case !b.undone():
			anchors[b] = e.anchor(b)
		case kept && (inherited == nil || inherited.to <= b.base): // the parent keeps the stream up to the fork
			anchors[b] = inherited
		default:
			whole := v.stream(b.id, unlimited)
			parts, anchors[b] = whole.parts, e.anchor(whole)
		}
		keep(needed, parts, anchors[b])
	}
	for b := range anchors {
		if i := slices.IndexFunc(b.parts, func(p piece) bool { return p.object.snapshot && needed[p.object] }); i >= 0 && !b.undone() {
			keep(needed, b.parts, b.parts[i].object)
		}
	}
	return needed
}

// abandoned applies rule 4 to b. own is the anchor of the master's branch, or nil.
func (e expiry) abandoned(v *inventory, b *branch, own *object) bool {
	last, age := b.last(), e.Period
	if !v.akin(b.id, []string{e.History.ID}) {
		age += 2 * e.SnapshotInterval
	}
	return own != nil && last.stored < own.stored && e.olderThan(last, age)
}

// keep adds the parts from the anchor on to needed.
func keep(needed map[*object]bool, parts []piece, anchor *object) {
	for _, p := range parts {
		if anchor == nil || p.to > anchor.to || p.from == anchor.to {
			needed[p.object] = true
		}
	}
}

func (e expiry) unneeded(v *inventory, needed map[*object]bool) []string {
	var snapshots, segments []*object
	for _, t := range slices.Backward(v.terms) {
		for _, o := range v.objects[t.ID] {
			switch {
			case needed[o] || !e.old(o):
			case o.length() == 0:
				snapshots = append(snapshots, o)
			default:
				segments = append(segments, o)
			}
		}
	}
	slices.SortStableFunc(snapshots, func(a, b *object) int { return cmp.Or(cmp.Compare(a.to, b.to), compareBools(a.snapshot, b.snapshot)) })
	var names []string
	for _, o := range append(snapshots, segments...) {
		names = append(names, o.name)
	}
	return names
}
