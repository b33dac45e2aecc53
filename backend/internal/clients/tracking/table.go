// Package tracking implements the bookkeeping of client-side caching (CLIENT TRACKING; tracking.c in
// Redis). It records which clients may have cached which keys and determines whom to notify when a key
// changes. The caller sends the invalidations.
package tracking

import (
	"math/rand/v2"
	"slices"
	"strings"
	"unsafe"

	"holdfast/backend/dense"
)

// Table holds what the node remembers for all tracking clients. Keys have no database here, because
// invalidation messages carry only key names. The engine lock guards all methods.
type Table struct {
	clients  int
	reads    reads
	prefixes dense.Map[string, *prefix]
}

// prefix is one prefix of BCAST mode.
type prefix struct {
	clients dense.Set[*Client]
	changed dense.Map[string, int64] // keys changed since the last broadcast, with the writing client's ID (0 for the node)
}

// NewTable returns an empty table.
func NewTable() *Table { return new(Table) }

// Client is a tracking client.
type Client struct {
	Mode
	ID      int64
	Caching bool // CLIENT CACHING was called for the next command
	Broken  bool // an invalidation could not be sent, because the client named by CLIENT TRACKING REDIRECT had disconnected

	left      bool
	readBytes int // the most memory that the table can hold for the client's reads
	prefixes  dense.Set[string]
}

// Join adds a client.
func (t *Table) Join(id int64) *Client {
	t.clients++
	return &Client{ID: id}
}

// AddPrefix subscribes a client to changes of keys that start with name. It returns false if the client
// was already subscribed.
func (t *Table) AddPrefix(c *Client, name string) (added bool) {
	if !c.prefixes.Add(name) {
		return false
	}
	p := t.prefixes.Get(name)
	if p == nil {
		p = new(prefix)
		t.prefixes.Put(name, p)
	}
	p.clients.Add(c)
	return true
}

// Leave removes a client. It remains a reader of the keys that it has read until they change or Sweep
// reaches them, so callers of Changed must skip the IDs of clients that no longer track.
func (t *Table) Leave(c *Client) {
	for name := range c.prefixes.All {
		p := t.prefixes.Get(name)
		p.clients.Delete(c)
		if p.clients.Len() == 0 {
			t.prefixes.Delete(name)
		}
	}
	c.prefixes.Clear()
	t.reads.abandon(c)
	t.clients--
}

// Empty reports whether no client tracks any more.
func (t *Table) Empty() bool { return t.clients == 0 }

// Remember notes that a client has read a key.
func (t *Table) Remember(key []byte, c *Client) { t.reads.add(key, c) }

// Changed records that a key has changed and returns the clients that had read it. author is the ID of
// the client that changed the key, or 0 for the node itself. An expiry is attributed to the node even
// if a client's read triggered it, so that this client is notified in BCAST mode despite NOLOOP.
func (t *Table) Changed(key []byte, author int64, expired bool) (readers []*Client) {
	if expired {
		author = 0
	}
	for i := range t.prefixes.Len() {
		if name, p := t.prefixes.At(i); strings.HasPrefix(dense.View(key), name) {
			p.changed.Put(string(key), author)
		}
	}
	return t.reads.forget(dense.View(key))
}

// maxEvictions bounds how many keys one call of Limit removes.
const maxEvictions = 1000

// Limit removes random keys until the table has at most limit keys, but no more than maxEvictions per
// call. It calls evicted with each removed key and the clients that must invalidate it. A limit of 0
// means unlimited.
func (t *Table) Limit(limit int, evicted func(key []byte, readers []*Client)) {
	if limit == 0 {
		return
	}
	keys := &t.reads.readers
	for range min(keys.Len()-limit, maxEvictions) {
		key, _ := keys.At(rand.IntN(keys.Len()))
		evicted([]byte(key), t.reads.forget(key))
	}
}

// Clear forgets which clients have read which keys.
func (t *Table) Clear() { t.reads = reads{} }

// Sweep does about so many steps toward forgetting the reads of clients that have left. It reports whether work
// remains. t may be nil.
func (t *Table) Sweep(steps int) (more bool) { return t != nil && t.reads.sweep(steps) }

// Broadcast calls send once per prefix and client in BCAST mode, with the keys that have
// changed since the last broadcast.
func (t *Table) Broadcast(send func(c *Client, keys [][]byte)) {
	for p := range t.prefixes.Values {
		if p.changed.Len() > 0 {
			p.broadcast(send)
		}
	}
}

func (p *prefix) broadcast(send func(c *Client, keys [][]byte)) {
	all := make([]string, 0, p.changed.Len())
	for key := range p.changed.Keys {
		all = append(all, key)
	}
	slices.Sort(all)
	for c := range p.clients.All {
		var keys [][]byte
		for _, key := range all {
			if !c.NoLoop || p.changed.Get(key) != c.ID {
				keys = append(keys, []byte(key))
			}
		}
		if len(keys) > 0 {
			send(c, keys)
		}
	}
	p.changed.Clear()
}

// Stats are the sizes of a table.
type Stats struct{ Clients, Keys, Items, Prefixes int }

// Stats returns the sizes of the table; all are 0 for a nil one.
func (t *Table) Stats() Stats {
	if t == nil {
		return Stats{}
	}
	return Stats{Clients: t.clients, Keys: t.reads.readers.Len(), Items: t.reads.items, Prefixes: t.prefixes.Len()}
}

// Bytes returns the memory of the table, without the clients' own lists of prefixes. t may be nil.
func (t *Table) Bytes() int {
	if t == nil {
		return 0
	}
	const perPrefix = int(unsafe.Sizeof(prefix{})) + dense.MapBytes
	return t.reads.bytes() + t.prefixes.Bytes() + t.prefixes.Len()*perPrefix
}
