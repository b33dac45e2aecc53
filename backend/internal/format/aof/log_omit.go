package aof

// writeOmitting writes the first units of stream, which begins at the Log's position, without their
// messages. It returns how many bytes of the stream it has covered.
func (l *Log) writeOmitting(stream [][]byte) (int, error) {
	o := &l.omitter
	defer o.release()
	kept := o.pass(stream, l.tally.length > 0)
	if len(kept) == 0 && !l.torn {
		if err := l.checkEnd(); err != nil {
			return 0, err
		}
		before := l.tally.omitted()
		raised, err := l.tally.raise(l.file, l.size, o.pending, l.line[:])
		if err != nil {
			return 0, err
		}
		if raised {
			l.decoy.drift += l.tally.omitted() - before
			l.tally.covers, l.tally.raised = l.tally.covers+uint64(o.read), true
			l.wrote(false)
			return o.read, nil
		}
	}
	return o.read, l.appendOmitting(kept, o.pending, o.omitted+o.pending.omitted())
}

// appendOmitting appends kept and then a tally for end. Together they omit so many bytes.
func (l *Log) appendOmitting(kept [][]byte, end lull, omitted uint64) error {
	decoy, pieces, last := l.decoy, l.pieces[:0], l.tally
	if len(kept) > 0 {
		pieces, last = l.appendStamp(pieces), tally{}
	}
	if from := l.cfg.Source.Pos(); omitted > 0 && !decoy.set {
		pieces = append(pieces, decoy.appendPlace(nil, Place{Offset: from, Epoch: l.cfg.Messages.EpochAt(from)}))
	}
	pieces = append(pieces, kept...)
	var next tally
	if end != (lull{}) {
		var text []byte
		next, text = last.next(end, l.line[:])
		pieces = append(pieces, text)
	}
	l.pieces = pieces
	if err := l.put(pieces, len(kept) > 0); err != nil {
		return err
	}
	decoy.drift += omitted
	next.sum, next.covers = l.tally.sum, uint64(l.omitter.read)
	l.decoy, l.tally = decoy, next
	return nil
}

// Messages is what a Log needs to omit Pub/Sub messages.
type Messages struct {
	// End returns the offset after which the published stream has no messages. The Log writes that part
	// without parsing it.
	End func() uint64
	// EpochAt returns the epoch that an offset belongs to.
	EpochAt func(offset uint64) uint64
	// Durable reports whether a position must be on disk before it is acknowledged (as with write-acks-durable).
	// Otherwise the policy Always does not sync for messages.
	Durable func() bool
	// Drift is by how many bytes earlier releases fall short when they count the offset of the existing files.
	Drift uint64
}
