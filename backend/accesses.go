package backend

import (
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/netio/pace"
)

// accesses connects the store to the access log, by which the nodes of a group count each other's reads for eviction.
type accesses struct {
	*engine.State
	own     accesslog.Recorder
	flushed time.Time
	arrived accesslog.Signal
	tick    func() // updates the store's time
}

const (
	accessPeriod = 500 * time.Millisecond // between two reports of a node that has no reason to hurry
	accessStep   = 16 << 10               // bytes of a report that are applied without releasing the engine lock
)

func (a *accesses) init(state *engine.State, tick func()) {
	a.State, a.tick, a.arrived = state, tick, accesslog.NewSignal()
	a.own.Log = accesslog.New(a.arrived.Raise)
}

// record implements store.Hooks.Accessed.
func (a *accesses) record(db int, key []byte, counter uint8) { a.own.Add(a.DataNow, db, key, counter) }

// flushIfDue reports this node's accesses. A busy cache can evict a key within accessPeriod of its last read, so a node
// that may be full also reports whenever a small part of the keys has changed. The engine lock is held.
func (a *accesses) flushIfDue(usedMemory int64) {
	a.own.MaxChanges = 0
	if limit := a.Config().MaxMemory; limit > 0 && usedMemory > limit/2 {
		a.own.MaxChanges = max(a.Store.Len()/32, 64)
	}
	if pace.Passed(a.flushed, accessPeriod) {
		a.flushed = a.Began
		a.own.Flush()
	}
}

// applyReports counts the accesses of other nodes until this node stops.
func (a *accesses) applyReports() {
	for ctx := a.Tasks.Context(); ctx.Err() == nil; {
		report := a.own.Log.Local.Report()
		if report == nil {
			a.arrived.Wait(ctx)
			continue
		}
		for records := report.Records(); len(records) > 0; {
			records = a.applyStep(report, records)
		}
	}
}

func (a *accesses) applyStep(report accesslog.Report, records accesslog.Records) (rest accesslog.Records) {
	a.Mu.Lock()
	defer a.Mu.Unlock()
	if a.Stopped {
		return nil
	}
	a.tick()
	batch := a.Store.AccessedElsewhere(report.Time())
	batch.Levels = report.Old()
	for left := max(len(records)-accessStep, 0); len(records) > left; {
		if db, key, counter, ok := records.Next(); ok {
			batch.Add(db, key, counter)
		}
	}
	batch.Flush()
	return records
}
