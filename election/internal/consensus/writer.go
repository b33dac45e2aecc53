package consensus

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"
)

// disk stores values and changes of the log durably, either all or none of them.
type disk interface {
	write(values map[string][]byte, changes []logChange) error
}

// batch is what goes to disk in one transaction.
type batch struct {
	values  map[string][]byte
	changes []logChange
	due     time.Time     // when the batch should be written to disk
	done    chan struct{} // closed when the transaction has ended
	err     error
}

// wait blocks until the batch has been written or ctx ends. It returns nil if this batch and all
// earlier batches are on disk. A nil batch means that nothing is left to write.
func (b *batch) wait(ctx context.Context) error {
	if b == nil {
		return nil
	}
	select {
	case <-b.done:
		return b.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// DiskState describes the writes to raft.db.
type DiskState struct {
	Took    time.Duration // duration of the last write, which includes two fsyncs
	Ended   time.Time     // when the last write ended
	Err     error         // result of the last write
	Pending bool          // something is not on disk yet
	Running time.Duration // for how long the current write has run

	voted bool // the last write to raft.db included this sentinel's vote in a raft election
}

// writer writes batches to disk, in order, on a goroutine of its own.
type writer struct {
	disk disk
	log  *slog.Logger
	next *time.Timer // fires when the open batch is due

	mu      sync.Mutex
	open    *batch // the batch that collects new writes; nil if there are none
	running *batch // the batch that is being written to disk, or nil
	began   time.Time
	last    DiskState
}

// writeRetry is the pause after a failed write.
const writeRetry = 250 * time.Millisecond

func newWriter(d disk, log *slog.Logger) *writer {
	w := &writer{disk: d, log: log, next: time.NewTimer(time.Hour)}
	w.next.Stop()
	return w
}

// add adds values and log changes to the batch that is collecting writes, and schedules that batch to
// be written after at most the given delay.
func (w *writer) add(within time.Duration, values map[string][]byte, changes ...logChange) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.schedule(within)
	maps.Copy(b.values, values)
	b.changes = append(b.changes, changes...)
}

// schedule returns the batch that is collecting writes, creating it if necessary, and makes it due
// after at most the given delay. The caller holds mu.
func (w *writer) schedule(within time.Duration) *batch {
	due := time.Now().Add(within)
	if w.open == nil {
		w.open = &batch{values: map[string][]byte{}, due: due, done: make(chan struct{})}
	}
	if !due.After(w.open.due) {
		w.open.due = due
		w.next.Reset(within)
	}
	return w.open
}

// flush makes all collected writes due immediately. It returns the batch with the newest write, for
// the caller to wait on, or nil if everything is on disk.
func (w *writer) flush() *batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == nil {
		return w.running
	}
	return w.schedule(0)
}

// untilDue returns the time left until the batch that is collecting writes must be written to disk.
func (w *writer) untilDue() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.open == nil {
		return 0
	}
	return time.Until(w.open.due)
}

func (w *writer) state() DiskState {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.last
	s.Pending = w.open != nil || w.running != nil
	if w.running != nil {
		s.Running = time.Since(w.began)
	}
	return s
}

// run writes each batch to disk when it is due. When ctx ends, it writes the remaining batch and
// returns.
func (w *writer) run(ctx context.Context) {
	for stopping := false; !stopping; {
		select {
		case <-w.next.C:
		case <-ctx.Done():
			stopping = true
		}
		if b := w.begin(); b != nil {
			w.end(b, w.disk.write(b.values, b.changes))
		}
	}
}

func (w *writer) begin() *batch {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running, w.open, w.began = w.open, nil, time.Now()
	return w.running
}

// end records the result of writing b and wakes those waiting for it. If the write failed, b's
// contents are put at the front of the next batch, so that the file never contains a write without all
// earlier writes.
func (w *writer) end(b *batch, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		next := w.schedule(writeRetry)
		maps.Copy(b.values, next.values)
		next.values, next.changes = b.values, append(b.changes, next.changes...)
	}
	if err != nil && w.last.Err == nil {
		w.log.Warn("Cannot write raft.db: this sentinel neither votes nor leads until it can", "error", err.Error())
	}
	w.running, w.last = nil, DiskState{Took: time.Since(w.began), Ended: time.Now(), Err: err, voted: b.values[voteTermKey] != nil}
	b.err = err
	close(b.done)
}
