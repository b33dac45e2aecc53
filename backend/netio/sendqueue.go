package netio

import (
	"holdfast/backend/internal/splice"
	"holdfast/backend/netio/bufpool"
)

// sendQueue holds the flushed output that the kernel has not taken yet. It is a list of segments, so
// bytes never move once they are queued, and memory is freed as the peer reads.
type sendQueue struct {
	segments []segment
	bytes    int // total number of bytes left to write
	memory   int // total capacity, in bytes, of the buffers that the queue owns
}

type segment struct {
	data   []byte       // left to write
	buffer []byte       // allocation behind the data field, recycled once it is written; nil if the bytes are borrowed
	owner  splice.Owner // owner of borrowed data; may be nil
}

func (s *segment) release() {
	if s.owner != nil {
		s.owner.Release()
	}
}

// maxSegment is the maximum size, in bytes, of a buffer that the send queue allocates for copied data.
const maxSegment = 256 << 10

// add queues data without copying it. buffer is the allocation that contains data, which the queue
// recycles after writing, or nil if data is borrowed.
func (q *sendQueue) add(data, buffer []byte) {
	q.segments = append(q.segments, segment{data: data[:len(data):len(data)], buffer: buffer})
	q.bytes += len(data)
	q.memory += cap(buffer)
}

// addSplice queues s.Data without copying it. s.Owner is released once all of the data has been
// written.
func (q *sendQueue) addSplice(s splice.Splice) {
	if len(s.Data) == 0 {
		s.Owner.Release()
		return
	}
	q.add(s.Data, nil)
	q.segments[len(q.segments)-1].owner = s.Owner
}

// addCopy queues a copy of p.
func (q *sendQueue) addCopy(p []byte) {
	for len(p) > 0 {
		if q.room() == 0 {
			b := bufpool.Get(min(max(len(p), q.bytes/4, bufferSize), maxSegment))
			q.segments = append(q.segments, segment{data: b, buffer: b})
			q.memory += cap(b)
		}
		last, n := &q.segments[len(q.segments)-1], min(len(p), q.room())
		last.data, p = append(last.data, p[:n]...), p[n:]
		q.bytes += n
	}
}

// room returns how many bytes can be appended to the last segment.
func (q *sendQueue) room() int {
	if len(q.segments) == 0 {
		return 0
	}
	last := q.segments[len(q.segments)-1].data
	return cap(last) - len(last)
}

// front appends slices that cover the first queued bytes to vector, for a vectored write. It stops
// after limit bytes or when vector reaches its capacity.
func (q *sendQueue) front(vector [][]byte, limit int) [][]byte {
	for i := 0; i < len(q.segments) && len(vector) < cap(vector) && limit > 0; i++ {
		p := q.segments[i].data
		vector = append(vector, p[:min(len(p), limit)])
		limit -= len(p)
	}
	return vector
}

// advance removes the first n bytes.
func (q *sendQueue) advance(n int) {
	for n > 0 {
		step := min(n, len(q.segments[0].data))
		q.advanceFirst(step)
		n -= step
	}
}

// advanceFirst removes n bytes from the first segment.
func (q *sendQueue) advanceFirst(n int) {
	first := &q.segments[0]
	q.bytes -= n
	if first.data = first.data[n:]; len(first.data) == 0 {
		q.memory -= cap(first.buffer)
		bufpool.Put(first.buffer)
		first.release()
		*first = segment{}
		if q.segments = q.segments[1:]; q.bytes == 0 {
			q.segments = nil
		}
	}
}
