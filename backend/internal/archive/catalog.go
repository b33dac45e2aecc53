package archive

import (
	"context"
	"errors"
	"io"
	"time"

	"holdfast/backend/internal/objectstore"
	"holdfast/backend/internal/repl"
)

// ErrRetry is wrapped by an error of Timeline.Read if other objects restore the same point. The next Read
// uses those.
var ErrRetry = errors.New("other objects restore the same point")

// Catalog is the Timeline of one group in a backup.
type Catalog struct{ group string }

// Open returns a Timeline for each group in a store, the most recently written last.
func Open(ctx context.Context, store objectstore.Store) ([]Timeline, error) { return nil, nil }

// Load lists the objects of one group.
func Load(ctx context.Context, store objectstore.Store, group string) (*Catalog, error) {
	return &Catalog{group}, nil
}

// Continuation says where a master's stream ends in the backup.
type Continuation struct {
	End      uint64    // the highest offset of the stream that can be restored
	Snapshot time.Time // of the newest snapshot that End builds on
	Time     time.Time // of the last write before End
}

// Continuation returns how much the backup has of a stream with the history h, up to offset.
func (c *Catalog) Continuation(h *repl.History, offset uint64) (_ Continuation, ok bool) {
	return Continuation{}, false
}

// Retention says what a master keeps.
type Retention struct {
	Period    time.Duration // backup-retention; 0 keeps everything
	Now       time.Time     // by the node's clock
	Snapshots int           // the least number of snapshots to keep
	History   *repl.History // of the master

	SnapshotInterval time.Duration
}

// Expired returns the names of the objects to delete.
func (c *Catalog) Expired(p Retention) []string { return nil }

func (c *Catalog) Group() string   { return c.group }
func (c *Catalog) Ranges() []Range { return nil }
func (c *Catalog) Resolve(context.Context, Target) (Point, error) {
	return Point{}, errors.ErrUnsupported
}
func (c *Catalog) Verify(context.Context, io.Writer) []error { return nil }
func (c *Catalog) Read(context.Context, Point, io.Writer) (io.ReadCloser, error) {
	return nil, errors.ErrUnsupported
}
