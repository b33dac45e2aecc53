package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
)

// branchWatch follows the state of a term's branch (rule 8). The engine lock guards it.
type branchWatch struct {
	archive.Branch
	known  []string  // the terms that preceded this one, or have been answered; a lost header must not make them new
	unsure time.Time // since when it waits for an answer from strangers among the former, which may be alive; or zero
}

// begin takes a term's first listing. A master on a copied disk says so before it stores anything else.
func (w *branchWatch) begin(t *term, c *archive.Catalog) error {
	var o origin
	t.locked(func() { o = t.origin })
	strangers := c.Strangers(o.seen)
	var copied bool
	t.locked(func() {
		w.known = c.Strangers(nil)
		if len(strangers) > 0 {
			w.unsure = time.Now()
			copied = o.copyFile != "" && t.Role.Managed && !slices.ContainsFunc(o.seen, c.HasTerm)
		}
	})
	return w.update(t, c, c.Introduction(t.history, copied))
}

// review answers the strangers that have appeared. settled says that none needed an answer, so that c is still valid.
func (w *branchWatch) review(t *term, c *archive.Catalog) (settled bool, err error) {
	var appeared []string
	t.locked(func() {
		appeared = slices.DeleteFunc(c.Strangers(t.origin.seen), func(id string) bool { return slices.Contains(w.known, id) })
	})
	settled = len(appeared) == 0 || c.BranchOf(t.history).State == archive.Dismissed
	if settled || !proveAlive(t) {
		return settled, w.update(t, c, nil)
	}
	if err := w.update(t, c, archive.Meetings(t.dir.ID, appeared)); err != nil {
		return false, err
	}
	t.locked(func() { w.known = append(w.known, appeared...) })
	return false, nil
}

// proveAlive stores a new record, which gives even an idle master a branch of its own. A replaced master gets no
// acknowledgement for it.
func proveAlive(t *term) (stored bool) {
	var goal uint64
	t.locked(func() { goal = t.forceSegment() })
	ctx, cancel := context.WithTimeout(t.ctx, longestRecheck)
	defer cancel()
	for goal > 0 && !stored && engine.Sleep(ctx, confirmPoll) == nil {
		t.locked(func() { stored = t.chain != nil && t.chain.reaches(goal) })
	}
	return stored
}

// update stores markers, and adopts the resulting state.
func (w *branchWatch) update(t *term, c *archive.Catalog, markers []archive.Marker) error {
	if len(markers) > 0 {
		err := t.request(func() error { return c.Mark(t.ctx, markers...) })
		if err == nil {
			c, err = t.list()
		}
		if err != nil {
			return err
		}
	}
	b := c.BranchOf(t.history)
	t.locked(func() {
		if b.State != "" && b.State != w.State {
			t.Log.Warn("The backup needs a decision: " + explain(b, t.stats.URL).Error())
			w.unsure = time.Time{} // the operator decides
		}
		w.Branch = b
		if b.State == archive.Dismissed && !t.ended {
			t.dropChain()
		}
	})
	return nil
}

// mayPrune reports whether the term counts as the only writer. An idle master answers it only after its next check.
func (w *branchWatch) mayPrune(t *term) bool {
	intervals := time.Duration(idleIntervals + busyIntervals)
	if t.stats.LastUpload.Before(t.began) { // no master can answer a term of which a full store has taken nothing
		intervals = busyIntervals
	}
	return w.State == "" && time.Since(w.unsure) > intervals*t.Config().BackupInterval
}

// explain says what the state of a branch means, and what to do. It returns nil if there is none.
func explain(b archive.Branch, url string) error {
	switch b.State {
	case archive.Contested:
		own, other := b.ID, "BRANCH, with the other writer's branch from holdfast backup list"
		if b.Copy { // the other branch is probably the real one, so no command for it is ready to paste
			own += ", which began on copied disks"
		} else if len(b.Others) > 0 {
			other = b.Others[0]
		}
		return fmt.Errorf("the backup has two writers, so nothing is pruned. This group writes the branch %s. If it is a clone, follow holdfast status "+
			"at the real group; if it is the real one, run: holdfast backup dismiss '%s' %s", own, url, other)
	case archive.Copied:
		return fmt.Errorf("this group began on copied disks, so nothing is pruned. If it replaces the original, "+
			"run: holdfast backup keep '%s' %s (if it is a clone, dismiss that branch instead)", url, b.ID)
	case archive.Dismissed:
		return fmt.Errorf("this group's branch was dismissed as a clone's, so nothing is uploaded. Change or remove its backup-url; if it is "+
			"the real one, find the branch with holdfast backup list, and run: holdfast backup keep '%s' BRANCH", url)
	}
	return nil
}
