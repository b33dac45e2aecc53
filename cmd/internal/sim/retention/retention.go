// Package retention tells whether a group was allowed to lack a part of its stream that a standby or the backup needed.
// A master has nothing from before the snapshot that it last loaded, and keeps only what repl-backlog-max-size allows.
package retention

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

const (
	watchEvery   = 50 * time.Millisecond
	deposedLimit = 5 * time.Second // for which a replaced master may still send what needs no replica
)

// observedBacklog is what the overlay adds to a node's backlog.
type observedBacklog interface {
	Extent() (origin, end, size uint64)
}

// Record holds what the masters of a group had to retain.
type Record struct {
	group  *deploy.Group
	duties []duty
}

// duty is the offset from which the master had to have the stream at a time.
type duty struct {
	at   time.Time
	from uint64

	master   *deploy.Machine
	uploaded uint64 // the end of the backup, or 0
}

// Watch begins a record. It sends no requests.
func Watch(g *deploy.Group, operator *kernel.Machine) *Record {
	r := &Record{group: g}
	operator.Start("retention", func() {
		for range time.Tick(watchEvery) {
			r.observe()
		}
	})
	return r
}

func (r *Record) observe() {
	m := r.group.Master()
	if m == nil || m.Backend() == nil {
		return
	}
	from, end, size := any(m.Backend().Stream.Backlog()).(observedBacklog).Extent()
	if r.group.Spec.Settings["repl-backlog-max-size"] != "" { // the drawn values are tiny, and no day reaches the default
		from = max(from, end-min(end, size))
	}
	r.duties = append(r.duties, duty{time.Now(), from, m, m.Backend().Stream.Stamps().Uploaded()})
}

// BeganAfterBackup reports whether a master took over between two times with a stream that began after the end of the
// backup. The store does not show that end if the former master has uploaded more since.
func (r *Record) BeganAfterBackup(from, to time.Time) bool {
	var last duty
	for _, d := range r.duties {
		if d.master != last.master && last.uploaded > 0 && d.from > last.uploaded && d.at.After(from) && !d.at.After(to.Add(watchEvery)) {
			return true
		}
		last = d
	}
	return false
}

// Lost reports whether a point lies in a part of the stream whose loss the group has announced. A replaced master that
// was cut off may deliver that part much later.
func (r *Record) Lost(p protocol.StreamPoint) bool {
	m := r.group.Master()
	if m == nil || m.Backend() == nil || !r.group.EndedWithLoss(p.Epoch) {
		return false
	}
	for _, a := range m.Backend().Stream.History().Ancestors() {
		if a.ID == p.ID {
			return a.Until < p.Offset
		}
	}
	return false
}

// Excuses reports whether the group may have been unable to continue its stream at an offset, between two times.
func (r *Record) Excuses(offset uint64, from, to time.Time) bool {
	r.observe()
	within := func(t time.Time) bool { return t.After(from.Add(-deposedLimit)) && !t.After(to.Add(watchEvery)) }
	return slices.ContainsFunc(r.group.AnnouncedLosses(), within) ||
		slices.ContainsFunc(r.duties, func(d duty) bool { return within(d.at) && d.from > offset })
}
