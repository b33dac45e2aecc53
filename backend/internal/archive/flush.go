package archive

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/format/aof"
)

// shortly is the number of seconds before the last flush in which another one is worth a warning.
const shortly = 10 * 60

// lastKept is how many flushes at the end of a long series are remembered.
const lastKept = 4

// flush is a FLUSHALL, a FLUSHDB, or one side of a SWAPDB, which also takes all keys out of a database.
type flush struct {
	write
	all, swap bool
	db        int
}

// RestoreFlush is the spelling of FLUSHALL that a restore uses if its user cannot delete keys one by one. The
// stream keeps a command's spelling, so the search for the last flush can skip this one.
const RestoreFlush = "fLuShaLL"

func (f flush) command() string {
	switch {
	case f.all:
		return "FLUSHALL"
	case f.swap:
		return fmt.Sprintf("SWAPDB of database %d", f.db)
	case f.db == aof.Unselected:
		return "FLUSHDB"
	}
	return fmt.Sprintf("FLUSHDB in database %d", f.db)
}

func (f flush) String() string {
	if f.second == 0 {
		return f.command()
	}
	return f.command() + " at " + formatSecond(f.second)
}

// flushList is in the order of the stream.
type flushList []flush

// add is a writeVisitor that adds the flushes in u.
func (l *flushList) add(u *aof.Unit, w write) {
	for _, c := range u.Commands {
		switch name := string(c.Args[0]); {
		case strings.EqualFold(name, "flushall") && name != RestoreFlush:
			l.push(flush{write: w, all: true})
		case strings.EqualFold(name, "flushdb"):
			l.push(flush{write: w, db: c.DB})
		case strings.EqualFold(name, "swapdb") && len(c.Args) == 3 && !slices.Equal(c.Args[1], c.Args[2]):
			for _, arg := range c.Args[1:] {
				db, _ := strconv.Atoi(string(arg)) // the master has accepted it
				l.push(flush{write: w, swap: true, db: db})
			}
		}
	}
}

// push appends flushes. Each drops only old ones of its own kind and database, so that a cache that is cleared
// often cannot displace the flush of another database.
func (l *flushList) push(flushes ...flush) {
	for _, f := range flushes {
		alike := func(e flush) bool { return e.all == f.all && e.swap == f.swap && e.db == f.db }
		*l = append(l.where(func(e flush) bool { return e != f }), f) // a unit may repeat a command
		kept := l.where(alike).recent()
		*l = l.where(func(e flush) bool { return !alike(e) || slices.Contains(kept, e) })
	}
}

func (l flushList) where(keep func(flush) bool) flushList {
	return slices.DeleteFunc(slices.Clone(l), func(f flush) bool { return !keep(f) })
}

// recent drops the old flushes. Of a long series it keeps the last ones and the first, before which nothing was lost.
func (l flushList) recent() flushList {
	l = slices.DeleteFunc(slices.Clone(l), func(f flush) bool { return f.second < lastOf(l).second-shortly })
	if len(l) > lastKept {
		return slices.Delete(l, 1, len(l)-lastKept)
	}
	return l
}

// searchFlushes searches the surviving history from its end, and then the unrelated ones before it.
func (r resolver) searchFlushes(of *Selection) (flushSearch, error) {
	var later []*chain // those that have no flush
	for _, b := range r.all {
		if b.undone() {
			continue
		}
		for _, c := range slices.Backward(b.chains) {
			found, err := r.lastFlushes(c, of)
			if errors.Is(err, objectstore.ErrUnreadable) { // which come in thousands, too many to exclude one by one
				return flushSearch{}, r.refuse("the last flush cannot be found: %v", err)
			} else if err != nil {
				return flushSearch{}, err
			}
			if len(found) > 0 {
				return r.beforeFlush(found, b, c, later), nil
			}
			later = append(later, c)
		}
	}
	return flushSearch{}, nil
}

// beforeFlush ends a search that has found flushes in c. A gap may hide a later one. That is an error if an object
// was lost there, and a warning if a master could not upload.
func (r resolver) beforeFlush(found flushList, b *branch, c *chain, later []*chain) flushSearch {
	s, offset := flushSearch{found: found}, lastOf(found).before.offset
	if !lastOf(found).restorable {
		return s
	}
	s.hidden = slices.ContainsFunc(later, func(c *chain) bool { return !c.restarted() }) || r.lostAfter(b, offset)
	if s.before = r.point(c, offset); len(later) > 0 {
		s.before.Warnings = []string{fmt.Sprintf("The backup has a gap after %s, which could hide a later flush.", formatSecond(lastOf(c.readings).time))}
	}
	return s
}

// lostAfter reports whether damage has made a hole in b after offset, or in a later history.
func (v *view) lostAfter(b *branch, offset uint64) bool {
	for _, other := range v.all[:slices.Index(v.all, b)] {
		if !other.undone() && v.hasHole(other, 0) {
			return true
		}
	}
	return v.hasHole(b, offset)
}

// hasHole reports whether no intact segment replaces a damaged one of b after offset.
func (v *view) hasHole(b *branch, offset uint64) bool {
	return slices.ContainsFunc(b.parts, func(p piece) bool {
		return p.to > max(offset, p.from) && v.isDamaged(p.object) &&
			!slices.ContainsFunc(b.chains, func(c *chain) bool { return c.from <= p.from && p.to <= c.to })
	})
}

// lastFlushes returns the recent flushes of a chain that may concern a selection.
func (r resolver) lastFlushes(c *chain, of *Selection) (found flushList, err error) {
	pieces := slices.Clone(c.pieces)
	slices.Reverse(pieces)
	for got := range fetch(r.ctx, r.store, pieces) {
		var earlier flushList
		at := c.cursorAt(c.from)
		if at.second = got.object.time; at.start <= got.from {
			at.second = c.readingAt(got.from).time
		}
		if err := at.read(got, earlier.add); err != nil && len(found) == 0 {
			return nil, err
		} else if err != nil {
			break // the rest would only add detail
		}
		for i := range found {
			if found[i].lacksDB() {
				found[i].db = at.db
			}
		}
		earlier.push(found...)
		found = earlier.where(of.includes)
		if len(found) > 0 && got.object.time < lastOf(found).second-shortly && !slices.ContainsFunc(found.recent(), flush.lacksDB) {
			break
		}
	}
	return found, nil
}

func (f flush) lacksDB() bool { return !f.all && f.db == aof.Unselected }
