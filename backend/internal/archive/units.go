package archive

import (
	"bytes"
	"fmt"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/repl"
)

// walk calls visit for each command or transaction of a piece. offset is the last place before it at which a
// restore may end: an hf:mark record belongs to the command that follows it.
func (f fetched) walk(visit func(u *aof.Unit, offset uint64)) error {
	if f.err != nil {
		return f.err
	}
	offset, marked := f.from, false
	err := aof.Units(bytes.NewReader(f.stream), aof.Unselected, func(u *aof.Unit) error {
		visit(u, offset)
		if len(u.Commands) > 0 { // otherwise u is a SELECT
			marked = repl.IsMark(lastOf(u.Commands).Record())
		}
		if !marked {
			offset = f.from + uint64(u.End)
		}
		return nil
	})
	if err != nil {
		return &damage{f.object, fmt.Errorf("no complete command or transaction at offset %d", offset)}
	}
	return nil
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
