package archive

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/repl"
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

// object is a snapshot or a segment, as the listing describes it.
type object struct {
	name     string
	term     Term
	snapshot bool
	from, to uint64 // equal for a snapshot
	time     int64  // from the name, so by the master's clock
	stored   int64  // by the store's clock
	fraction int    // of that second, in nanoseconds
	size     int64
	doubtful bool // see objectstore.Object

	encrypted bool // according to the header of one object of its term
}

// length returns the number of bytes of the stream in o.
func (o *object) length() uint64 { return o.to - o.from }

// parseObject returns false for anything that no master can have named.
func parseObject(listed objectstore.Object) (*object, bool) {
	group, rest, _ := strings.Cut(listed.Name, "/")
	dir, file, _ := strings.Cut(rest, "/")
	term, ok := parseTerm(group, dir)
	o := &object{name: listed.Name, term: term, stored: listed.Modified.Unix(), fraction: listed.Modified.Nanosecond(), size: listed.Size}
	o.doubtful = listed.Doubtful
	if o.doubtful && (dir == objectstore.Unlisted || ok && file == objectstore.Unlisted) {
		o.to, o.time = 1, o.stored+rounding // a segment stands for the term, so that no older one passes for the latest
		return o, true
	}
	return o, ok && group != "" && o.parseFile(file)
}

func parseTerm(group, dir string) (Term, bool) {
	number, id, _ := strings.Cut(dir, "-")
	epoch, err := strconv.ParseUint(number, 10, 64)
	return Term{group, epoch, id}, err == nil && len(id) == repl.IDLen
}

func (o *object) parseFile(file string) bool {
	from, rest, _ := strings.Cut(file, "-")
	to := from
	stamp, ok := strings.CutSuffix(rest, ".rdb")
	if o.snapshot = ok; !ok {
		to, rest, _ = strings.Cut(rest, "-")
		stamp, ok = strings.CutSuffix(rest, ".aof.zst")
	}
	var hasFrom, hasTo bool
	o.from, hasFrom = parseOffset(from)
	o.to, hasTo = parseOffset(to)
	at, err := time.Parse(timeLayout, stamp)
	o.time = at.Unix()
	return ok && hasFrom && hasTo && o.from <= o.to && err == nil
}

func parseOffset(digits string) (uint64, bool) {
	offset, err := strconv.ParseUint(digits, 10, 62)
	return offset, err == nil && len(digits) >= 16
}

// position returns the text that stands for an offset in the term's stream.
func (t Term) position(offset uint64) string { return fmt.Sprintf("%d-%s@%d", t.Epoch, t.ID, offset) }

func parsePosition(text string) (place, error) {
	dir, digits, _ := strings.Cut(text, "@")
	term, ok := parseTerm("", dir)
	offset, err := strconv.ParseUint(digits, 10, 62)
	if err != nil || !ok {
		return place{}, fmt.Errorf("%q is not a position; expected <epoch>-<replication id>@<offset>", text)
	}
	return place{epoch: term.Epoch, id: term.ID, offset: offset}, nil
}

// formatSecond returns a time in a form that a restore accepts as its target.
func formatSecond(unix int64) string { return utc(unix).Format(time.RFC3339) }

func utc(unix int64) time.Time { return time.Unix(unix, 0).UTC() }
