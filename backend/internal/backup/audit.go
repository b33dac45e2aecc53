package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"time"

	"holdfast/backend/internal/objectstore"
)

// audit counts a gap if the store has lost a part of the chain. It returns an error if the store does not tell.
// It also prunes if pruneBy is set. It lists the group so rarely that this adds one request to a check on average.
// refused says that the store returned no object at the last audit.
func (t *term) audit(pruneBy time.Duration, refused bool) error {
	mayList := time.Since(t.listed) >= time.Duration(t.listCost)*busyIntervals*t.Config().BackupInterval
	if pruneBy > 0 && (mayList || pruneBy != t.prunedBy) {
		t.listed, t.prunedBy = time.Now(), pruneBy
		t.prune()
	}
	var c chain
	t.locked(func() {
		if t.chain != nil {
			c = *t.chain
		}
	})
	if !c.hasSnapshot() {
		return nil
	}
	lost, err := t.findLoss(c, mayList)
	t.locked(func() {
		switch {
		case t.chain == nil || t.chain.snapshot != c.snapshot: // the objects may have been pruned
		case lost != "":
			t.countGap(lost + " is missing or unreadable; no lifecycle rule may delete objects or move them to cold storage")
		case errors.Is(err, objectstore.ErrUnreadable) && !refused: // a new segment shows whether only old objects are refused
			t.chain.goal = max(t.chain.goal, t.confirmed())
		}
	})
	return err
}

// findLoss names what the store lacks of a chain.
func (t *term) findLoss(c chain, mayList bool) (lost string, err error) {
	err = t.stat(c.snapshot)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, objectstore.ErrUnreadable) && c.hasSegment() && t.stat(c.segment) == nil {
		return "the snapshot " + c.snapshot, nil
	}
	if err != nil || !mayList {
		return "", err
	}
	catalog, err := t.list()
	if err != nil {
		return "", err
	}
	t.listed, t.listCost = time.Now(), catalog.Requests()
	if found, _ := catalog.Continuation(t.history, c.end); found.End < c.end {
		lost = fmt.Sprint("the segment after offset ", found.End)
	}
	return lost, nil
}
