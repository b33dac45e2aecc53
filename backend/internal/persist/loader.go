package persist

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/damage"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// Loader reads snapshots and append-only files, at startup or in a full resync, and tracks the progress
// for INFO. It is safe for concurrent use.
type Loader struct {
	*engine.State
	NewStore func() (*store.Store, error)
	Demand   func(bytes int64) error // fails if that much memory is not available

	began       atomic.Int64 // start of the current load, in Unix nanoseconds
	total, read atomic.Int64 // bytes to load (0 if unknown) and bytes read so far
	fingerprint atomic.Pointer[string]
}

// Begin starts timing a load of total bytes.
func (l *Loader) Begin(total int64) {
	l.began.Store(time.Now().UnixNano())
	l.Expect(total)
}

// Expect resets the progress to 0 of total bytes.
func (l *Loader) Expect(total int64) {
	l.total.Store(total)
	l.read.Store(0)
}

// Info returns the progress for INFO persistence.
func (l *Loader) Info() info.Load {
	return info.Load{Began: time.Unix(0, l.began.Load()), Total: l.total.Load(), Read: l.read.Load()}
}

// Reader wraps r to update the progress. Reads fail once the node stops.
func (l *Loader) Reader(r io.Reader) io.Reader { return &countingReader{l, r} }

// ReadLog passes the contents of the append-only files to sink.
func (l *Loader) ReadLog(ctx context.Context, dir *aof.Dir, sink aof.Sink) error {
	sum := xxh3.New()
	defer l.setFingerprint(sum)
	return dir.Load(sink, l.Config().AOFLoadTruncated, func(r io.Reader) io.Reader {
		return l.Reader(&delayedReader{l, ctx, io.TeeReader(r, sum)})
	})
}

// Fingerprint returns a replication ID for the files of the last ReadLog or ReadSnapshot. It depends only
// on their contents, so nodes that have loaded copies of the same files get the same ID.
func (l *Loader) Fingerprint() string { return *l.fingerprint.Load() }

func (l *Loader) setFingerprint(sum *xxh3.Hasher) {
	id := fmt.Sprintf("%x%s", sum.Sum128().Bytes(), repl.NoID)[:repl.IDLen]
	l.fingerprint.Store(&id)
}

// Progress describes how much has been read, for status messages.
func (l *Loader) Progress() string {
	read, total := l.read.Load(), l.total.Load()
	if total == 0 {
		return info.Human(read) + " so far"
	}
	return fmt.Sprintf("%d%% of %s", min(100*read/total, 100), info.Human(total))
}

// ReadSnapshot loads a snapshot file into a new store. The error for a damaged file is a *damage.Error.
func (l *Loader) ReadSnapshot(name string) (*store.Store, rdb.Info, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, rdb.Info{}, err
	}
	defer f.Close()
	stat, err := f.Stat()
	if err != nil {
		return nil, rdb.Info{}, err
	}
	fresh, err := l.NewStore()
	if err != nil {
		return nil, rdb.Info{}, err
	}
	l.total.Store(stat.Size())
	sum := xxh3.New()
	defer l.setFingerprint(sum)
	info, err := rdb.LoadUnder(l.Reader(io.TeeReader(f, sum)), fresh, l.Watch(l.Tasks.Context()))
	if err != nil {
		fresh.Close()
		if found := rdb.Diagnose(io.NewSectionReader(f, 0, stat.Size()), err); found != nil {
			err = &damage.Error{File: name, Err: found}
		}
		return nil, info, err
	}
	return fresh, info, nil
}

// Watch returns the hooks that apply key-load-delay and abort a load before it exhausts the memory.
func (l *Loader) Watch(ctx context.Context) rdb.Watch {
	return rdb.Watch{Each: func() error { return l.delay(ctx) }, Take: l.Demand}
}

// delay waits for key-load-delay after each loaded key.
func (l *Loader) delay(ctx context.Context) error {
	if delay := l.Config().KeyLoadDelay; delay > 0 {
		return engine.Sleep(ctx, time.Duration(delay)*time.Microsecond)
	}
	return nil
}

// countingReader counts the bytes that are read. It fails when the node stops.
type countingReader struct {
	l *Loader
	io.Reader
}

func (r *countingReader) Read(p []byte) (int, error) {
	if err := r.l.Tasks.Context().Err(); err != nil {
		return 0, err
	}
	n, err := r.Reader.Read(p)
	r.l.read.Add(int64(n))
	return n, err
}

// delayedReader reads an append-only file until ctx is canceled. It applies key-load-delay once per KiB, as
// an approximation of once per key.
type delayedReader struct {
	l   *Loader
	ctx context.Context
	io.Reader
}

func (r *delayedReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	if r.l.Config().KeyLoadDelay > 0 {
		if err := r.l.delay(r.ctx); err != nil {
			return 0, err
		}
		p = p[:min(len(p), 1<<10)]
	}
	return r.Reader.Read(p)
}
