package scripts

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"sync"
	"sync/atomic"
)

// Digest is the SHA-1 sum by which Redis names a script.
type Digest [sha1.Size]byte

// DigestOf returns the digest of a script's text.
func DigestOf(text []byte) Digest { return sha1.Sum(text) }

// ParseDigest decodes the hexadecimal argument of EVALSHA.
func ParseDigest(arg []byte) (d Digest, ok bool) {
	if len(arg) != hex.EncodedLen(len(d)) {
		return d, false
	}
	_, err := hex.Decode(d[:], arg)
	return d, err == nil
}

// Origin is the command that brought a script. Each origin has its own limits, so that an application
// which generates a script for each EVAL cannot evict the scripts that others have loaded.
type Origin int

// The origins of scripts.
const (
	Loaded    Origin = iota // SCRIPT LOAD
	Evaluated               // EVAL or EVAL_RO
	origins
)

// Limits for the scripts of one origin. Beyond them, the oldest script is evicted.
const (
	MaxScripts = 4096
	MaxBytes   = 4 << 20
)

// Table maps digests to script texts. It is safe for concurrent use, and its zero value is empty.
type Table struct {
	generation atomic.Uint64

	mu     sync.Mutex
	caches [origins]cache
}

// Add stores a copy of text, whose digest is d.
func (t *Table) Add(o Origin, d Digest, text []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.caches[o].add(d, text)
}

// Text returns the script with the digest d. The caller must not modify it.
func (t *Table) Text(d Digest) (text []byte, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.caches {
		if text, found = c.texts[d]; found {
			break
		}
	}
	return text, found
}

// Flush removes all scripts.
func (t *Table) Flush() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.caches[:])
	t.generation.Add(1)
}

// Generation returns the number of calls of Flush. It takes no lock.
func (t *Table) Generation() uint64 { return t.generation.Load() }

// Snapshot holds the texts of a table by origin, oldest first.
type Snapshot [origins][][]byte

// Snapshot returns the contents of the table.
func (t *Table) Snapshot() (s Snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for o, c := range t.caches {
		for _, d := range c.order {
			s[o] = append(s[o], c.texts[d])
		}
	}
	return s
}

// Restore adds the scripts of a snapshot.
func (t *Table) Restore(s Snapshot) {
	for o, texts := range s {
		for _, text := range texts {
			t.Add(Origin(o), DigestOf(text), text)
		}
	}
}

// cache holds the scripts of one origin.
type cache struct {
	texts map[Digest][]byte
	order []Digest // oldest first
	bytes int
}

func (c *cache) add(d Digest, text []byte) {
	if _, has := c.texts[d]; has || len(text) > MaxBytes {
		return
	}
	for len(c.order) >= MaxScripts || c.bytes+len(text) > MaxBytes {
		c.bytes -= len(c.texts[c.order[0]])
		delete(c.texts, c.order[0])
		c.order = c.order[1:]
	}
	if c.texts == nil {
		c.texts = map[Digest][]byte{}
	}
	c.texts[d], c.order, c.bytes = bytes.Clone(text), append(c.order, d), c.bytes+len(text)
}
