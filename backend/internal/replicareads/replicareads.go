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
	"strconv"
	"sync"

	"holdfast/backend/internal/store"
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
		r.keys = append(r.keys, keyRead{})
	} else if at = rand.IntN(r.seen); at >= readsKept {
		return
	}
	r.keys[at] = keyRead{db, counter, append(r.keys[at].key[:0], key...)}
}

// Take removes from the sample as many keys as fit in one REPLCONF READS message. It returns three
// arguments per key: the database, the access counter and the key.
func (r *Sample) Take() (words [][]byte) {
	for size := 0; len(r.keys) > 0 && size < readsAtOnce; {
		last := r.keys[len(r.keys)-1]
		r.keys = r.keys[:len(r.keys)-1]
		words = append(words, strconv.AppendInt(nil, int64(last.db), 10), strconv.AppendInt(nil, int64(last.counter), 10), last.key)
		size += len(last.key) + 32
	}
	if len(r.keys) == 0 {
		*r = Sample{}
	}
	return words
}

// Inbox buffers the reports from replicas until the next cron tick, because the goroutine that reads from a
// replica must not wait for the engine lock.
type Inbox struct {
	mu    sync.Mutex
	words [][]byte
}

const inboxLimit = 64 << 10 // maximum number of buffered arguments; further reports are dropped

// Add copies the arguments of a REPLCONF READS.
func (t *Inbox) Add(words [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(words)%3 != 0 || len(t.words)+len(words) > inboxLimit {
		return
	}
	for _, w := range words {
		t.words = append(t.words, bytes.Clone(w))
	}
}

func (t *Inbox) take() (words [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	words, t.words = t.words, nil
	return words
}

// Apply records the reported reads as accesses in s, skipping invalid entries. The engine lock is held.
func (t *Inbox) Apply(s *store.Store) {
	for words := t.take(); len(words) > 0; words = words[3:] {
		db, badDB := strconv.Atoi(string(words[0]))
		counter, badCounter := strconv.ParseUint(string(words[1]), 10, 8)
		if badDB == nil && badCounter == nil && db >= 0 && db < s.Databases() {
			s.DB(db).AccessedElsewhere(words[2], uint8(counter))
		}
	}
}
