// Package objectstore stores immutable objects under names: in a bucket of an S3-compatible service, or in a
// directory. It knows nothing of what they contain.
package objectstore

import (
	"context"
	"io"
	"time"
)

// Store holds objects. A name is a path with slashes, relative to the store's URL. All methods are safe for
// concurrent use, and end when their context does.
type Store interface {
	// Put stores size bytes of body. The object appears completely or not at all, and is durable when Put
	// returns nil.
	Put(ctx context.Context, name string, body io.ReaderAt, size int64) error
	// Get opens an object. The error wraps fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects below a directory, or all of them if dir is empty, sorted by name.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete removes objects, in the given order. One that does not exist is no error.
	Delete(ctx context.Context, names ...string) error
}

// Object describes a stored object.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time // by the store's clock
}
