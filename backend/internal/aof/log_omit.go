package aof

// writeOmitting writes the first units of stream, which begins at the Log's position, without their
// messages. It returns how many bytes of the stream it has covered.
func (l *Log) writeOmitting(stream [][]byte) (int, error) {
	o := &l.omitter
	defer o.release()
	kept := o.pass(stream)
	if len(kept) == 0 && !l.torn {
		raised, err := l.tally.raise(l.file, o.pending, l.line[:])
		if err != nil {
			return 0, err
		}
		if raised {
			l.decoy.drift += o.omitted
			l.wrote(false)
			return o.read, nil
		}
	}
	decoy, pieces, last := l.decoy, l.pieces[:0], l.tally
	if len(kept) > 0 {
		pieces, last = l.appendStamp(pieces), tally{}
	}
	if from := l.cfg.Source.Pos(); o.omitted > 0 && !decoy.set {
		pieces = append(pieces, decoy.appendPlace(nil, Place{Offset: from, Epoch: l.cfg.Messages.EpochAt(from)}))
	}
	pieces = append(pieces, kept...)
	var next tally
	if o.pending > 0 {
		next = last.next(o.pending)
		pieces = append(pieces, appendOmitted(l.line[:0], next.size, next.width))
	}
	l.pieces = pieces
	if err := l.put(pieces, len(kept) > 0); err != nil {
		return 0, err
	}
	next.at = l.size - int64(next.length())
	decoy.drift += o.omitted
	l.decoy, l.tally = decoy, next
	return o.read, nil
}

// Messages is what a Log needs to omit Pub/Sub messages.
type Messages struct {
	// End returns the offset after which the published stream has no messages. The Log writes that part
	// without parsing it.
	End func() uint64
	// EpochAt returns the epoch that an offset belongs to.
	EpochAt func(offset uint64) uint64
	// Durable reports whether a position must be on disk before it is acknowledged (write-acks-durable).
	// Otherwise appendfsync always does not sync for messages.
	Durable func() bool
	// Drift is by how many bytes earlier releases fall short when they count the offset of the existing files.
	Drift uint64
}
