package engine

import (
	"time"
)

// maxDials is how many single-client connections one event loop may be opening to one node at the same
// time. Further attempts wait in a dialQueue.
const maxDials = 32

// dialQueue limits how many single-client connections an event loop opens to one node at the same
// time. After a failover, thousands of them must be reopened. If all their TLS handshakes ran at once,
// none would finish within connect-timeout, and they would also delay the connections that clients
// share.
type dialQueue struct {
	running int
	waiting []func() (started bool)
}

// add calls dial as soon as fewer than maxDials connection attempts are running. If dial returns true,
// the caller must call q.done when that attempt ends.
func (q *dialQueue) add(dial func() (started bool)) {
	q.waiting = append(q.waiting, dial)
	q.advance()
}

// done records that a connection attempt has ended, and starts the next waiting attempt.
func (q *dialQueue) done() {
	q.running--
	q.advance()
}

func (q *dialQueue) advance() {
	for q.running < maxDials && len(q.waiting) > 0 {
		dial := q.waiting[0]
		q.waiting[0], q.waiting = nil, q.waiting[1:]
		if dial() {
			q.running++
		}
	}
}

// maxSlotHold is how long a handshake counts toward maxDials. It counts so that connections become usable batch by
// batch, instead of all advancing slowly together. The limit keeps hanging handshakes from blocking other attempts.
const maxSlotHold = 3 * time.Second
