// Package waitlist records which clients are blocked on which keys, and decides in which order they are served. The
// caller runs their commands. The rules, of which the first three are those of Redis:
//
//  1. Keys are served in the order of their first change since they were last served.
//  2. The clients of a key are served in the order in which they began to wait, for as long as the key exists.
//  3. A key that changes while clients are served, even its own, is served after the keys that are ready already.
//  4. A command that has run and still waits does not run again until one of its keys changes.
//
// The work therefore does not depend on how often a transaction or script has changed a key, or on how many of a
// client's keys it has changed.
package waitlist

import (
	"unsafe"

	"holdfast/backend/dense"
)

// Table has a queue of clients for each key. K identifies a key, and C a client. The zero value is empty. The engine
// lock guards all methods.
type Table[K comparable, C any] struct {
	queues  dense.Map[K, *queue[K, C]]
	orGone  int            // number of queues with a client that also waits for the key's deletion
	ready   []*queue[K, C] // those whose keys have changed
	changes uint64         // counts the changes of keys that have a queue
}

// queue is a linked list of the clients that wait for one key, longest waiting first.
type queue[K comparable, C any] struct {
	key         K
	first, last *place[K, C]
	orGone      int    // how many of the clients also wait for the key's deletion
	changedAt   uint64 // Table.changes after the key's last change
	isReady     bool   // it is in Table.ready, and its turn has not begun
}

// place is a client's element of a queue. It keeps its successor when it is removed, so that Serve can continue from it.
type place[K comparable, C any] struct {
	wait           *Wait[K, C]
	queue          *queue[K, C]
	previous, next *place[K, C]
}

// Wait is one blocked command.
type Wait[K comparable, C any] struct {
	client C
	places []place[K, C]
	ranAt  uint64 // Table.changes when the command last ran
	orGone bool
	ended  bool
}

// Add puts a client at the end of the queues of its keys. If orGone is true, the client is also served when one of the
// keys is deleted.
func (t *Table[K, C]) Add(client C, keys []K, orGone bool) *Wait[K, C] {
	w := &Wait[K, C]{client: client, places: make([]place[K, C], len(keys)), ranAt: t.changes, orGone: orGone}
	for i, key := range keys {
		q := t.queues.Get(key)
		if q == nil {
			q = &queue[K, C]{key: key}
			t.queues.Put(key, q)
		}
		w.places[i] = place[K, C]{wait: w, queue: q}
		q.append(&w.places[i])
		if orGone {
			t.countOrGone(q, 1)
		}
	}
	return w
}

// Remove takes a client out of its queues.
func (t *Table[K, C]) Remove(w *Wait[K, C]) {
	w.ended = true
	for i := range w.places {
		q := w.places[i].queue
		q.remove(&w.places[i])
		if w.orGone {
			t.countOrGone(q, -1)
		}
		if q.first == nil {
			t.queues.Delete(q.key)
		}
	}
}

func (t *Table[K, C]) countOrGone(q *queue[K, C], delta int) {
	t.orGone += min(q.orGone+delta, 1) - min(q.orGone, 1)
	q.orGone += delta
}

func (q *queue[K, C]) append(p *place[K, C]) {
	if q.last == nil {
		q.first = p
	} else {
		q.last.next = p
	}
	p.previous, q.last = q.last, p
}

func (q *queue[K, C]) remove(p *place[K, C]) {
	if p.previous == nil {
		q.first = p.next
	} else {
		p.previous.next = p.next
	}
	if p.next == nil {
		q.last = p.previous
	} else {
		p.next.previous = p.previous
	}
}

// Changed records that a key has changed.
func (t *Table[K, C]) Changed(key K) {
	if q := t.queues.Get(key); q != nil {
		t.markReady(q)
	}
}

// ChangedWhere records that all keys which match have changed.
func (t *Table[K, C]) ChangedWhere(match func(K) bool) {
	for key, q := range t.queues.All {
		if match(key) {
			t.markReady(q)
		}
	}
}

func (t *Table[K, C]) markReady(q *queue[K, C]) {
	t.changes++
	q.changedAt = t.changes
	if !q.isReady {
		q.isReady = true
		t.ready = append(t.ready, q)
	}
}

// HasReady reports whether Serve has work.
func (t *Table[K, C]) HasReady() bool { return len(t.ready) > 0 }

// Serve calls retry for the clients whose keys have changed. retry reports whether it has run the client's command. It
// may remove any client and change any key, but must not add a client.
func (t *Table[K, C]) Serve(exists func(K) bool, retry func(C, K) (ran bool)) {
	for i := 0; i < len(t.ready); i++ {
		q := t.ready[i]
		q.isReady = false
		for p := q.first; p != nil; p = p.next {
			w := p.wait
			if w.ended || w.ranAt >= q.changedAt {
				continue
			}
			if q.orGone == 0 && !exists(q.key) {
				break
			}
			if retry(w.client, q.key) {
				w.ranAt = t.changes
			}
		}
	}
	t.ready = dense.Reuse(t.ready)
}

// Keys returns the number of keys with blocked clients, and how many of them have a client that also waits for the key's
// deletion.
func (t *Table[K, C]) Keys() (all, orGone int) { return t.queues.Len(), t.orGone }

// Bytes returns the memory that the queues take. It leaves out the clients' places, and what the keys refer to.
func (t *Table[K, C]) Bytes() int {
	return t.queues.Bytes() + t.queues.Len()*int(unsafe.Sizeof(queue[K, C]{}))
}
