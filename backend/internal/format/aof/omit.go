package aof

// omitter removes Pub/Sub messages from the replication stream on its way to the file:
//
//  1. A unit that has only messages and marks is omitted whole. One annotation stands for all such units
//     in a row.
//  2. Any other transaction loses only its messages. Its annotation precedes EXEC, so that it counts if
//     and only if the transaction is complete.
//  3. A filler (see package repl) counts as a message.
//  4. Of the hf:confirmed records between messages, only the last stays (see lull).
//
// The omitter reads only headers and names. It copies short commands, and refers to long ones.
type omitter struct {
	in      cursor
	out     [][]byte
	text    []byte    // backs the copied parts of out
	copied  int       // length of the part of text that is in out
	kept    []stretch // the commands to keep of the current unit
	pending lull      // what follows the last unit that was kept
	lulled  bool      // a message precedes the current unit, with at most reports in between

	read    int    // bytes of the stream that the last pass has covered
	omitted uint64 // how many of them it has omitted, apart from pending
}

// stretch is a part of the stream.
type stretch struct {
	from cursor
	size int
}

func (s stretch) String() (text string) {
	for len(text) < s.size && s.from.more() {
		text += string(s.from.take(s.size - len(text)))
	}
	return text
}

const (
	copyBelow = 4 << 10   // size in bytes from which a stretch is not copied
	passBytes = 256 << 10 // a pass ends once it has copied so much
)

// pass reads whole units from the beginning of stream, and returns what to write for them, except
// o.pending. lulled says that the file ends with a lull. The result is valid until the next call.
func (o *omitter) pass(stream [][]byte, lulled bool) [][]byte {
	if cap(o.text) > 2*passBytes {
		o.text, o.kept = nil, nil
	}
	*o = omitter{in: cursor{pieces: stream}, out: o.out[:0], text: o.text[:0], kept: o.kept, lulled: lulled}
	for o.in.more() && len(o.text) < passBytes && len(o.out) < maxPieces/2 {
		if size := floodSize(o.in.rest); size > 0 {
			o.in.take(size)
			o.extendLull(lull{before: uint64(size)})
		} else {
			o.unit()
		}
	}
	o.read = o.in.at
	o.endCopy()
	return o.out
}

// release drops the references to the backlog.
func (o *omitter) release() {
	clear(o.out)
	o.in = cursor{}
}

// unit handles the next command or transaction.
func (o *omitter) unit() {
	start, omitted, needed := o.in.at, uint64(0), false
	o.kept = o.kept[:0]
	var last stretch
	var kind cmdKind
	for multi, open := false, true; open && o.in.more(); {
		last.from = o.in
		kind = o.in.command()
		last.size = o.in.at - last.from.at
		multi = kind == cmdMulti || multi && kind != cmdExec
		open, needed = multi || kind == cmdBlanks, needed || kind == cmdOther || kind == cmdControl || kind == cmdReport
		switch {
		case kind == cmdMessage || kind == cmdBlanks:
			omitted += uint64(last.size)
			last.size = 0
		case open:
			o.keep(last)
			last.size = 0
		}
	}
	switch {
	case omitted > 0 && !needed:
		o.extendLull(lull{before: uint64(o.in.at - start)})
	case kind == cmdReport && o.lulled && last.from.at == start:
		o.extendLull(lull{report: last.String()})
	default:
		o.endLull()
		for _, s := range o.kept {
			o.emit(s)
		}
		o.pending.before = omitted
		o.endLull()
		o.emit(last)
	}
}

func (o *omitter) extendLull(by lull) {
	joined, ok := o.pending.join(by)
	if !ok {
		o.endLull()
		joined = by
	}
	o.pending, o.lulled = joined, true
}

func (o *omitter) endLull() {
	o.text = o.pending.appendTo(o.text, 0)
	o.omitted += o.pending.omitted()
	o.pending, o.lulled = lull{}, false
}

func (o *omitter) keep(s stretch) {
	if n := len(o.kept); n > 0 && o.kept[n-1].from.at+o.kept[n-1].size == s.from.at {
		o.kept[n-1].size += s.size
	} else {
		o.kept = append(o.kept, s)
	}
}

func (o *omitter) emit(s stretch) {
	for s.size > 0 && s.from.more() {
		b := s.from.take(s.size)
		if s.size -= len(b); len(b) < copyBelow {
			o.text = append(o.text, b...)
		} else {
			o.endCopy()
			o.out = append(o.out, b)
		}
	}
}

func (o *omitter) endCopy() {
	if o.copied < len(o.text) {
		o.out, o.copied = append(o.out, o.text[o.copied:]), len(o.text)
	}
}
