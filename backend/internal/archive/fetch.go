package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"sync"
	"time"

	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/objectstore"
)

const (
	maxRequests = 32       // segments that are read at a time
	maxAhead    = 64 << 20 // bytes of stream in them; a larger segment is read alone

	retries    = 3
	firstPause = 100 * time.Millisecond // before a retry; it doubles
)

// damage is the error for an object that is missing, or is not what its name says.
type damage struct {
	object *object
	cause  error
}

// deleted reports whether the object has gone since it was listed.
func (d *damage) deleted() bool { return errors.Is(d.cause, fs.ErrNotExist) }

func (d *damage) Error() string {
	if d.deleted() {
		return fmt.Sprintf("the object %s is missing", d.object.name)
	}
	return fmt.Sprintf("the object %s is damaged (%v)", d.object.name, d.cause)
}

// download reads an object. After an error of the store it opens the object again, and continues at the same byte.
type download struct {
	ctx      context.Context
	store    objectstore.Store
	object   *object
	body     io.ReadCloser // nil until the first Read, and after an error
	offset   int64
	failures int
	err      error // why it gave up
}

func (d *download) Read(p []byte) (n int, err error) {
	for d.err == nil && n == 0 && len(p) > 0 {
		n, err = d.attempt(p)
		if d.offset += int64(n); err == nil || err == io.EOF {
			return n, err
		}
		d.close()
		d.err = d.pause(err)
	}
	return n, d.err
}

func (d *download) attempt(p []byte) (int, error) {
	if err := d.ctx.Err(); err != nil {
		return 0, err
	}
	if d.body == nil {
		body, err := d.store.Get(d.ctx, d.object.name)
		if err != nil {
			return 0, err
		}
		d.body = body
		if _, err := io.CopyN(io.Discard, body, d.offset); err != nil {
			return 0, err
		}
	}
	return d.body.Read(p)
}

// pause waits for the next attempt, or returns the error with which the download ends.
func (d *download) pause(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return &damage{d.object, err}
	}
	if d.failures++; d.failures > retries {
		return fmt.Errorf("cannot read %s: %w", d.object.name, err)
	}
	select {
	case <-time.After(firstPause << (d.failures - 1)):
		return nil
	case <-d.ctx.Done():
		return context.Cause(d.ctx)
	}
}

func (d *download) close() {
	if d.body != nil {
		_ = d.body.Close() // nothing was written
		d.body = nil
	}
}

// KeyedStore is a store with the private keys of its objects. Open accepts it like any other.
type KeyedStore struct {
	objectstore.Store
	Keys encryption.Identities
}

func (d *download) decrypt() (io.Reader, encryption.Label, error) {
	keyed, _ := d.store.(KeyedStore)
	return keyed.Keys.Decrypt(d)
}

// classify turns an error from decoding the download into damage, unless the store or a missing key caused it.
func (d *download) classify(err error) error {
	if err == nil || d.err != nil {
		return d.err
	} else if errors.Is(err, encryption.ErrKey) {
		return fmt.Errorf("cannot read %s: %w", d.object.name, err)
	}
	return &damage{d.object, err}
}

// fetched is a piece with its bytes, or with the reason why they are not available.
type fetched struct {
	piece
	segment
	err error
}

func fetchOne(ctx context.Context, store objectstore.Store, p piece) fetched {
	d := &download{ctx: ctx, store: store, object: p.object}
	defer d.close()
	s, err := decodeSegment(p.object, d)
	if err = d.classify(err); err != nil {
		return fetched{piece: p, segment: s, err: err}
	}
	s.stream = s.stream[p.from-p.object.from : p.to-p.object.from]
	return fetched{piece: p, segment: s}
}

// fetch yields pieces of segments in order. It reads ahead, because the store's latency would otherwise
// dominate. Its goroutines have ended when the loop over it has.
func fetch(ctx context.Context, store objectstore.Store, pieces []piece) iter.Seq[fetched] {
	return func(yield func(fetched) bool) {
		var workers sync.WaitGroup
		defer workers.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var results [maxRequests]chan fetched
		next, ahead := 0, uint64(0)
		for i, p := range pieces {
			for ; next == i || next < min(len(pieces), i+maxRequests) && ahead+pieces[next].object.length() <= maxAhead; next++ {
				result, wanted := make(chan fetched, 1), pieces[next]
				results[next%maxRequests], ahead = result, ahead+wanted.object.length()
				workers.Go(func() { result <- fetchOne(ctx, store, wanted) })
			}
			if !yield(<-results[i%maxRequests]) {
				return
			}
			ahead -= p.object.length()
		}
	}
}
