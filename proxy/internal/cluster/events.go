package cluster

import (
	"bytes"
	"hash/crc32"
	"sync"
	"time"
)

// EventKey returns the key that a keyspace event concerns.
func EventKey(channel, message []byte) []byte {
	if bytes.HasPrefix(channel, []byte("__keyevent@")) {
		return message
	}
	_, key, _ := bytes.Cut(channel, []byte("__:"))
	return key
}

// The bounds of RecentMessages.
const (
	recentFor = 10 * time.Second
	maxRecent = 4096
)

// RecentMessages remembers the checksums of the latest published messages. It is safe for concurrent use,
// and its zero value is empty.
type RecentMessages struct {
	mu           sync.Mutex
	newer, older map[[2]uint32]time.Time
}

// Add records that a message is being published.
func (r *RecentMessages) Add(channel, message []byte) {
	sums := checksums(channel, message)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil || len(r.newer) == maxRecent {
		r.older, r.newer = r.newer, map[[2]uint32]time.Time{}
	}
	r.newer[sums] = time.Now()
}

// Has reports whether a message was added recently.
func (r *RecentMessages) Has(channel, message []byte) bool {
	sums := checksums(channel, message)
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.newer[sums]) < recentFor || time.Since(r.older[sums]) < recentFor
}

func checksums(channel, message []byte) [2]uint32 {
	return [2]uint32{crc32.ChecksumIEEE(channel), crc32.ChecksumIEEE(message)}
}
