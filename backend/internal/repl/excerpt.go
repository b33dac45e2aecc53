package repl

import (
	"io"
	"strings"
)

// maxBlank is the largest part of the stream that an Excerpt replaces.
const maxBlank = 64 << 20

// Excerpt is a part of the stream for the backup, from the end of one unit to the end of another. It has fillers in
// place of Pub/Sub messages, which no restore needs.
//
// A node that has loaded a snapshot lacks the stream before it. If that part had no write, as in an idle group,
// an Excerpt has spaces and a PING of the same length in its place. A reader can enter them at the end of any
// original unit, because no unit is shorter than a PING.
type Excerpt struct {
	io.Reader
	From, To uint64
	tail     *Tail // nil for spaces
}

// Reaches reports whether Excerpt can return the stream from the given offset on. The engine lock is held.
func (s *Stream) Reaches(from uint64) bool {
	first, _ := s.log.Window()
	if from >= first {
		return true
	}
	end := s.quietUntil(from)
	return end >= first && end-from <= maxBlank
}

// quietUntil returns the end of a unit up to which no write follows the given offset. It may be lower than from.
func (s *Stream) quietUntil(from uint64) uint64 {
	if notBefore, _, ok := s.stamps.NextWrite(from); ok {
		return notBefore
	}
	return s.log.End()
}

// Excerpt returns about size bytes of the stream, beginning at from and ending at limit or earlier. limit is
// published, and not below from. The result is nil unless Reaches(from). The caller holds the engine lock,
// and closes the Excerpt. Reading needs no lock.
func (s *Stream) Excerpt(from, limit, size uint64) *Excerpt {
	if r := s.log.Reader(from, nil); r != nil {
		tail := &Tail{From: from, end: min(s.log.nextUnitEnd(from+size), limit), r: r.Unlimited()}
		return &Excerpt{padMessages(tail), from, tail.end, tail}
	}
	if !s.Reaches(from) {
		return nil
	}
	to := min(s.quietUntil(from), limit)
	if to == from {
		return &Excerpt{strings.NewReader(""), from, to, nil}
	}
	blank := io.LimitReader(endlessSpaces{}, int64(to-from)-int64(len(pingCommand)))
	return &Excerpt{io.MultiReader(blank, strings.NewReader(pingCommand)), from, to, nil}
}

// Close releases the part of the backlog that is kept for the Excerpt.
func (e *Excerpt) Close() {
	if e.tail != nil {
		e.tail.Close()
	}
}

// nextUnitEnd returns the first recorded end of a unit at or after the given offset, or Everything. Nothing may be
// appended during the call.
func (b *Backlog) nextUnitEnd(from uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := b.first; c != nil; c = c.next.Load() {
		if u := c.firstUnitEnd; u.known && u.at >= from {
			return u.at
		}
	}
	return Everything
}

type endlessSpaces struct{}

func (endlessSpaces) Read(p []byte) (int, error) { return copy(p, spaces), nil }
