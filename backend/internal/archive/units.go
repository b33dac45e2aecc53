package archive

import (
	"bytes"
	"fmt"
	"slices"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/repl"
)

// walk calls visit for each command or transaction of a piece. offset is the last place before it at which a
// restore may end: an hf:mark record outside a transaction belongs to the command that follows it.
func (f fetched) walk(visit func(u *aof.Unit, offset uint64)) error {
	return f.walkIn(aof.Unselected, visit)
}

// walkIn is walk for a piece at whose beginning db is selected.
func (f fetched) walkIn(db int, visit func(u *aof.Unit, offset uint64)) error {
	if f.err != nil {
		return f.err
	}
	offset, marked := f.from, false
	err := aof.Units(bytes.NewReader(f.stream), db, func(u *aof.Unit) error {
		visit(u, offset)
		if marked = leavesMark(u, marked); !marked {
			offset = f.from + uint64(u.End)
		}
		return nil
	})
	if err != nil {
		return &damage{f.object, fmt.Errorf("no complete command or transaction at offset %d", offset)}
	}
	return nil
}

// cursor is what a reader of a chain carries from one piece to the next.
type cursor struct {
	second int64 // of the last hf:backup record; 0 if unknown
	db     int
	start  uint64 // the first offset that can be restored
}

// cursorAt returns the cursor of a reader that lacks the stream before offset.
func (c *chain) cursorAt(offset uint64) *cursor {
	at := &cursor{db: aof.Unselected, start: unlimited}
	if i := slices.IndexFunc(c.snapshots, func(s *object) bool { return s.to >= offset }); i >= 0 {
		at.start = c.snapshots[i].to
	}
	return at
}

// read visits the writes of a piece.
func (at *cursor) read(f fetched, visit writeVisitor) error {
	return f.walkIn(at.db, func(u *aof.Unit, offset uint64) {
		if second, ok := recordedSecond(u); ok {
			at.second = second
		}
		if at.db = u.DB; u.Writes() {
			visit(u, write{at.second, place{epoch: f.object.term.Epoch, id: f.object.term.ID, offset: offset}, offset >= at.start})
		}
	})
}

// leavesMark reports whether an hf:mark record still awaits its command after u. marked is the same for before u.
func leavesMark(u *aof.Unit, marked bool) bool {
	const multi = "*1\r\n$5\r\nMULTI"
	switch {
	case bytes.EqualFold(u.Raw[:min(len(u.Raw), len(multi))], []byte(multi)):
		return false
	case len(u.Commands) == 0: // a SELECT
		return marked
	}
	return repl.IsMark(u.Commands[0].Record())
}

// recordedSecond returns the time in u, if u has an hf:backup record.
func recordedSecond(u *aof.Unit) (second int64, ok bool) {
	for _, c := range u.Commands {
		if r, ok := repl.ParseBackupRecord(c.Record()); ok {
			return r.Time, true
		}
	}
	return 0, false
}
