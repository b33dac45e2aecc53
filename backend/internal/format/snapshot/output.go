package snapshot

import (
	"holdfast/backend/internal/rdb"
	"holdfast/backend/netio/bufpool"
)

// A snapshot is written in chunks of about pieceSize bytes. Up to maxSpares chunk buffers are kept for
// reuse.
const (
	pieceSize = 256 << 10
	maxSpares = 8
)

// output queues the encoded parts of a snapshot until they are written to the file or the replica.
// Parts beyond a memory limit go to a temporary spill file. Each key is encoded once, so the spill
// file is never larger than the uncompressed snapshot. The engine lock guards the output.
type output struct {
	enc   Encoder
	dir   string // directory of the spill file
	room  int    // maximum bytes of encoded snapshot data to queue in memory
	spill spill

	ready    []part      // encoded pieces of the snapshot that are ready to be written
	deferred []part      // other keys' output, held back so that it does not land inside a partly encoded large key
	memory   int         // bytes of memory used by queued parts and by parts that are being written
	taken    int64       // bytes taken from enc so far
	spare    []rdb.Piece // empty buffers, kept for reuse
	failed   error       // error from writing the spill file, or nil
}

// encoded returns how many bytes were encoded so far.
func (o *output) encoded() int64 { return o.taken + int64(o.enc.Pending()) }

// flush moves the encoder's buffered bytes to the end of queue. If they would exceed the memory limit,
// they are stored in the spill file.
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
	case len(*queue) > 0 && len(piece.Bytes) < pieceSize/2: // a small piece may be queued for long, so do not let it hold a large buffer
		next.Piece = piece.Clone()
		o.recycle(piece)
	}
	o.memory += cap(next.Bytes)
	*queue = append(*queue, next)
}

// resume is called when a large key, which is encoded in several steps, is complete. Other keys'
// output was held back meanwhile to keep the large key's bytes contiguous; resume queues that output
// for writing.
func (o *output) resume() { o.ready, o.deferred = append(o.ready, o.deferred...), nil }

// swap recycles the buffers of the parts that were written, and returns the next parts to write.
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
		return rdb.Piece{Bytes: bufpool.Get(pieceSize + pieceSize/8)}
	}
	p, o.spare = o.spare[last], o.spare[:last]
	return p
}

func (o *output) recycle(p rdb.Piece) {
	if len(o.spare) < maxSpares && cap(p.Bytes) >= pieceSize && cap(p.Bytes) <= 2*pieceSize {
		o.spare = append(o.spare, p.Empty())
		return
	}
	bufpool.Put(p.Bytes)
}
