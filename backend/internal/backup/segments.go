package backup

import (
	"cmp"
	"fmt"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl"
)

// segmentSize is the number of stream bytes after which a segment ends with the next unit.
const segmentSize = 16 << 20

// flushInterval is the least time between two segments, if the second is uploaded early for a flush.
// Whoever wants to undo a flush looks for it in the backup at once.
const flushInterval = time.Second

// segmentState is the state of uploadSegments. The engine lock guards all but writer.
type segmentState struct {
	writer   archive.SegmentWriter
	caughtUp time.Time // when a segment last took all that was confirmed
	urgent   uint64    // the writes up to this offset do not wait for backup-interval
	busy     bool      // a segment is being uploaded
	err      error
}

// segment is a part of the stream on its way to the store.
type segment struct {
	*repl.Excerpt
	chain *chain
	name  string
	since int64 // the second of its first write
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
			t.wakeSegments.Wait(t.ctx, wait)
		}
	}
	t.locked(func() { t.segments.busy = false })
}

// nextSegment returns the segment that is due, or else how long to wait.
func (t *term) nextSegment() (*segment, time.Duration) {
	t.checkChain()
	t.announce()
	c, limit := t.chain, t.confirmed()
	if c == nil {
		return nil, idlePoll
	}
	if !c.hasSegment() && !c.hasSnapshot() { // an empty segment shows where a chain begins, even if its snapshot never arrives
		limit = min(limit, c.end)
	}
	size := min(segmentSize, t.Stream.Backlog().Capacity()/4)
	switch wait := t.pending(c, limit).dueIn(t.Config().BackupInterval, size, t.isLeaving()); {
	case wait > 0:
		return nil, min(wait, idlePoll)
	case limit < c.end || c.reaches(limit):
		return nil, confirmPoll
	}
	return t.cutSegment(c, limit), 0
}

// cutSegment returns the chain's next segment, or nil if the backlog has just released it.
func (t *term) cutSegment(c *chain, limit uint64) *segment {
	size := min(segmentSize, t.Stream.Backlog().Capacity()/8) // half of what upload keeps in memory, so a full disk stops no segment
	if !c.hasSmall {                                          // every listing downloads one for its header, and pruning deletes the earlier ones
		size, c.hasSmall = 1, true
	}
	excerpt, stamps := t.Stream.Excerpt(c.end, limit, size), t.Stream.Stamps()
	if excerpt == nil {
		c.sending = 0
		return nil
	}
	if c.sending = excerpt.To; excerpt.To == limit {
		t.segments.caughtUp = time.Now()
	}
	unix := cmp.Or(stamps.TimeAt(excerpt.To), stamps.Label(time.Now()))
	since := archive.NoWrite
	if record, _, ok := stamps.NextWrite(excerpt.From); ok && record < excerpt.To {
		since = stamps.TimeAt(record + 1)
	}
	return &segment{excerpt, c, t.dir.Segment(excerpt.From, excerpt.To, unix), since}
}

func (t *term) pending(c *chain, limit uint64) pending {
	stamps := t.Stream.Stamps()
	_, seen, writes := stamps.NextWrite(c.end)
	return pending{
		bytes: limit - min(c.end, limit), required: !c.reaches(max(c.goal, t.segments.urgent)), writes: writes,
		flush: c.end < stamps.FlushEnd(), age: time.Since(seen), sinceLast: time.Since(t.segments.caughtUp),
	}
}

// pending describes the part of the stream that the store lacks.
type pending struct {
	bytes     uint64        // how much of it is confirmed
	required  bool          // it must be uploaded even without a write
	writes    bool          // it has a write
	age       time.Duration // of its first write, or up to a second more
	sinceLast time.Duration // since a segment last took everything
	flush     bool          // one of its writes is a flush
}

// dueIn returns the time until p must be uploaded (rule 2). size is how much may accumulate.
func (p pending) dueIn(interval time.Duration, size uint64, leaving bool) time.Duration {
	switch {
	case p.required, p.bytes >= size, p.writes && leaving:
		return 0
	case p.writes && p.flush:
		return min(interval, flushInterval) - p.sinceLast
	case p.writes:
		return interval - min(p.age, p.sinceLast)
	case p.sinceLast < time.Second: // only the first write of a second wakes the uploader
		return interval
	}
	return idlePoll
}

// upload compresses a segment and stores it. It keeps trying after the chain has broken: the segment still
// extends the old chain, and its success shows that the store is ready for a snapshot.
func (t *term) upload(s *segment) (stored bool) {
	body := t.newSpool(min(2*segmentSize, t.Stream.Backlog().Capacity()/4))
	defer body.close()
	err := t.segments.writer.Write(body, t.history, s.From, s.since, s)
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
		if s.chain.end, s.chain.segment = s.To, s.name; s.chain == t.chain {
			t.retain(s.To)
		}
		t.segments.busy = false
		t.wakeSnapshots.Send()
	})
	return true
}
