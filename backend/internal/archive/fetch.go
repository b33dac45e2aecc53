package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"sync"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/encryption"
)

const (
	maxRequests = 32       // segments that are read at a time
	maxAhead    = 64 << 20 // bytes of stream in them; a larger segment is read alone
)

// damage is the error for an object that is missing, cannot be read, or is not what its name says.
type damage struct {
	object *object
	cause  error
}

// deleted reports whether the object has gone since it was listed.
func (d *damage) deleted() bool { return errors.Is(d.cause, fs.ErrNotExist) }

// unreadable reports whether the store withholds the object, which may well be intact.
func (d *damage) unreadable() bool { return errors.Is(d.cause, objectstore.ErrUnreadable) }

// Is matches only ErrUnreadable, because a decoder would take other causes for its own errors.
func (d *damage) Is(target error) bool { return target == objectstore.ErrUnreadable && d.unreadable() }

func (d *damage) Error() string {
	if d.unreadable() {
		return d.cause.Error()
	} else if d.deleted() {
		return fmt.Sprintf("the object %s is missing", d.object.name)
	}
	return fmt.Sprintf("the object %s is damaged (%v)", d.object.name, d.cause)
}

// download reads an object, and keeps the store's errors apart from those of a decoder.
type download struct {
	ctx    context.Context
	store  objectstore.Store
	object *object
	body   io.ReadCloser // nil until the first Read
	err    error         // of the store, which has repeated what is worth repeating
}

func (d *download) Read(p []byte) (n int, err error) {
	err = cmp.Or(d.err, d.ctx.Err())
	if err == nil && d.body == nil {
		d.body, err = d.store.Get(d.ctx, d.object.name)
	}
	if err == nil {
		n, err = d.body.Read(p)
	}
	if err != io.EOF {
		d.err = err
	}
	return n, err
}

func (d *download) close() {
	if d.body != nil {
		_ = d.body.Close() // nothing was written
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

// classify turns an error from decoding the download into damage, unless a failing store or a missing key caused it.
func (d *download) classify(err error) error {
	switch found := (&damage{d.object, cmp.Or(d.err, err)}); {
	case found.cause == nil:
		return nil
	case found.deleted(), found.unreadable(), d.err == nil && !errors.Is(err, encryption.ErrKey):
		return found
	}
	return fmt.Errorf("cannot read %s: %w", d.object.name, cmp.Or(d.err, err))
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
