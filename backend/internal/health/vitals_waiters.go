package health

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/backend/protocol"
)

const (
	// refusalCounts is how long a refused order counts as waiting. The sentinels repeat it sooner.
	refusalCounts = time.Second
	// orderCheck is how often the sender of a waiting order checks whether to give up.
	orderCheck = 50 * time.Millisecond
)

// ErrOrderWaits is the reply to an order that clients keep from the engine lock.
var ErrOrderWaits = errors.New("ERR slow commands are " + protocol.PhraseExecuting + ", so this node cannot finish the request until they end")

// Waiters tracks whether the work of the group waits for the engine lock: the master's stream, or an order
// of the sentinels such as SEAL. Only then do slow reads explain why a replica lags. A replica that is cut
// off from its master must count as gone, however many slow reads it serves.
//
// The zero value is ready to use, and is safe for concurrent use.
type Waiters struct {
	count     atomic.Int32
	refusedAt atomic.Pointer[time.Time]

	prepare sync.Once
	order   chan struct{} // holds a value while an order runs; capacity 1
}

// Lock takes the engine lock for the replication link.
func (w *Waiters) Lock(engine *enginelock.Lock) {
	if engine.TryLock() {
		return
	}
	w.count.Add(1)
	defer w.count.Add(-1)
	engine.Lock()
}

// NoteRefusal records that an order was refused because a command holds the engine lock.
func (w *Waiters) NoteRefusal() {
	now := time.Now()
	w.refusedAt.Store(&now)
}

// Any reports whether the stream or an order is waiting.
func (w *Waiters) Any() bool {
	refused := w.refusedAt.Load()
	return w.count.Load() > 0 || refused != nil && time.Since(*refused) < refusalCounts
}

// Obey runs an order on a goroutine that it gets from spawn, one order at a time, and returns its error.
// Once delayed reports true, Obey returns ErrOrderWaits instead: the probes on the same connection would
// otherwise time out, and the node would count as gone. An order that has begun still runs to its end,
// so that a series of slow reads cannot keep it out forever. For the sentinels that is a lost reply, and
// they repeat the order.
func (w *Waiters) Obey(order func() error, spawn func(func()), delayed func() bool) error {
	w.prepare.Do(func() { w.order = make(chan struct{}, 1) })
	check := time.NewTicker(orderCheck)
	defer check.Stop()
	turn, done := w.order, make(chan error, 1)
	for {
		select {
		case turn <- struct{}{}:
			turn = nil
			w.count.Add(1)
			spawn(func() {
				err := order()
				w.count.Add(-1)
				<-w.order
				done <- err
			})
		case err := <-done:
			return err
		case <-check.C:
			if delayed() {
				return ErrOrderWaits
			}
		}
	}
}
