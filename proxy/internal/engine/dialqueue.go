package engine

import (
	"time"
)

const (
	// maxDials is how many single-client connections one event loop may be opening to a nearby node at the same
	// time. Further attempts wait in a dialQueue.
	maxDials = 32
	// An attempt at a distant node mostly waits for the network. So maxDials counts once for each nearbyDial that the
	// quickest attempt has taken, up to maxDialFactor times.
	nearbyDial    = 25 * time.Millisecond
	maxDialFactor = 8
)

// dialQueue limits how many single-client connections an event loop opens to one node at the same
// time. After a failover, thousands of them must be reopened. If all their TLS handshakes ran at once,
// none would finish within connect-timeout, and they would also delay the connections that clients
// share.
type dialQueue struct {
	running         int
	urgent, waiting []func() (started bool)

	openedAt uint64        // when an attempt last succeeded, on the proxy's clock; 0 if none has
	quickest time.Duration // of the successful attempts; load only ever adds to it
}

// add calls dial as soon as there is room for another attempt. Urgent attempts go first. If dial returns true,
// the caller must call q.done when that attempt ends.
func (q *dialQueue) add(urgent bool, dial func() (started bool)) {
	if urgent {
		q.urgent = append(q.urgent, dial)
	} else {
		q.waiting = append(q.waiting, dial)
	}
	q.advance()
}

// noteOpened records that an attempt has succeeded.
func (q *dialQueue) noteOpened(now uint64, took time.Duration) {
	if q.openedAt == 0 || took < q.quickest {
		q.quickest = took
	}
	q.openedAt = now
}

// done records that a connection attempt has ended, and starts the next waiting attempt.
func (q *dialQueue) done() {
	q.running--
	q.advance()
}

func (q *dialQueue) limit() int {
	return maxDials * min(max(int(q.quickest/nearbyDial), 1), maxDialFactor)
}

// free returns how many more attempts could begin at once. It is negative if some are waiting.
func (q *dialQueue) free() int { return q.limit() - q.running - len(q.urgent) - len(q.waiting) }

func (q *dialQueue) advance() {
	for q.running < q.limit() && len(q.urgent)+len(q.waiting) > 0 {
		line := &q.urgent
		if len(q.urgent) == 0 {
			line = &q.waiting
		}
		dial := (*line)[0]
		(*line)[0], *line = nil, (*line)[1:]
		if dial() {
			q.running++
		}
	}
}

// maxSlotHold is how long a handshake counts toward maxDials. It counts so that connections become usable batch by
// batch, instead of all advancing slowly together. The limit keeps hanging handshakes from blocking other attempts.
const maxSlotHold = 3 * time.Second
