package backup

import (
	"fmt"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl"
)

// segmentSize is the number of stream bytes after which a segment ends with the next unit.
const segmentSize = 16 << 20

// segmentState belongs to uploadSegments. The engine lock guards all but writer.
type segmentState struct {
	writer   archive.SegmentWriter
	caughtUp time.Time // when a segment last took all that was confirmed
	busy     bool      // a segment is being uploaded
	err      error
}

// segment is a part of the stream on its way to the store.
type segment struct {
	*repl.Excerpt
	chain *chain
	name  string
}

// uploadSegments uploads the stream until the term has ended and its remainder is stored.
func (t *term) uploadSegments() {
	for over := false; !over && t.ctx.Err() == nil; {
		var next *segment
		var wait time.Duration
		t.locked(func() {
			next, wait = t.nextSegment()
			t.segments.busy, over = next != nil, t.ended
		})
		switch {
		case next != nil:
			over = !t.upload(next) && over
		case !over:
			t.stirred.wait(t.ctx, wait)
		}
	}
	t.locked(func() { t.segments.busy = false })
}

// nextSegment returns the segment that is due, or else how long to wait.
func (t *term) nextSegment() (*segment, time.Duration) {
	t.checkChain()
	t.announce()
	c, stamps := t.chain, t.Stream.Stamps()
	if c == nil {
		return nil, idlePoll
	}
	p := pending{bytes: t.Stream.Published() - min(c.end, t.Stream.Published()), owed: !c.reaches(c.goal)}
	if _, seen, ok := stamps.NextWrite(c.end); ok {
		p.writes, p.age = true, min(time.Since(seen), time.Since(t.segments.caughtUp))
	}
	size, limit := min(segmentSize, t.Stream.Backlog().Capacity()/4), t.confirmed()
	if wait := p.dueIn(t.Config().BackupInterval, size, t.hurries()); wait > 0 {
		return nil, min(wait, idlePoll)
	}
	if limit < c.end || c.reaches(limit) {
		return nil, confirmPoll
	}
	excerpt := t.Stream.Excerpt(c.end, limit, segmentSize)
	if excerpt == nil { // the governor has just shrunk the backlog
		return nil, 0
	}
	if c.sending = excerpt.To; excerpt.To == limit {
		t.segments.caughtUp = time.Now()
	}
	unix := stamps.TimeAt(excerpt.To)
	if unix == 0 {
		unix = stamps.Label(time.Now())
	}
	return &segment{excerpt, c, t.dir.Segment(excerpt.From, excerpt.To, unix)}, 0
}

// pending describes the part of the stream that the store lacks.
type pending struct {
	bytes  uint64
	owed   bool          // it must be uploaded even without a write
	writes bool          // it has a write
	age    time.Duration // of its first write
}

// dueIn returns the time until p must be uploaded (rule 2). size is how much may accumulate.
func (p pending) dueIn(interval time.Duration, size uint64, hurry bool) time.Duration {
	switch {
	case p.owed, p.bytes >= size, p.writes && hurry:
		return 0
	case p.writes:
		return interval - p.age
	}
	return idlePoll
}

// upload compresses a segment and stores it. It keeps trying after the chain has broken: the segment still
// extends the old chain, and its success shows that the store is ready for a snapshot.
func (t *term) upload(s *segment) (stored bool) {
	body := &spool{dir: t.Config().Dir, memory: 2 * segmentSize}
	defer body.close()
	err := t.segments.writer.Write(body, t.history, s.From, s)
	s.Close()
	if err != nil {
		t.locked(func() {
			s.chain.sending = 0
			t.report(&t.segments.err, fmt.Errorf("cannot prepare a segment: %w", err))
		})
		_ = engine.Sleep(t.ctx, quickRetry)
		return false
	}
	if !t.retry(&t.segments.err, quickRetry, func() error { return t.put(s.name, body) }, nil) {
		return false
	}
	t.locked(func() {
		if s.chain.end, s.chain.marked = s.To, true; s.chain == t.chain {
			t.retain(s.To)
		}
		t.segments.busy = false
		t.roused.send()
	})
	return true
}
