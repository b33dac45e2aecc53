// Package objectstore stores immutable objects under names: in a bucket of an S3-compatible service, or in a
// directory. It knows nothing of what they contain.
//
// A request to S3 fails when it makes no progress for stallTimeout. A node repeats it briefly, and a command for
// minutes (see retrier). A call on a directory cannot end while the kernel blocks it, as a hard NFS mount does
// when its server is gone.
package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"
)

// ErrUnreadable is wrapped by the error for an object that a working store does not return: it is in cold storage,
// access to it or to its key is denied, or its disk fails. Only a read of another object shows whether all are affected.
var ErrUnreadable = errors.New("an object cannot be read")

// Store holds objects. A name is a path with slashes, relative to the store's URL, in which no element is
// empty or begins with a dot. All methods are safe for concurrent use, and end when their context does.
type Store interface {
	// Put stores size bytes of body. The object appears completely or not at all, and is durable when Put
	// returns nil. Repeating a Put is no error, even if the store refuses to overwrite.
	Put(ctx context.Context, name string, body io.ReaderAt, size int64) error
	// Get opens an object. The error wraps fs.ErrNotExist if there is none.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// Stat returns the error that Get would, without a download.
	Stat(ctx context.Context, name string) error
	// Entries returns the sorted names directly below dir, relative to it. Those of directories end with a slash.
	Entries(ctx context.Context, dir string) ([]string, error)
	// List returns the objects below a directory, or all of them if dir is empty, sorted by name.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete removes objects, in the given order. One that does not exist is no error. It continues after those that
	// are locked, unless they are very many, and returns the first error.
	Delete(ctx context.Context, names ...string) error
}

// Unlisted is the name of the one object that List shows in a subdirectory that it may not read.
const Unlisted = "*"

// Object describes a stored object.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time // by the store's clock
	Doubtful bool      // the listing suggests that it cannot be read; Stat tells
}

// validName reports whether an object may have the name. Such a name cannot lead out of the store.
func validName(name string) bool {
	return fs.ValidPath(name) && name[0] != '.' && !strings.Contains(name, "/.")
}

func checkNames(names ...string) error {
	for _, name := range names {
		if !validName(name) {
			return fmt.Errorf("%q is not a valid name for an object", name)
		}
	}
	return nil
}

// listPrefix returns what the names below a directory begin with.
func listPrefix(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	dir = strings.TrimSuffix(dir, "/")
	return dir + "/", checkNames(dir)
}

// copyBuffer is how much copyBody copies between two looks at its context.
const copyBuffer = 256 << 10

// copyBody copies all of body to w. It fails if body is shorter than its size, or when ctx ends.
func copyBody(ctx context.Context, w io.Writer, body *io.SectionReader) error {
	buffer := make([]byte, min(body.Size(), copyBuffer))
	for done := int64(0); done < body.Size() && ctx.Err() == nil; {
		chunk := buffer[:min(body.Size()-done, copyBuffer)]
		if n, err := body.ReadAt(chunk, done); n < len(chunk) {
			return fmt.Errorf("reading the data to store, at byte %d of %d: %w", done+int64(n), body.Size(), err)
		}
		if _, err := w.Write(chunk); err != nil {
			return err
		}
		done += int64(len(chunk))
	}
	return ctx.Err()
}
