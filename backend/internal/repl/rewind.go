package repl

import "slices"

// Rewind is like Reset to an earlier offset, after which no data has changed. It keeps the stream before that offset,
// which the backup or a standby may need if this node becomes the master again.
func (s *Stream) Rewind(h *History, pos uint64, db int) {
	s.log.truncate(pos)
	s.stamps.truncate(pos)
	s.messagesEnd.Store(min(s.MessagesEnd(), pos))
	s.fillerEnd.Store(min(s.FillerEnd(), pos))
	s.restart(h, db)
}

// truncate drops all readers, and the bytes after pos. A dropped reader may still be passing through the chunks, so
// they stay as they are, and a new list borrows their bytes.
func (b *Backlog) truncate(pos uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.first
	b.reset(pos)
	var head chunk
	last := &head
	for ; old != nil && old.start < pos; old = old.next.Load() {
		c := &chunk{start: old.start, buf: old.buf[:min(uint64(len(old.buf)), pos-old.start)], borrowed: true}
		if old.firstUnitEnd.at < pos {
			c.firstUnitEnd = old.firstUnitEnd
		}
		last.next.Store(c)
		last = c
	}
	last.next.Store(b.tail)
	b.first = head.next.Load()
	b.measure()
}

// truncate forgets the stream after pos. The writes that follow have no known time until the next stamp.
func (p *Stamps) truncate(pos uint64) {
	p.records = slices.DeleteFunc(p.records, func(r stamp) bool { return r.at >= pos })
	p.writeEnd, p.flushEnd, p.earliest = min(p.writeEnd, pos), min(p.flushEnd, pos), min(p.earliest, pos+1)
	p.resets++
	p.SetUploaded(min(p.uploaded, pos))
	p.noteTerm(pos)
}
