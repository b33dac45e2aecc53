package archive

import (
	"fmt"
	"time"
)

// Term is the directory of one master's objects.
type Term struct {
	Group string // the group's id or, for a node without a group, the lineage of its data
	Epoch uint64
	ID    string // the master's replication id
}

// timeLayout is the form of the times in names, which are in UTC.
const timeLayout = "20060102T150405Z"

// Dir returns the name of the directory.
func (t Term) Dir() string { return fmt.Sprintf("%s/%d-%s", t.Group, t.Epoch, t.ID) }

// Snapshot returns the name of a snapshot that was taken at the given offset, within the given second.
func (t Term) Snapshot(offset uint64, unix int64) string {
	return fmt.Sprintf("%s/%016d-%s.rdb", t.Dir(), offset, time.Unix(unix, 0).UTC().Format(timeLayout))
}

// Segment returns the name of the segment that holds the stream between two offsets. unix is the time of the
// last hf:backup record before its end.
func (t Term) Segment(from, to uint64, unix int64) string {
	return fmt.Sprintf("%s/%016d-%016d-%s.aof.zst", t.Dir(), from, to, time.Unix(unix, 0).UTC().Format(timeLayout))
}
