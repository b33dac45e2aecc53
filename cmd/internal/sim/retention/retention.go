// Package retention tells whether a group was allowed to lack a part of its stream that a standby or the backup needed.
// A master has nothing from before the snapshot that it last loaded, and keeps only what repl-backlog-max-size allows.
package retention

import (
	"slices"
	"time"

	"holdfast/backend"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

const (
	watchEvery   = 50 * time.Millisecond
	deposedLimit = 5 * time.Second // for which a replaced master may still send what needs no replica
	retryLimit   = time.Second     // until a node writes to a disk that works again
)

// observedBacklog is what the overlay adds to a node's backlog.
type observedBacklog interface {
	Extent() (origin, end, size uint64)
}

// Record holds what the masters of a group had to retain.
type Record struct {
	group  *deploy.Group
	duties []duty

	loads    map[*deploy.Machine]*load
	impaired map[*deploy.Machine]time.Time // when its node last was

	copiedChange map[candidate]bool // it has data from a full resync that the backup may lack
}

// candidate is a replica in the time before a change of master.
type candidate struct {
	machine *deploy.Machine
	change  int // index in MasterChanges
}

// duty says which part of the stream the master had to have at a time.
type duty struct {
	at       time.Time
	origin   uint64 // where its stream began
	released uint64 // up to where it was allowed to release it

	master   *deploy.Machine
	uploaded uint64 // the end of the backup, or 0
	covered  bool   // see load

	stream   string // its replication ID
	unstored bool   // it may send a standby writes that its failed disk lacks
}

// Watch begins a record. It sends no requests.
func Watch(g *deploy.Group, operator *kernel.Machine) *Record {
	r := &Record{group: g, loads: map[*deploy.Machine]*load{}, impaired: map[*deploy.Machine]time.Time{}, copiedChange: map[candidate]bool{}}
	operator.Start("retention", func() {
		for range time.Tick(watchEvery) {
			r.observe()
		}
	})
	return r
}

func (r *Record) observe() {
	r.observeFaults()
	m := r.group.Master()
	if m == nil || m.Backend() == nil {
		r.observeFormerMaster()
		return
	}
	n := m.Backend()
	origin, _, _ := extent(n)
	d := duty{at: time.Now(), origin: origin, released: r.released(n), master: m, uploaded: n.Stream.Stamps().Uploaded()}
	for _, a := range n.Stream.History().Ancestors() {
		if r.group.IsInvented(a.ID) { // it was promoted before its resync, and nobody else knows that ID
			d.released = max(d.released, a.Until+1)
		}
	}
	d.stream = n.Stream.History().ID
	d.unstored = len(r.group.Machines()) == 1 && n.Config().AppendFsync != "always" && m.Node.Process().DiskFails()
	d.covered = r.loadOf(m).covered
	r.duties = append(r.duties, d)
	r.observeLoads(m)
}

// observeFormerMaster covers a master that still takes writes although a failover has begun.
func (r *Record) observeFormerMaster() {
	if len(r.duties) == 0 {
		return
	}
	last := r.duties[len(r.duties)-1]
	if n := last.master.Backend(); n != nil && n.SharedRole.Load().Serving {
		r.duties = append(r.duties, duty{at: time.Now(), released: r.released(n), master: last.master, uploaded: last.uploaded})
	}
}

// released returns up to where repl-backlog-max-size lets a node release its stream.
func (r *Record) released(n *backend.Node) uint64 {
	if r.group.Spec.Settings["repl-backlog-max-size"] == "" { // the drawn values are tiny, and no day reaches the default
		return 0
	}
	_, end, size := extent(n)
	return end - min(end, size)
}

func extent(n *backend.Node) (origin, end, size uint64) {
	return any(n.Stream.Backlog()).(observedBacklog).Extent()
}

// Lost reports whether a point lies in a part of the stream whose loss the group has announced, or that a group of one
// node could not store before it ended. A replaced master that was cut off may deliver that part much later.
func (r *Record) Lost(p protocol.StreamPoint) bool {
	m := r.group.Master()
	if m == nil || m.Backend() == nil {
		return false
	}
	if !r.group.EndedWithLoss(p.Epoch) && !r.endedUnstored(p.ID) {
		return false
	}
	for _, a := range m.Backend().Stream.History().Ancestors() {
		if a.ID == p.ID {
			return a.Until < p.Offset
		}
	}
	return false
}

// endedUnstored reports whether the master of a stream has ended before it could store what its failed disk had refused.
func (r *Record) endedUnstored(id string) bool {
	var failed, ended time.Time
	for _, d := range r.duties {
		if d.stream != id {
			continue
		}
		ended = d.at
		if d.unstored {
			failed = d.at
		}
	}
	return !failed.IsZero() && ended.Sub(failed) < retryLimit
}

// Excuses reports whether the group may have been unable to continue its stream at an offset, between two times.
func (r *Record) Excuses(offset uint64, from, to time.Time) bool {
	return r.excuses(from, to, func(d duty) bool { return max(d.origin, d.released) > offset })
}

func (r *Record) excuses(from, to time.Time, lacks func(duty) bool) bool {
	r.observe()
	within := func(t time.Time) bool { return t.After(from.Add(-deposedLimit)) && !t.After(to.Add(watchEvery)) }
	return slices.ContainsFunc(slices.Concat(r.group.AnnouncedLosses(), r.group.RevealedLosses()), within) ||
		slices.ContainsFunc(r.duties, func(d duty) bool { return within(d.at) && lacks(d) })
}
