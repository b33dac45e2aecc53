package backup

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
)

// branchWatch follows the state of a term's branch (rule 8). The engine lock guards all but entries.
type branchWatch struct {
	state   string         // as in archive.Branch
	notice  error          // what that means, and what to do; nil without a state
	known   []archive.Term // those that preceded the term, or have been answered
	entries []string       // of the group's directory, at the last review
	unsure  bool           // a known term may belong to an idle master, which answers only after its next check
	owed    bool           // a pruning was put off
}

// begin takes a term's first listing. A master on a copied disk says so before it stores anything else.
func (w *branchWatch) begin(t *term, c *archive.Catalog) error {
	var copied bool
	t.locked(func() {
		w.known = c.Terms()
		w.unsure = slices.ContainsFunc(w.known, func(k archive.Term) bool { return !t.origin.saw(k) })
		copied = t.origin.copyFile != "" && t.Role.Managed && w.unsure && !slices.ContainsFunc(w.known, t.origin.saw)
	})
	if copied && !c.BranchOf(t.history).Copy {
		return w.update(t, c, archive.CopyMarker(t.dir.ID, t.history.Second))
	}
	return w.update(t, c)
}

// review lists the group if its directory has changed, and answers the terms that have appeared.
func (w *branchWatch) review(t *term, entries []string) error {
	if slices.Equal(entries, w.entries) {
		return nil
	}
	c, err := t.list()
	if err != nil {
		return err
	}
	markers := c.Meetings(t.dir.ID, w.known)
	if len(markers) > 0 && !proveAlive(t) {
		return w.update(t, c)
	}
	if err = w.update(t, c, markers...); err == nil {
		t.locked(func() { w.known, w.entries = c.Terms(), slices.DeleteFunc(entries, c.Lacks) })
	}
	return err
}

// proveAlive stores a new record, which gives even an idle master a branch of its own. A replaced master gets no
// acknowledgement for it.
func proveAlive(t *term) (stored bool) {
	var goal uint64
	t.locked(func() {
		if t.chain != nil && !t.ended && t.mayAppend() {
			t.Unit.Record(func() bool { t.Stream.Stamps().Stamp(); return true })
			goal, t.chain.goal = t.Stream.Offset(), t.Stream.Offset()
			t.Publish()
		}
	})
	for end := time.Now().Add(longestRecheck); goal > 0 && !stored && time.Now().Before(end) && engine.Sleep(t.ctx, confirmPoll) == nil; {
		t.locked(func() { stored = t.chain != nil && t.chain.reaches(goal) })
	}
	return stored
}

// update stores markers, and adopts the resulting state.
func (w *branchWatch) update(t *term, c *archive.Catalog, markers ...archive.Marker) (err error) {
	if len(markers) > 0 {
		if err = t.request(func() error { return c.Mark(t.ctx, markers...) }); err != nil {
			return err
		} else if c, err = t.list(); err != nil {
			return err
		}
	}
	b := c.BranchOf(t.history)
	t.locked(func() {
		if w.notice = explain(b, t.stats.URL); w.notice != nil && b.State != w.state {
			t.Log.Warn("The backup needs a decision: " + w.notice.Error())
			w.unsure = false // the operator decides
		}
		if w.state = b.State; w.state == archive.Dismissed && !t.ended {
			t.dropChain()
		}
	})
	return nil
}

// mayPrune reports whether the term counts as the only writer.
func (w *branchWatch) mayPrune(t *term) bool {
	return w.state == "" && (!w.unsure || time.Since(t.began) > (idleIntervals+busyIntervals)*t.Config().BackupInterval)
}

func explain(b archive.Branch, url string) error {
	switch b.State {
	case archive.Contested:
		return fmt.Errorf("the backup has two writers, so nothing is pruned. This group writes the branch %s; if it is the real one, "+
			"run: holdfast backup dismiss '%s' %s", b.ID, url, append(b.Others, "OTHER-BRANCH")[0])
	case archive.Copied:
		return fmt.Errorf("this group began on copied disks, so nothing is pruned. If it is a clone, dismiss its branch; if it replaces "+
			"the original, run: holdfast backup keep '%s' %s", url, b.ID)
	case archive.Dismissed:
		return fmt.Errorf("this group's branch was dismissed as a clone's, so nothing is uploaded. Change or remove its backup-url; if it is "+
			"the real one, find the branch with holdfast backup list, and run: holdfast backup keep '%s' BRANCH", url)
	}
	return nil
}
