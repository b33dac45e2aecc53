package archive

import (
	"bytes"
	"fmt"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/repl"
)

// walk calls visit for each command or transaction of a piece. offset is the last place before it at which a
// restore may end: an hf:mark record outside a transaction belongs to the command that follows it.
func (f fetched) walk(visit func(u *aof.Unit, offset uint64)) error {
	if f.err != nil {
		return f.err
	}
	offset, marked := f.from, false
	err := aof.Units(bytes.NewReader(f.stream), aof.Unselected, func(u *aof.Unit) error {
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
