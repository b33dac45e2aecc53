package check

import (
	"fmt"
	"path/filepath"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/member"
)

// remainder follows what would remain of the files after a truncation at a time, to find out whether all of it is
// known to be from that time or earlier.
type remainder struct {
	created int64  // Unix time of the snapshot; 0 if there is none
	stamped bool   // a command has a timestamp
	untimed string // the file with the last write, if no timestamp bounds that write's time; "" otherwise
}

func (k *remainder) unit(file string, u *aof.Unit) {
	if u.Stamp != 0 { // reading stops at the first timestamp that is too late
		k.untimed, k.stamped = "", true
	} else if u.Writes() {
		k.untimed = file
	}
}

// doubt returns an error if a truncation at until may keep data from a later second.
func (k *remainder) doubt(until int64) error {
	switch {
	case k.created > until:
		return fmt.Errorf("%w: the AOF has nothing before timestamp %d: it begins with a snapshot of %s (%d), when it was last rewritten",
			ErrNotCut, until, time.Unix(k.created, 0).UTC().Format(time.RFC3339), k.created)
	case k.untimed != "":
		return fmt.Errorf("%w: AOF %s has no timestamps for writes that may be later than %d, because aof-timestamp-enabled was off. "+
			"`holdfast backup restore %s --to last-flush` undoes a FLUSHALL or FLUSHDB without them",
			ErrNotCut, filepath.Base(k.untimed), until, filepath.Dir(k.untimed))
	}
	return nil
}

// memberDir returns the directory of the node that an append-only file belongs to, if that node is a member
// of a group, and "" otherwise.
func memberDir(file string) string {
	dir := filepath.Join(filepath.Dir(file), "..")
	if p, _, _ := member.ReadPromise(dir); p.Group == "" {
		return ""
	}
	return dir
}
