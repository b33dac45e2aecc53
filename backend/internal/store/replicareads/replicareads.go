// Package replicareads lets a master's eviction policy account for reads that its replicas serve.
//
// Once a second, a replica reports the keys that its clients have read (REPLCONF READS), and the master
// counts them as accesses. Reports change no data and are not replicated. A replica forwards the reports
// of its own replicas.
//
// If clients read more keys than a replica can record, it reports a random sample, which soon includes
// every frequently read key.
package replicareads

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"

	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// Sample is a random sample of the keys read on a replica since its last report. The engine lock guards it.
type Sample struct {
	keys []keyRead
	seen int // all reads since the last report, sampled or not
}

type keyRead struct {
	db      int
	counter uint8 // the key's access counter for LFU eviction (see store.Hooks.Accessed)
	key     []byte
}

const (
	readsKept     = 4096
	readsKeyLimit = 512      // bytes; longer keys are not reported
	readsAtOnce   = 24 << 10 // target size of one report in bytes; a master accepts up to 64 KiB
)

// Add is called when a client has read a key at this replica.
func (r *Sample) Add(db int, key []byte, counter uint8) {
	if len(key) > readsKeyLimit {
		return
	}
	r.seen++
	at := len(r.keys)
	if at < readsKept {
		r.keys = slices.Grow(r.keys, 1)[:at+1] // with the buffer of an earlier report
	} else if at = rand.IntN(r.seen); at >= readsKept {
		return
	}
	r.keys[at] = keyRead{db, counter, append(r.keys[at].key[:0], key...)}
}

// Take removes from the sample as many keys as fit in one REPLCONF READS, and returns that message, or nil. It has three
// arguments per key: the database, the access counter and the key.
func (r *Sample) Take() []byte {
	rest := len(r.keys)
	for size := 0; rest > 0 && size < readsAtOnce; size += len(r.keys[rest].key) + 32 {
		rest--
	}
	taken := r.keys[rest:]
	if r.keys = r.keys[:rest]; rest == 0 {
		r.seen = 0
	}
	if len(taken) == 0 {
		return nil
	}
	b := resp.AppendArray(make([]byte, 0, readsAtOnce+2*readsKeyLimit), 2+3*len(taken))
	b = append(b, "$8\r\nREPLCONF\r\n$5\r\nREADS\r\n"...)
	var digits [20]byte
	for _, k := range taken {
		b = resp.AppendBulk(b, strconv.AppendInt(digits[:0], int64(k.db), 10))
		b = resp.AppendBulk(b, strconv.AppendInt(digits[:0], int64(k.counter), 10))
		b = resp.AppendBulk(b, k.key)
	}
	return b
}

// Inbox buffers the reports from replicas until the next cron tick, because the goroutine that reads from a
// replica must not wait for the engine lock.
type Inbox struct {
	mu   sync.Mutex
	keys []keyRead
}

const inboxLimit = 5 * readsKept // maximum number of buffered keys; further ones are dropped

// Add copies the arguments of a REPLCONF READS, skipping invalid entries.
func (t *Inbox) Add(words [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for ; len(words) > 0 && len(words)%3 == 0 && len(t.keys) < inboxLimit; words = words[3:] {
		db, badDB := strconv.Atoi(string(words[0]))
		counter, badCounter := strconv.ParseUint(string(words[1]), 10, 8)
		if badDB == nil && badCounter == nil && db >= 0 {
			t.keys = append(t.keys, keyRead{db, uint8(counter), bytes.Clone(words[2])})
		}
	}
}

func (t *Inbox) take() (keys []keyRead) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys, t.keys = t.keys, nil
	return keys
}

// Apply records the reported reads as accesses in s. The engine lock is held.
func (t *Inbox) Apply(s *store.Store) {
	for _, k := range t.take() {
		if k.db < s.Databases() {
			s.DB(k.db).AccessedElsewhere(k.key, k.counter)
		}
	}
}
