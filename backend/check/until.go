package check

import (
	"fmt"
	"path/filepath"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
)

// remainder describes what a truncation at a time would leave of the files. All of it must be known to be from that
// time or earlier.
type remainder struct {
	created int64  // Unix time of the snapshot; 0 if there is none
	stamped bool   // a command has a timestamp
	untimed string // the file with the last write, if no timestamp bounds that write's time; "" otherwise
}

func (r *remainder) unit(file string, u *aof.Unit) {
	if u.Stamp != 0 { // reading stops at the first timestamp that is too late
		r.untimed, r.stamped = "", true
	} else if u.Writes() {
		r.untimed = file
	}
}

// check returns an error if a truncation at until may keep data from a later second.
func (r *remainder) check(until int64) error {
	switch {
	case r.created > until:
		return fmt.Errorf("%w: the AOF has nothing before timestamp %d: it begins with a snapshot of %s (%d), when it was created or last rewritten",
			ErrNotCut, until, time.Unix(r.created, 0).UTC().Format(time.RFC3339), r.created)
	case r.untimed != "":
		return fmt.Errorf("%w: AOF %s has no timestamps for writes that may be later than %d, because aof-timestamp-enabled was off. "+
			"`holdfast backup restore %s --to last-flush` undoes a FLUSHALL or FLUSHDB without them",
			ErrNotCut, filepath.Base(r.untimed), until, filepath.Dir(r.untimed))
	}
	return nil
}

// memberDir returns the directory of the node that an append-only file belongs to, if that node is a member
// of a group, and "" otherwise.
func memberDir(file string) string {
	dir := filepath.Join(filepath.Dir(file), "..")
	if p, _, _ := datadir.ReadPromise(dir); p.Group == "" {
		return ""
	}
	return dir
}
