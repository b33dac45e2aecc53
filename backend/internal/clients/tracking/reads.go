package tracking

import (
	"cmp"
	"slices"
	"unsafe"

	"holdfast/backend/dense"
)

// reads records which clients have read which keys. A client has no list of its keys, which would double the memory.
// Instead, all keys are swept once the clients that have left may account for a quarter of the memory. So the work of a
// sweep is proportional to the reads that made it necessary.
type reads struct {
	readers    dense.Map[string, []*Client] // by key: the clients that may have it cached, sorted by ID
	items      int                          // total length of those lists
	entryBytes int                          // memory of the keys' names and lists

	abandoned int // the sum of Client.readBytes of the clients that have left since the last sweep began
	unswept   int // the running sweep has yet to visit the positions of readers below this
}

// Sizes in bytes.
const (
	slotBytes   = 56 // of a key in reads.readers
	readerBytes = int(unsafe.Sizeof(new(Client)))
	clientBytes = int(unsafe.Sizeof(Client{}))
)

// entrySize returns the memory that an entry of reads.readers refers to. An entry without readers does not exist.
func entrySize(key string, readers []*Client) int {
	if len(readers) == 0 {
		return 0
	}
	return len(key) + cap(readers)*readerBytes
}

func (r *reads) bytes() int { return r.readers.Bytes() + r.entryBytes }

// add records that c has read a key.
func (r *reads) add(key []byte, c *Client) {
	readers := r.readers.Get(dense.View(key))
	at, known := slices.BinarySearchFunc(readers, c.ID, func(reader *Client, id int64) int { return cmp.Compare(reader.ID, id) })
	if known && readers[at] == c {
		return
	}
	c.readBytes += slotBytes + len(key) + readerBytes
	if known { // the client has turned tracking off and on again
		readers[at] = c
		return
	}
	r.replace(string(key), readers, slices.Insert(readers, at, c))
}

// forget removes a key and returns the clients that had read it.
func (r *reads) forget(key string) []*Client {
	readers, _ := r.readers.Take(key)
	r.count(key, readers, -1)
	return readers
}

// replace changes the readers of a key.
func (r *reads) replace(key string, old, readers []*Client) {
	r.count(key, old, -1)
	r.count(key, readers, 1)
	if len(readers) == 0 {
		r.readers.Delete(key)
	} else {
		r.readers.Put(key, readers)
	}
}

// count adds an entry to the totals if sign is 1, and subtracts it if sign is -1.
func (r *reads) count(key string, readers []*Client, sign int) {
	r.items += sign * len(readers)
	r.entryBytes += sign * entrySize(key, readers)
}

// abandon marks the reads of c for removal.
func (r *reads) abandon(c *Client) {
	c.left = true
	if c.readBytes > 0 {
		r.abandoned += c.readBytes + clientBytes
	}
}

// sweep removes the clients that have left from lists with about so many readers in all. It reports whether work
// remains. It goes backward, because a deletion moves only the last entry, so no entry escapes it.
func (r *reads) sweep(steps int) (more bool) {
	if r.unswept == 0 && r.needsSweep() {
		r.unswept, r.abandoned = r.readers.Len(), 0
	}
	r.unswept = min(r.unswept, r.readers.Len())
	for steps > 0 && r.unswept > 0 {
		r.unswept--
		key, readers := r.readers.At(r.unswept)
		steps -= len(readers)
		if slices.ContainsFunc(readers, hasLeft) {
			r.replace(key, readers, slices.Clone(slices.DeleteFunc(readers, hasLeft)))
		}
	}
	return r.unswept > 0 || r.needsSweep()
}

func (r *reads) needsSweep() bool { return r.abandoned > r.bytes()/4 }

func hasLeft(c *Client) bool { return c.left }
