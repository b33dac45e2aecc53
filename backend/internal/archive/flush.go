package archive

import (
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/internal/aof"
)

// shortly is the number of seconds before the last flush in which another one is worth a warning.
const shortly = 10 * 60

// flush is a unit with a FLUSHALL or a FLUSHDB.
type flush struct {
	chain  *chain
	offset uint64 // at which the unit begins
	time   int64
	all    bool
	db     int
}

// RestoreFlush is the spelling of FLUSHALL that a restore uses if its user cannot delete keys one by one. The
// stream keeps a command's spelling, so the search for the last flush can skip this one.
const RestoreFlush = "fLuShaLL"

func (f flush) String() string {
	switch {
	case f.all:
		return "FLUSHALL"
	case f.db == aof.Unselected:
		return "FLUSHDB"
	}
	return fmt.Sprintf("FLUSHDB in database %d", f.db)
}

func (f flush) restorable() bool { return f.chain.restorable() && f.chain.start() <= f.offset }

// beforeLastFlush searches the surviving history from its end, and then the unrelated ones before it.
func (r resolver) beforeLastFlush() (Point, error) {
	var later []*chain // those that have no flush
	for _, b := range r.all {
		if b.undone() {
			continue
		}
		for _, c := range slices.Backward(b.chains) {
			found, err := r.lastFlushes(c)
			if err != nil {
				return Point{}, err
			}
			if len(found) > 0 {
				return r.beforeFlush(found, b, later)
			}
			later = append(later, c)
		}
	}
	return Point{}, r.refuse("the backup has no FLUSHALL or FLUSHDB; one that precedes the first snapshot, or lies in a gap, cannot be undone")
}

// beforeFlush returns the point before found[0]. A gap may hide a later flush. That is an error if an object
// was lost there, and a warning if a master could not upload.
func (r resolver) beforeFlush(found []flush, b *branch, later []*chain) (Point, error) {
	f := found[0]
	position := f.chain.position(f.offset)
	if !f.restorable() {
		return Point{}, r.refuse("the last flush, %s at %s, is older than the first snapshot that could undo it", f, formatSecond(f.time))
	}
	if slices.ContainsFunc(later, func(c *chain) bool { return !c.restarted() }) || r.lostAfter(b, f.offset) {
		return Point{}, r.refuse("a missing or damaged object may hide the last flush; the last one that can be read is %s at %s, "+
			"and the position %s is just before it", f, formatSecond(f.time), position)
	}
	p := r.point(f.chain, f.offset)
	p.Flush, p.FlushTime = f.String(), utc(f.time)
	if len(later) > 0 {
		p.Warnings = append(p.Warnings, fmt.Sprintf("The backup has a gap after %s, which could hide a later flush.", formatSecond(lastOf(f.chain.readings).time)))
	}
	for _, e := range found[1:] {
		if e.restorable() {
			p.Warnings = append(p.Warnings, fmt.Sprintf("There was an earlier %s at %s. The position %s is just before it.",
				e, formatSecond(e.time), e.chain.position(e.offset)))
		}
	}
	return p, nil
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

// lastFlushes returns the last flush of a chain, followed by up to four that came shortly before it.
func (r resolver) lastFlushes(c *chain) (found []flush, err error) {
	pieces := slices.Clone(c.pieces)
	slices.Reverse(pieces)
	for got := range fetch(r.ctx, r.store, pieces) {
		flushes, db, err := c.flushesIn(got)
		if err != nil && len(found) == 0 {
			return nil, err
		} else if err != nil {
			break // the rest would only add detail
		}
		found = addFlushes(found, flushes, db)
		if len(found) > 0 && got.object.time < found[0].time-shortly && !slices.ContainsFunc(found, flush.lacksDB) {
			break
		}
	}
	return found, nil
}

func (f flush) lacksDB() bool { return !f.all && f.db == aof.Unselected }

// addFlushes adds the flushes of the piece before those in found. db is selected at the end of that piece. Of a
// long series it keeps the last ones and the first, before which everything was intact.
func addFlushes(found, earlier []flush, db int) []flush {
	const most = 5
	for i := range found {
		if found[i].lacksDB() {
			found[i].db = db
		}
	}
	for _, f := range slices.Backward(earlier) {
		if len(found) == 0 || f.time >= found[0].time-shortly {
			found = append(found[:min(len(found), most-1)], f)
		}
	}
	return found
}

// flushesIn returns the flushes in a piece, and the database that it selects last.
func (c *chain) flushesIn(got fetched) (flushes []flush, db int, err error) {
	second, db := got.object.time, aof.Unselected
	if c.restorable() && c.start() <= got.from {
		second = c.readingAt(got.from).time
	}
	err = got.walk(func(u *aof.Unit, offset uint64) {
		if t, ok := recordedSecond(u); ok {
			second = t
		}
		if f, ok := flushIn(u); ok {
			f.chain, f.offset, f.time = c, offset, second
			flushes = append(flushes, f)
		}
		db = u.DB
	})
	return flushes, db, err
}

// flushIn returns the kind and the database of the last flush in u.
func flushIn(u *aof.Unit) (_ flush, ok bool) {
	for _, c := range slices.Backward(u.Commands) {
		name := string(c.Args[0])
		if all := strings.EqualFold(name, "flushall") && name != RestoreFlush; all || strings.EqualFold(name, "flushdb") {
			return flush{all: all, db: c.DB}, true
		}
	}
	return flush{}, false
}
