package archive

import (
	"context"
	"io"
	"time"

	"holdfast/backend/resp"
)

// Timeline is the restorable history of one group: in a backup, or in a node's directory.
type Timeline interface {
	// Group returns the id of the group.
	Group() string
	// Ranges returns the times that can be restored, in the order of the history.
	Ranges() []Range
	// Resolve returns the point that a target stands for. If it cannot be restored, the error says why.
	Resolve(ctx context.Context, t Target) (Point, error)
	// Read returns the data at a point as input for aof.ReadStream: a snapshot, if there is one, and then
	// commands. The reader fails rather than ending early or returning damaged data. It reports the stored
	// bytes that it has read, of Point.Bytes, to progress.
	Read(ctx context.Context, p Point, progress io.Writer) (io.ReadCloser, error)
	// Verify reads everything that is stored, and returns an error for each damaged part. Afterwards Ranges
	// excludes those parts, as it does after Resolve or Read has found one.
	Verify(ctx context.Context, progress io.Writer) []error
}

// History extends Timeline, which other programs may implement, and which therefore cannot gain methods.
type History interface {
	Timeline
	// Compare returns the overlap with the master that has the given INFO. position may be empty.
	Compare(position string, master resp.Info) Overlap
	// FindKey prints, oldest first, the gaps and the commands that changed a key in any database. It continues past
	// data that is missing or cannot be read, and then returns an error.
	FindKey(ctx context.Context, key string, out io.Writer) error
	// Branch describes the writer. It is zero for a node's files.
	Branch() Branch
}

// StoredHistory is a History in a store. Catalog describes its methods.
type StoredHistory interface {
	History
	Excluded() error
	VerifyListing(context.Context) error
	Dismiss(context.Context) error
	Keep(context.Context) error
}

// Range is a period without a gap. Each second from From to To can be restored.
type Range struct {
	From, To            time.Time
	Snapshots, Segments int
	Bytes               int64  // as stored
	End                 string // the position at its end
	Undone              bool   // a failover has discarded these writes, so only their position restores them
	Encrypted           bool   // all of its objects are encrypted
}

// Target says what to restore. The zero value is the latest state.
type Target struct {
	Time      time.Time  // the state at the beginning of this second
	LastFlush bool       // the state just before the last FLUSHALL or FLUSHDB
	Position  string     // a Point.Position or Range.End
	Of        *Selection // for LastFlush: only flushes of these keys count
}

// Point is a fixed position in a history, at the end of a unit.
type Point struct {
	Position  string    // <epoch>-<replication id>@<offset>
	Time      time.Time // the second of the last write before it; zero if unknown
	Bytes     int64     // the size of what Timeline.Read reads, as stored
	Flush     string    // for Target.LastFlush, the command that follows: "FLUSHALL" or "FLUSHDB in database 3"
	FlushTime time.Time // the second of that command; zero if unknown
	Warnings  []string  // sentences for the operator

	// These are set only for a node's own files.
	Files     string    // path of the manifest or snapshot that has the position
	FilesTime time.Time // when the files with the furthest position were last written
	FilesEnd  uint64    // the replication offset at their end

	// These save Read a second scan of those files.
	in *nodeHistory
	at place
}
