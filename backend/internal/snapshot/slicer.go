package snapshot

import (
	"iter"

	"holdfast/backend/internal/store"
)

// slicer encodes the large keys of a snapshot, one after the other, a slice at a time. The encoder
// runs as a coroutine, so it can pause anywhere in a value and needs no state for that. A key must be
// contiguous in the snapshot, so the small keys that commands add between two slices are deferred.
// The engine lock guards the slicer.
type slicer struct {
	keys     *store.Freezer
	out      *output
	progress *progress

	// The coroutine of the first key; next is nil until it begins.
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool

	running bool // the coroutine runs now
	inKey   bool // what waits in the encoder belongs to the large key
	budget  int  // bytes left of this slice
}

// abandoned is the panic that ends a coroutine in the middle of a value. It must not read on,
// because the store may be closed.
type abandoned struct{}

// begun reports whether a key is partly encoded.
func (s *slicer) begun() bool { return s.next != nil }

// advance encodes about so many bytes. The caller calls flush before it lets commands continue.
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

// flush moves what the encoder has to its place in the output.
func (s *slicer) flush() {
	if s.begun() && !s.inKey {
		s.out.flush(&s.out.deferred)
		return
	}
	s.out.flush(&s.out.ready)
	s.inKey = s.running
}

// full is the function of Encoder.Limit. It lets a slice end within a long string.
func (s *slicer) full() {
	bytes := s.out.enc.Pending()
	s.flush()
	if s.running {
		s.Pace(bytes)
	}
}

// Pace implements store.FrozenReader: it pauses the coroutine at the end of a slice.
func (s *slicer) Pace(bytes int) {
	if s.budget -= bytes; s.budget <= 0 && !s.yield(struct{}{}) {
		panic(abandoned{})
	}
}

// Assist implements store.FrozenReader.
func (s *slicer) Assist(bytes int) {
	before := s.out.encoded()
	s.advance(bytes)
	s.flush()
	s.progress.early.Add(s.out.encoded() - before)
}

// abandon ends the coroutine, if there is one.
func (s *slicer) abandon() {
	if s.begun() {
		s.stop()
	}
}
