package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/datadir"
	"holdfast/conf"
)

// maxSeen bounds the replication ids in a segment's header.
const maxSeen = 16

// origin is the evidence that tells this node from one of a clone (rule 8). The engine lock guards it.
type origin struct {
	seen     []string // see archive.SegmentWriter; only in memory, so that no copy of the disk has it
	copyFile string   // if the disk is a copy, the file that remembers it until the store has a master in seen
}

// load must precede the renewal of the node's ID, which hides that dir is a copy.
func (o *origin) load(dir string) error {
	file := filepath.Join(dir, "backup-copied")
	if _, err := os.Stat(file); err == nil {
		o.copyFile = file
	} else if _, err := datadir.ReadID(dir); errors.Is(err, datadir.ErrCopied) {
		o.copyFile = file
		return conf.WriteAtomic(file, nil, 0o600)
	}
	return nil
}

// NoteMaster is called when the node begins to replicate, or to lead. A replica without a group does not count: if
// it is promoted, nothing ends its master. The engine lock is held.
func (u *Uploader) NoteMaster(self bool) {
	if o, id := &u.origin, u.Stream.History().ID; (self || u.Role.Managed) && !slices.Contains(o.seen, id) {
		o.seen = append(o.seen[max(0, len(o.seen)+1-maxSeen):], id)
	}
}

// forgetCopy is called when the store has a master's directory. If that master was a copy too, its marker came first.
func (u *Uploader) forgetCopy(master archive.Term) {
	var file string
	u.locked(func() {
		if slices.Contains(u.origin.seen, master.ID) {
			file, u.origin.copyFile = u.origin.copyFile, ""
		}
	})
	if file != "" {
		_ = os.Remove(file) // if it stays, the next start forgets it again
	}
}
