package snapshot

import (
	"iter"

	"holdfast/backend/internal/store"
)

// slicer encodes the large keys of a snapshot one after the other, in short slices of work between
// which commands run. The encoder runs as a coroutine, so it can pause anywhere in a value without
// saving its position. A key must be contiguous in the snapshot, so small keys that are encoded
// between two slices are held back until the large key is complete. The engine lock guards the slicer.
type slicer struct {
	keys     *store.Freezer
	out      *output
	progress *progress

	// These functions control the coroutine (iter.Pull) that encodes the first queued large key. The
	// field next is nil until the coroutine starts.
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool

	running bool // true while the coroutine that encodes a large key is executing rather than paused
	inKey   bool // the encoder's buffered bytes belong to the large key, not to small keys
	budget  int  // bytes that the coroutine may still encode before it pauses
}

// abandoned is the panic value that unwinds the encoding coroutine when a snapshot is aborted in the
// middle of a value. The coroutine must not read on, because the store may be closed.
type abandoned struct{}

// begun reports whether a key is partly encoded.
func (s *slicer) begun() bool { return s.next != nil }

// advance encodes about the given number of bytes of the queued large keys. The caller must call flush
// before it lets commands run again.
func (s *slicer) advance(bytes int) {
	for s.budget = bytes; s.budget > 0 && s.keys.Len() > 0; {
		if !s.inKey {
			s.flush()
		}
		if !s.begun() {
			s.next, s.stop = iter.Pull(s.encodeFirst)
		}
		s.running, s.inKey = true, true
		_, more := s.next()
		s.running = false
		if !more {
			s.finish()
		}
	}
}

func (s *slicer) encodeFirst(yield func(struct{}) bool) {
	defer func() {
		if p := recover(); p != nil && p != (abandoned{}) {
			panic(p)
		}
	}()
	s.yield = yield
	s.out.enc.Frozen(s.keys.First())
	for !s.keys.ReleaseFirst(tidyStep) {
		s.Pace(tidyStep)
	}
}

func (s *slicer) finish() {
	s.budget -= s.out.enc.Pending()
	s.flush()
	s.next = nil
	s.out.resume()
	s.progress.done.Add(1)
}

// flush moves the encoder's buffered bytes to the output. While a large key is partly encoded, the
// bytes of other keys go to the deferred queue, so that the large key stays contiguous.
func (s *slicer) flush() {
	if s.begun() && !s.inKey {
		s.out.flush(&s.out.deferred)
		return
	}
	s.out.flush(&s.out.ready)
	s.inKey = s.running
}

// full is called by the encoder when its buffer is full (see Encoder.Limit). It flushes the buffer,
// and lets the coroutine pause in the middle of a long string.
func (s *slicer) full() {
	bytes := s.out.enc.Pending()
	s.flush()
	if s.running {
		s.Pace(bytes)
	}
}

// Pace implements store.FrozenReader. It deducts bytes from the budget, and pauses the encoding
// coroutine when the budget is used up.
func (s *slicer) Pace(bytes int) {
	if s.budget -= bytes; s.budget <= 0 && !s.yield(struct{}{}) {
		panic(abandoned{})
	}
}

// Assist implements store.FrozenReader. It encodes about the given number of bytes of the queued large
// keys during a command, so that old data kept only for the snapshot can be freed.
func (s *slicer) Assist(bytes int) {
	before := s.out.encoded()
	s.advance(bytes)
	s.flush()
	s.progress.early.Add(s.out.encoded() - before)
}

// abandon stops the coroutine that is encoding a large key, if one has been started.
func (s *slicer) abandon() {
	if s.begun() {
		s.stop()
	}
}
