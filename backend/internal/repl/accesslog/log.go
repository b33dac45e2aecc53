package accesslog

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
)

const (
	keptSize   = 4 << 20  // bytes of reports that stay for nodes that connect later
	maxSize    = 32 << 20 // bytes of reports that stay for a peer that lags
	entryCost  = 64       // bytes that an entry takes besides its message
	maxOrigins = 1024
)

// Log holds the recent reports of all nodes. It is safe for concurrent use, and never waits for a peer.
type Log struct {
	Local *Peer // this node's store, which takes the reports of all other nodes

	origin uint64
	shared atomic.Bool // another node has joined; until then, recording accesses would be wasted work

	mu      sync.Mutex // guards the fields below, and those of the peers
	entries []entry
	first   uint64 // number of entries that were dropped
	size    int
	serial  uint64 // of the last report with this log's origin
	latest  serials
	peers   []*Peer
}

// entry is a report within the message that carries it. It never changes.
type entry struct {
	message []byte
	report  Report
	from    *Peer
}

const messageStart = "*3\r\n$8\r\nREPLCONF\r\n$8\r\nACCESSES\r\n$"

// MayBeMessage reports whether the incomplete request b can still turn out to be a peer's message.
func MayBeMessage(b []byte) bool {
	n := min(len(b), len(messageStart))
	return string(b[:n]) == messageStart[:n]
}

// newEntry copies the concatenation of head and tail into a message.
func newEntry(head, tail []byte) entry {
	size := len(head) + len(tail)
	prefix := []byte(messageStart + strconv.Itoa(size) + "\r\n")
	message := bytes.Join([][]byte{prefix, head, tail, []byte("\r\n")}, nil)
	return entry{message: message, report: message[len(prefix):][:size]}
}

// serials has the serial number of the latest report of each origin.
type serials map[uint64]uint64

func (s serials) has(i id) bool { return i.serial <= s[i.origin] }

func (s serials) note(i id) {
	if len(s) >= maxOrigins { // most of these processes have ended; at worst, a few reports count twice
		clear(s)
	}
	s[i.origin] = i.serial
}

// New returns an empty log. It calls wake, which must not block, when there is a report for Log.Local.
func New(wake func()) *Log {
	l := &Log{origin: rand.Uint64() &^ oldOrigin, latest: serials{}}
	l.Local = &Peer{log: l, wake: wake, had: serials{}}
	l.peers = []*Peer{l.Local}
	return l
}

// add appends a report, unless the log has had it before. The caller holds l.mu.
func (l *Log) add(e entry, from *Peer) {
	id := parseID(e.report)
	if l.latest.has(id) {
		return
	}
	l.latest.note(id)
	e.from = from
	if from.next == l.end() {
		from.next++
	}
	l.entries, l.size = append(l.entries, e), l.size+len(e.message)+entryCost
	l.trim()
	for _, p := range l.peers {
		if p != from {
			p.wake()
		}
	}
}

func (l *Log) end() uint64 { return l.first + uint64(len(l.entries)) }

func (l *Log) trim() {
	needsFirst := func(p *Peer) bool { return p.next <= l.first }
	for l.size > maxSize || l.size > keptSize && !slices.ContainsFunc(l.peers, needsFirst) {
		l.size -= len(l.entries[0].message) + entryCost
		l.entries[0] = entry{}
		l.entries, l.first = l.entries[1:], l.first+1
	}
}
