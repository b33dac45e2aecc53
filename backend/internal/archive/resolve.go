package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/format/aof"
)

// Resolve implements Timeline.
func (c *Catalog) Resolve(ctx context.Context, t Target) (Point, error) {
	for len(c.view.all) > 0 {
		p, err := resolve(resolver{c.view, ctx, c.store}, t)
		d, ok := errors.AsType[*damage](err)
		if !ok {
			return p, err
		}
		c.exclude(ctx, d)
	}
	return Point{}, c.view.refuse("the backup is empty")
}

// resolver is the index of a store, for one attempt to resolve a target. It ends at the first damaged object.
type resolver struct {
	*view
	ctx   context.Context
	store objectstore.Store
}

func (r resolver) atLatest() (Point, error) {
	p, err := r.atEnd("the latest state")
	if err == nil {
		p.Warnings = append(p.Warnings, r.undoneWarnings(p, r.all[0].end, latest)...)
	}
	return p, err
}

func (r resolver) point(c *chain, offset uint64, warnings ...string) Point {
	return Point{Position: c.position(offset), Time: r.lastWrite(c, offset), Bytes: c.plan(offset).size(), Warnings: warnings}
}

// atEnd returns the end of the surviving history. wanted names the target in an error.
func (r resolver) atEnd(wanted string) (Point, error) {
	b := r.all[0]
	c := b.newest()
	switch {
	case c == nil:
		return Point{}, r.refuse("%s cannot be restored: no snapshot precedes %s", wanted, b.last().name)
	case c.to < b.end:
		return Point{}, r.refuse("%s cannot be restored: the stream is interrupted at offset %d, before the end of %s, and no snapshot follows",
			wanted, c.to, b.last().name)
	}
	p := r.point(c, c.to)
	last := fmt.Sprintf("The last write in the backup was at %s.", formatSecond(p.Time.Unix()))
	if p.Time.IsZero() {
		last = fmt.Sprintf("The backup ends at %s.", formatSecond(lastOf(c.readings).time))
	}
	p.Warnings = []string{last + " The group has been idle since, or its later writes were not uploaded."}
	return p, nil
}

// lastWrite returns the second of the last write before an offset, or the zero time. The names do not tell,
// because each snapshot and each new master adds a segment with records only.
func (r resolver) lastWrite(c *chain, offset uint64) time.Time {
	const most = 32 // segments to read
	if offset == c.from {
		return time.Time{}
	}
	last, wrote := c.reaching(offset), false
	for _, p := range slices.Backward(c.pieces[max(0, last-most) : last+1]) {
		if wrote {
			return utc(p.object.time)
		}
		var written int64
		got := fetchOne(r.ctx, r.store, piece{p.object, p.from, min(p.to, offset)})
		err := new(cursor).read(got, func(_ *aof.Unit, w write) { written, wrote = w.second, true })
		if err != nil { // the restore may not need this segment
			break
		} else if written != 0 {
			return utc(written)
		}
	}
	return time.Time{}
}

// record is an hf:backup record.
type record struct {
	offset uint64 // at which it begins
	time   int64
}

func (r resolver) records(pieces []piece) (records []record, err error) {
	for got := range fetch(r.ctx, r.store, pieces) {
		err := got.walk(func(u *aof.Unit, offset uint64) {
			if second, ok := recordedSecond(u); ok {
				records = append(records, record{offset, second})
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return records, nil
}

// locate returns the chain that restores a position.
func (v *view) locate(at place) (*chain, error) {
	if c := v.stream(at.id, unlimited).restoring(at.offset); c != nil {
		return c, nil
	}
	return nil, v.refuse("the position %s cannot be restored", at.position())
}

func (r resolver) atPlace(want place) (Point, error) {
	offset, position := want.offset, want.position()
	c, err := r.locate(want)
	if err != nil {
		return Point{}, err
	}
	if ok, err := r.endsUnit(c, offset); err != nil {
		return Point{}, err
	} else if !ok {
		return Point{}, r.refuse("the position %s lies within a command or transaction", position)
	}
	p := r.point(c, offset)
	p.Position = position
	return p, nil
}

func (r resolver) endsUnit(c *chain, offset uint64) (found bool, err error) {
	if offset == lastOf(c.snapshotsUpTo(offset)).to || offset == c.pieces[c.reaching(offset)].to {
		return true, nil
	}
	got := fetchOne(r.ctx, r.store, c.pieces[c.reaching(offset)])
	err = got.walk(func(_ *aof.Unit, at uint64) { found = found || at == offset })
	return found, err
}
