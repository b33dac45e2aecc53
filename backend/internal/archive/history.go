package archive

import (
	"cmp"
	"fmt"
	"slices"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/repl"
)

// index is what resolve needs of a source. A store searches by the names of its objects (resolver), and
// a node's files are scanned (nodeResolver).
type index interface {
	atPlace(want place) (Point, error)
	atSecond(second int64) (Point, error)
	atLatest() (Point, error)
	searchFlushes(*Selection) (flushSearch, error)
	// refuse returns an error with the reason, the known damage, and what can be restored.
	refuse(format string, args ...any) error
}

// resolve returns the point that a target stands for.
func resolve(h index, t Target) (Point, error) {
	switch {
	case t.Position != "":
		want, err := parsePosition(t.Position)
		if err != nil {
			return Point{}, err
		}
		return h.atPlace(want)
	case t.LastFlush:
		return beforeLastFlush(h, t.Of)
	case !t.Time.IsZero():
		return h.atSecond(t.Time.Unix())
	}
	return h.atLatest()
}

// flushSearch is what an index has found out about its last flush.
type flushSearch struct {
	found  flushList
	before Point // the state before the last of them, if that can be restored
	hidden bool  // a later part of the stream is missing or damaged
}

func beforeLastFlush(h index, of *Selection) (Point, error) {
	s, err := h.searchFlushes(of)
	if err != nil {
		return Point{}, err
	} else if len(s.found) == 0 {
		return Point{}, h.refuse("the backup has no FLUSHALL or FLUSHDB of the keys to restore; one that precedes the first snapshot, or lies in a gap, cannot be undone")
	}
	f, p := lastOf(s.found), s.before
	switch {
	case !f.restorable:
		return Point{}, h.refuse("the last flush, %s, is older than the first snapshot that could undo it", f)
	case s.hidden:
		return Point{}, h.refuse("missing or damaged data may hide the last flush; the last one that can be read is %s, "+
			"and the position %s is just before it", f, p.Position)
	}
	i, err := of.choose(h, s.found)
	if err == nil && s.found[i] != f {
		f = s.found[i]
		p, err = resolve(h, Target{Position: f.before.position()})
		p.Warnings = s.before.Warnings
	}
	if err != nil {
		return Point{}, err
	}
	p.Flush, p.FlushTime = f.command(), unixOrZero(f.second)
	for _, e := range slices.Backward(s.found[:i+1].recent()) {
		if e.restorable && e.before != f.before {
			p.Warnings = append(p.Warnings, fmt.Sprintf("There was an earlier %s. The position %s is just before it.", e, e.before.position()))
		}
	}
	return p, nil
}

// write says when and where a command or transaction has changed the data.
type write struct {
	second     int64 // 0 if unknown
	before     place
	restorable bool // a snapshot and the stream after it lead to before
}

// writeVisitor receives the writes of either source, in the order of the stream.
type writeVisitor func(*aof.Unit, write)

// place is a position at which a restore may end. In a node's files that is always the end of the base or of a
// write, because a node extends the annotation of omitted messages in place.
type place struct {
	epoch, offset uint64
	id            string // replication ID; "" in files that have no position, such as those of Redis

	// These are set only in a node's files.
	sum  uint64 // hash of the writes so far, which stands for a missing ID
	file int    // index in nodeFiles.parts
	end  int64  // offset in that file
	time int64  // second of the last write; 0 if unknown
}

func (m place) streamID() string {
	if m.id == "" {
		return fmt.Sprintf("%0*x", repl.IDLen, m.sum)
	}
	return m.id
}

func (m place) position() string {
	return Term{Epoch: m.epoch, ID: m.streamID()}.position(m.offset)
}

func (m place) compare(other place) int {
	return cmp.Or(cmp.Compare(m.epoch, other.epoch), cmp.Compare(m.offset, other.offset))
}
