package workload

import (
	"slices"
	"sync"
	"time"
)

// maxOpenWrites limits a key's writes that are in flight or in doubt. The search may have to try all their orders.
const maxOpenWrites = 6

// ledger is the state that the clients share. An entry of the history belongs to its client until that has stopped.
type ledger struct {
	mu sync.Mutex
	history
	latest     instant
	serial     int
	openWrites map[key]int
	loads      []*operation // each acknowledged SCRIPT LOAD
}

func newLedger() *ledger { return &ledger{openWrites: map[key]int{}} }

// now never returns the same time twice: the simulated clock stands still between a reply and the next request.
func (l *ledger) now() instant {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tick()
}

func (l *ledger) tick() instant {
	l.latest = max(l.latest+1, instantOf(time.Now()))
	return l.latest
}

func (l *ledger) unique() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serial++
	return l.serial
}

func (l *ledger) dial(name, endpoint string) *connection {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &connection{name: name, endpoint: endpoint, dialed: l.tick()}
	l.connections = append(l.connections, c)
	return c
}

func (l *ledger) begin(o *operation, c *connection) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.conn, o.sent = c, l.tick()
	l.operations = append(l.operations, o)
	if !o.isRead() {
		l.openWrites[o.key]++
	}
}

func (l *ledger) end(o *operation, reply string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o.reply, o.ended = reply, l.tick()
	if !o.isRead() && !o.inDoubt() {
		l.openWrites[o.key]--
	}
	if o.name() == "SCRIPT" && o.answered() {
		l.loads = append(l.loads, o)
	}
}

func (l *ledger) crowded(k key) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.openWrites[k] >= maxOpenWrites
}

func (l *ledger) loadedScripts() []*operation {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loads
}

func (l *ledger) requests() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.operations)
}

// lastWritten returns the key of the latest write to a database, which may still be in flight.
func (l *ledger) lastWritten(db int) (k key, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, o := range slices.Backward(l.operations) {
		if o.key.name != "" && o.key.db == db && o.key.use != subscriptions && !o.isRead() {
			return o.key, true
		}
	}
	return key{}, false
}

// owes reports whether a subscriber lacks an acknowledged message.
func (l *ledger) owes(conn *connection) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.operations, func(o *operation) bool {
		return o.key.use == subscriptions && conn.isOwed(o) && !conn.received(o)
	})
}
