package retention

import (
	"time"

	"holdfast/backend"
	"holdfast/cmd/internal/sim/deploy"
)

const (
	uploadLimit = 200 * time.Millisecond // for an upload that does not wait for backup-interval
	faultLimit  = 6 * time.Second        // for a slow sync, and the pause after a failed upload
)

// load describes the data with which a node's stream begins. A master uploads at once when a replica connects.
type load struct {
	node   *backend.Node
	origin uint64

	id      string    // the master's replication ID, once the node has it
	end     uint64    // the node's offset at that time; a higher one shows that it has connected
	since   time.Time // since when that master has been able to upload up to origin
	covered bool      // a master has had uploadLimit for that
}

func (r *Record) loadOf(m *deploy.Machine) *load {
	origin, _, _ := extent(m.Backend())
	if l := r.loads[m]; l == nil || l.node != m.Backend() || l.origin != origin {
		r.loads[m] = &load{node: m.Backend(), origin: origin}
	}
	return r.loads[m]
}

func (r *Record) observeFaults() {
	for _, m := range r.group.Machines() {
		if m.Backend() != nil && m.Node.Process().Impaired() {
			r.impaired[m] = time.Now()
		}
	}
}

func (r *Record) observeLoads(master *deploy.Machine) {
	n := master.Backend()
	id := n.Stream.History().ID
	able := n.SharedRole.Load().Serving && !n.Stopped && time.Since(r.impaired[master]) > faultLimit
	for _, m := range r.group.Machines() {
		if m == master || m.Backend() == nil {
			continue
		}
		r.observeCopy(master, m)
		l := r.loadOf(m)
		switch _, end, _ := extent(l.node); {
		case l.node.Loading.Load() || l.node.Stream.History().ID != id:
			l.id = ""
		case l.id != id:
			l.id, l.end, l.since = id, end, time.Now()
		case !able || end <= l.end || n.Confirm.Confirmed() < l.origin:
			l.since = time.Now()
		case time.Since(l.since) > uploadLimit:
			l.covered = true
		}
	}
}

// observeCopy notes whether a replica has copied a writable replica's change, from this master or an earlier one.
func (r *Record) observeCopy(master, m *deploy.Machine) {
	next, stream := len(r.group.MasterChanges()), m.Backend().Stream
	possible := !master.OwnChange.IsZero() || r.copiedChange[candidate{master, next - 1}] || r.copiedChange[candidate{m, next - 1}]
	if possible && stream.Stamps().Earliest() > stream.Offset()+1 {
		r.copiedChange[candidate{m, next}] = true
	}
}

// ExcusesGap is like Excuses for a backup that ends at an offset, or 0 if that is unknown. The beginning of a master's
// stream excuses a gap only if no former master was able to upload the writes before it.
func (r *Record) ExcusesGap(offset uint64, from, to time.Time) bool {
	if r.beganWithOwnChanges(from, to) {
		return true
	}
	if offset == 0 {
		return r.Excuses(offset, from, to)
	}
	return r.excuses(from, to, func(d duty) bool { return d.misses(offset) }) || r.beganAfterBackup(from, to)
}

// beganWithOwnChanges reports whether a node took over between two times that had changed its data without the stream,
// or had copied such a change before the backup had it.
func (r *Record) beganWithOwnChanges(from, to time.Time) bool {
	for i, at := range r.group.MasterChanges() {
		m := r.group.MasterAfter(i)
		copied := r.copiedChange[candidate{m, i}]
		if m != nil && (!m.OwnChange.IsZero() || copied) && at.After(from.Add(-deposedLimit)) && !at.After(to.Add(watchEvery)) {
			return true
		}
	}
	return false
}

// misses reports whether the master may be unable to continue a backup that ends at an offset.
func (d duty) misses(offset uint64) bool {
	return d.released > offset || d.origin > offset && !d.covered
}

// beganAfterBackup reports whether a master that took over between two times missed the end that the backup had then. The
// store does not show that end if the former master has uploaded more since.
func (r *Record) beganAfterBackup(from, to time.Time) bool {
	var last duty
	for _, d := range r.duties {
		if d.master != last.master && last.uploaded > 0 && d.misses(last.uploaded) && d.at.After(from) && !d.at.After(to.Add(watchEvery)) {
			return true
		}
		last = d
	}
	return false
}
