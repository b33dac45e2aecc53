package backend

import (
	"container/heap"
	"slices"

	"holdfast/backend/dense"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
)

// A replica does not delete expired keys but waits for its master's DEL. The master knows nothing
// of keys that the replica's own clients have written (replica-read-only no), so nobody would ever
// delete these. The replica therefore remembers them and deletes them itself (expire.c,
// expireSlaveKeys).

// ownKeys holds the keys that clients have written directly to a writable replica, ordered by when they must be examined.
// The engine lock guards it.
type ownKeys struct {
	byName dense.Map[dbKey, *ownKey]
	queue  ownQueue
}

type ownKey struct {
	dbKey
	due   int64 // Unix ms at which the key or one of its fields expires; 0 if the key has changed since it was examined
	index int   // in the queue
}

// changed has a key examined again. It adds a key that it does not have only if own is true.
func (o *ownKeys) changed(db int, key []byte, own bool) {
	if k := o.byName.Get(dbKey{db, dense.View(key)}); k != nil {
		o.schedule(k, 0)
		return
	}
	if !own {
		return
	}
	k := &ownKey{dbKey: dbKey{db, string(key)}}
	o.byName.Put(k.dbKey, k)
	heap.Push(&o.queue, k)
}

// changedAll has all keys examined again.
func (o *ownKeys) changedAll() {
	for _, k := range o.queue {
		k.due = 0
	}
}

func (o *ownKeys) schedule(k *ownKey, due int64) {
	k.due = due
	heap.Fix(&o.queue, k.index)
}

func (o *ownKeys) forget(k *ownKey) {
	heap.Remove(&o.queue, k.index)
	o.byName.Delete(k.dbKey)
	if len(o.queue) < cap(o.queue)/4 {
		o.queue = slices.Clone(o.queue)
	}
}

// dueBefore reports whether the first key of the queue must be examined before the given time.
func (o *ownKeys) dueBefore(ms int64) bool { return len(o.queue) > 0 && o.queue[0].due < ms }

// ownQueue implements heap.Interface.
type ownQueue []*ownKey

func (q ownQueue) Len() int           { return len(q) }
func (q ownQueue) Less(i, j int) bool { return q[i].due < q[j].due }

func (q ownQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}

func (q *ownQueue) Push(x any) {
	k := x.(*ownKey)
	k.index = len(*q)
	*q = append(*q, k)
}

func (q *ownQueue) Pop() any {
	last := len(*q) - 1
	k := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	return k
}

// expireOwn does one step of examining the keys written locally on a replica, and reports whether more are due. It
// deletes expired keys and hash fields, and forgets the keys in which nothing has a TTL.
func (n *Node) expireOwn() (more bool) {
	own := &n.expiry.own
	if n.Role.Kind != role.Replica {
		*own = ownKeys{} // a master deletes all expired keys itself
	}
	if !own.dueBefore(n.DataNow) || n.debug.noActiveExpiry {
		return false
	}
	n.Store.SetExpiry(store.ExpiryDelete)
	defer n.refreshFlags()
	for looked := 0; looked < expireSlice && own.dueBefore(n.DataNow); looked++ {
		k := own.queue[0]
		db, key := n.Store.DB(k.db), []byte(k.key)
		looked += db.ExpireDueFields(key)
		if due, ok := db.NextExpiryOf(key); ok {
			own.schedule(k, due)
		} else {
			own.forget(k)
		}
	}
	return own.dueBefore(n.DataNow)
}
