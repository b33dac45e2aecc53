package archive

import (
	"errors"
	"fmt"
	"slices"
)

// Selection describes the keys of a partial restore. A nil Selection stands for all keys.
type Selection struct {
	OneDB bool // only database DB
	DB    int

	// Databases returns the databases that have selected keys at a point. It is nil if keys are not selected by name.
	Databases func(Point) (map[int]bool, error)
}

// includes reports whether f may have removed selected keys, judging only by its database.
func (s *Selection) includes(f flush) bool {
	if s == nil || !s.OneDB {
		return !f.swap
	}
	return f.all || f.db == s.DB || f.lacksDB()
}

// choose returns the index of the last flush that removed selected keys. It does not guess, because a restore to the
// wrong flush deletes newer keys and brings nothing back. It refuses if:
//
//  1. the selected database was swapped since, so its number stands for other data;
//  2. selected keys were flushed in two databases in short succession, and either may be the accident;
//  3. the answer lies beyond the last few flushes, each of which costs a pass over the data.
func (s *Selection) choose(h index, l flushList) (int, error) {
	if s == nil {
		return len(l) - 1, nil
	}
	chosen, passes := -1, 0
	for i, f := range slices.Backward(l) {
		switch {
		case f.second < lastOf(l).second-shortly:
			continue
		case chosen >= 0 && (s.OneDB || l[chosen].all || f.all || f.db == l[chosen].db || f.before == l[chosen].before):
			continue // only a separate FLUSHDB of another database can compete
		case f.swap, f.lacksDB(), !f.restorable, passes == lastKept:
			return 0, s.ambiguous(l, "they may have been removed by the "+f.String(), chooseListed)
		case s.Databases == nil:
			return i, nil
		}
		passes++
		p, err := resolve(h, Target{Position: f.before.position()})
		if err != nil {
			return 0, err
		}
		databases, err := s.Databases(p)
		switch removed := databases[f.db] || f.all && len(databases) > 0; {
		case err != nil:
			return 0, selectionError{err}
		case removed && chosen >= 0:
			return 0, s.ambiguous(l, "they were flushed in several databases", chooseListed)
		case removed:
			chosen = i
		}
	}
	if chosen < 0 {
		return 0, s.ambiguous(l, "the most recent flushes removed none of them", chooseEarlier)
	}
	return chosen, nil
}

// selectionError ends a search. Another attempt, with fewer objects or shorter files, could overlook its cause.
type selectionError struct{ error }

// Is stands in for Unwrap, which would let Catalog.Resolve retry after damage that Read has already excluded.
func (e selectionError) Is(target error) bool { return errors.Is(e.error, target) }

const (
	chooseListed = "the position before one of these"
	// The list may lack the flush that the user means, and --replace at another position would only delete.
	chooseEarlier = "an earlier time with --to, and check it with --dry-run. The last flushes are"
)

func (s *Selection) ambiguous(l flushList, reason, choice string) error {
	if !s.OneDB {
		choice = "a database with --db, or " + choice
	}
	var list string
	for _, f := range l {
		if list += "\n  " + f.String(); f.restorable {
			list += ": --to " + f.before.position()
		}
	}
	return selectionError{fmt.Errorf("last-flush is ambiguous for the selected keys: %s. Choose %s:%s", reason, choice, list)}
}
