package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
)

// survey is a master's part of the storeCheck, on whose goroutine it runs. One listing of the group shows whether
// there is a second writer, whether the store has lost a segment, and what has expired.
type survey struct {
	at      time.Time // of the last listing
	cost    int       // how many requests it took
	entries []string  // of the group's directory, as far as that listing had them
	pruning pruning   // the last one that was tried
	refused bool      // the store did not return the newest snapshot at the last check
}

// run returns an error if the store does not answer. entries are those of the group's directory.
func (s *survey) run(t *term, entries []string, p pruning) error {
	var c chain // copied first, so that the store must have all of it
	t.locked(func() {
		if t.chain != nil {
			c = *t.chain
		}
	})
	err := s.checkSnapshot(t, c)
	if s.listingDue(entries, p, t.Config().BackupInterval) {
		return cmp.Or(s.list(t, c, entries, p), err)
	}
	return err
}

// listingDue reports whether to list the group. Without news, that adds one request to a check on average.
func (s *survey) listingDue(entries []string, p pruning, interval time.Duration) bool {
	news := !slices.Equal(entries, s.entries) || p.due() && p != s.pruning
	return news || time.Since(s.at) >= time.Duration(s.cost)*busyIntervals*interval
}

func (s *survey) list(t *term, c chain, entries []string, p pruning) error {
	catalog, err := t.list()
	if err != nil {
		return err
	}
	if found, _ := catalog.Continuation(t.history, c.end); c.hasSnapshot() && found.End < c.end && !lags(t, catalog, c) {
		t.noteLoss(c, fmt.Sprint("the segment after offset ", found.End))
	}
	if settled, err := t.branch.review(t, catalog); !settled {
		return err
	}
	s.at, s.cost, s.entries = time.Now(), catalog.Requests(), slices.DeleteFunc(entries, catalog.Lacks)
	if p.due() {
		s.pruning = p
		t.pruner.prune(t, catalog, p)
	}
	return nil
}

// lags reports whether a listing lacks the newest objects of a chain although the store has them. Some services list
// an object only after a while, and each new snapshot would then be another gap.
func lags(t *term, listing *archive.Catalog, c chain) bool {
	return slices.ContainsFunc([]string{c.snapshot, c.segment}, func(name string) bool {
		return name != "" && !listing.HasObject(name) && t.stat(name) == nil
	})
}

// checkSnapshot counts a gap if the chain's snapshot is lost. A store that refuses all reads has lost nothing.
func (s *survey) checkSnapshot(t *term, c chain) error {
	if !c.hasSnapshot() {
		return nil
	}
	err := t.stat(c.snapshot)
	refused := errors.Is(err, objectstore.ErrUnreadable)
	if errors.Is(err, fs.ErrNotExist) || refused && c.hasSegment() && t.stat(c.segment) == nil {
		t.noteLoss(c, "the snapshot "+c.snapshot)
		err, refused = nil, false
	}
	if refused && !s.refused {
		t.locked(func() { t.forceSegment() }) // it shows whether only old objects are refused
	}
	s.refused = refused
	return err
}
