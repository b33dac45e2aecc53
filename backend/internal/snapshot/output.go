package snapshot

import "holdfast/backend/internal/rdb"

// pieceSize is the size of the pieces in which a snapshot is written, bytes. maxSpares of them are
// kept for reuse.
const (
	pieceSize = 256 << 10
	maxSpares = 8
)

// output has the encoded parts of a snapshot that wait for the receiver: in memory as far as there
// is room, the rest in the spill file. Each key is encoded once, so that file is never larger than
// the uncompressed snapshot. The engine lock guards the output.
type output struct {
	enc   Encoder
	dir   string // of the spill file
	room  int    // bytes that the parts may occupy in memory
	spill spill

	ready    []part      // parts that can be written
	deferred []part      // parts that follow the large key that is being encoded
	memory   int         // bytes that these, and those that are being written, occupy in memory
	taken    int64       // bytes taken from enc so far
	spare    []rdb.Piece // written pieces, for reuse
	failed   error       // the spill file cannot be written
}

// encoded returns how many bytes were encoded so far.
func (o *output) encoded() int64 { return o.taken + int64(o.enc.Pending()) }

// flush moves what the encoder has to the end of a queue.
func (o *output) flush(queue *[]part) {
	if o.enc.Pending() == 0 {
		return
	}
	piece := o.enc.Take(o.empty())
	o.taken += int64(len(piece.Bytes))
	next := part{Piece: piece}
	switch {
	case o.failed != nil:
		o.recycle(piece)
		return
	case o.memory+len(piece.Bytes) > o.room:
		next, o.failed = o.spill.put(o.dir, piece)
		o.recycle(piece)
	case len(*queue) > 0 && len(piece.Bytes) < pieceSize/2: // it may wait for long, among many
		next.Piece = piece.Clone()
		o.recycle(piece)
	}
	o.memory += cap(next.Bytes)
	*queue = append(*queue, next)
}

// resume makes the deferred parts ready, because the large key before them is complete.
func (o *output) resume() { o.ready, o.deferred = append(o.ready, o.deferred...), nil }

// swap takes back the parts that were written and returns those that are ready.
func (o *output) swap(written []part) []part {
	for _, p := range written {
		o.memory -= cap(p.Bytes)
		o.recycle(p.Piece)
	}
	clear(written)
	ready := o.ready
	o.ready = written[:0]
	return ready
}

func (o *output) empty() (p rdb.Piece) {
	last := len(o.spare) - 1
	if last < 0 {
		return rdb.Piece{Bytes: make([]byte, 0, pieceSize+pieceSize/8)}
	}
	p, o.spare = o.spare[last], o.spare[:last]
	return p
}

func (o *output) recycle(p rdb.Piece) {
	if len(o.spare) < maxSpares && cap(p.Bytes) >= pieceSize && cap(p.Bytes) <= 2*pieceSize {
		o.spare = append(o.spare, p.Empty())
	}
}
