// Package tracking implements the bookkeeping of client-side caching (CLIENT TRACKING; tracking.c in
// Redis). It records which clients may have cached which keys and determines whom to notify when a key
// changes. The caller sends the invalidations.
package tracking

import "slices"

// Table holds what the node remembers for all tracking clients. Keys have no database here, because
// invalidation messages carry only key names. The engine lock guards all methods.
type Table struct {
	clients  int
	readers  map[string][]int64 // by key: ascending ids of the clients that may have it cached
	items    int                // total number of IDs in readers
	prefixes map[string]*prefix
}

// prefix is one prefix of BCAST mode.
type prefix struct {
	clients map[*Client]struct{}
	changed map[string]int64 // keys changed since the last broadcast, with the writing client's ID (0 for the node)
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{readers: make(map[string][]int64), prefixes: make(map[string]*prefix)}
}

// Client is a tracking client.
type Client struct {
	Mode
	ID      int64
	Caching bool // CLIENT CACHING was called for the next command
	Broken  bool // an invalidation could not be sent, because the client named by CLIENT TRACKING REDIRECT had disconnected

	prefixes map[string]struct{}
}

// Join adds a client.
func (t *Table) Join(id int64) *Client {
	t.clients++
	return &Client{ID: id}
}

// AddPrefix subscribes a client to changes of keys that start with p. It returns false if the client
// was already subscribed.
func (t *Table) AddPrefix(c *Client, p string) (added bool) {
	if _, known := c.prefixes[p]; known {
		return false
	}
	if c.prefixes == nil {
		c.prefixes = make(map[string]struct{})
	}
	c.prefixes[p] = struct{}{}
	if t.prefixes[p] == nil {
		t.prefixes[p] = &prefix{make(map[*Client]struct{}), make(map[string]int64)}
	}
	t.prefixes[p].clients[c] = struct{}{}
	return true
}

// Leave removes a client. The client's ID stays recorded for each key that it has read until that key
// changes, so callers of Changed must skip IDs of clients that no longer track.
func (t *Table) Leave(c *Client) {
	for name := range c.prefixes {
		p := t.prefixes[name]
		delete(p.clients, c)
		if len(p.clients) == 0 {
			delete(t.prefixes, name)
		}
	}
	t.clients--
}

// Empty reports whether no client tracks any more.
func (t *Table) Empty() bool { return t.clients == 0 }

// Remember notes that a client has read a key.
func (t *Table) Remember(key []byte, id int64) {
	ids := t.readers[string(key)]
	at, known := slices.BinarySearch(ids, id)
	if known {
		return
	}
	t.readers[string(key)] = slices.Insert(ids, at, id)
	t.items++
}

// forget removes a key and returns the clients that had read it.
func (t *Table) forget(key string) []int64 {
	ids := t.readers[key]
	delete(t.readers, key)
	t.items -= len(ids)
	return ids
}

// Changed records that a key has changed and returns the clients that had read it. author is the ID of
// the client that changed the key, or 0 for the node itself. An expiry is attributed to the node even
// if a client's read triggered it, so that this client is notified in BCAST mode despite NOLOOP.
func (t *Table) Changed(key []byte, author int64, expired bool) (readers []int64) {
	if expired {
		author = 0
	}
	for name, p := range t.prefixes {
		if len(key) >= len(name) && string(key[:len(name)]) == name {
			p.changed[string(key)] = author
		}
	}
	if len(t.readers[string(key)]) == 0 {
		return nil
	}
	return t.forget(string(key))
}

// maxEvictions bounds how many keys one call of Limit removes.
const maxEvictions = 1000

// Limit removes random keys until the table has at most limit keys, but no more than maxEvictions per
// call. It calls evicted with each removed key and the clients that must invalidate it. A limit of 0
// means unlimited.
func (t *Table) Limit(limit int, evicted func(key []byte, readers []int64)) {
	left := maxEvictions
	for key := range t.readers { // in random order
		if limit == 0 || len(t.readers) <= limit || left == 0 {
			return
		}
		left--
		evicted([]byte(key), t.forget(key))
	}
}

// Clear forgets which clients have read which keys.
func (t *Table) Clear() {
	clear(t.readers)
	t.items = 0
}

// Broadcast calls send once per prefix and client in BCAST mode, with the keys that have
// changed since the last broadcast.
func (t *Table) Broadcast(send func(c *Client, keys [][]byte)) {
	for _, p := range t.prefixes {
		if len(p.changed) == 0 {
			continue
		}
		all := make([]string, 0, len(p.changed))
		for key := range p.changed {
			all = append(all, key)
		}
		slices.Sort(all)
		for c := range p.clients {
			var keys [][]byte
			for _, key := range all {
				if !c.NoLoop || p.changed[key] != c.ID {
					keys = append(keys, []byte(key))
				}
			}
			if len(keys) > 0 {
				send(c, keys)
			}
		}
		clear(p.changed)
	}
}

// Stats are the sizes of a table.
type Stats struct{ Clients, Keys, Items, Prefixes int }

// Stats returns the sizes of the table; all are 0 for a nil one.
func (t *Table) Stats() Stats {
	if t == nil {
		return Stats{}
	}
	return Stats{Clients: t.clients, Keys: len(t.readers), Items: t.items, Prefixes: len(t.prefixes)}
}
