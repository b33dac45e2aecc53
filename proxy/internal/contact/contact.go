// Package contact decides whether a proxy may trust its topology.
//
// A proxy that is cut off together with its master hears of no failover, and the master would answer its reads
// with old data. So with fresh and strong reads, a proxy uses its master only for Limit after one of two proofs:
//
//  1. A majority of the sentinels has reported. A failover needs a majority too, so one of them would have told.
//  2. The master has confirmed, as for a strong read, that no other has been chosen: write-acks holders have
//     acknowledged a new record or, if write-acks is 0, it has a lease. The monitor asks for this only while the
//     first proof is missing.
//
// A single machine needs no proof, since nobody could replace its master. Nor does a back end without epochs.
//
// A pause of the proxy suspends its proof: the master may have been frozen with it, and the news of a failover may
// wait in a socket. The limit also passes while the machine is suspended (Elapsed). Only strong reads depend on no
// clock.
package contact

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/election/topology"
)

const (
	// Limit is how long a proof lasts. Sentinels report every second, so one may miss two reports.
	Limit = 3 * time.Second
	// Overdue is the age from which a proof is renewed at the master. A report that arrives this long after the
	// previous one proves nothing: it may have waited in a socket while the proxy was frozen.
	Overdue = Limit / 2
)

// ErrCutOff says why a proxy without a proof holds its requests.
var ErrCutOff = errors.New("the proxy is cut off: for " + Limit.String() + " it has heard neither from a majority of the sentinels " +
	"nor from a master whose replicas confirm it, so the master may have been replaced. Check that the other machines run, and that this one reaches them")

// Tracker collects the proofs of one proxy. It is safe for concurrent use. A nil Tracker demands no proof.
type Tracker struct {
	group      *topology.Watch
	configured int // number of sentinels in the configuration
	began      time.Time
	latest     atomic.Pointer[proof]
	run        atomic.Pointer[run] // the latest; nil before the first heartbeat
	resumed    chan struct{}

	mu      sync.Mutex
	reports map[string]report // the recent ones, by the sentinel's id: one sentinel may have several addresses
}

type proof struct {
	at    time.Time
	under *topology.Topology // what the proxy knew with this proof; an event loop may not have it yet
}

type report struct {
	at        time.Time
	hasLeader bool
}

// New returns a Tracker without a proof, for the group whose topology is in the given Watch.
func New(group *topology.Watch, configured int, now time.Time) *Tracker {
	k := &Tracker{group: group, configured: configured, began: now, resumed: make(chan struct{}, 1), reports: map[string]report{}}
	k.latest.Store(new(proof))
	return k
}

// NoteReport records that the sentinel with the given id has sent t. The Watch must have been offered t before.
func (k *Tracker) NoteReport(id string, t *topology.Topology, now time.Time) {
	if k == nil {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reports[id] = report{now, t.Leaderless == ""}
	var times []time.Time
	for id, r := range k.reports {
		if now.Sub(r.at) < Limit {
			times = append(times, r.at)
		} else {
			delete(k.reports, id)
		}
	}
	// A sentinel lists only those that have ever run, so the configuration may name more.
	if majority := max(len(t.Sentinels), k.configured)/2 + 1; len(times) >= majority {
		slices.SortFunc(times, time.Time.Compare)
		k.prove(times[len(times)-majority])
	}
}

// NoteConfirmation records that the master has confirmed its role, in answer to a query sent at the given time.
func (k *Tracker) NoteConfirmation(asked time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.prove(asked)
}

func (k *Tracker) prove(at time.Time) {
	if at.After(k.latest.Load().at) {
		k.latest.Store(&proof{at, k.group.Current()})
	}
}

// Age returns how old the proof for the topology t is. It is 0 if t needs none, and at least Limit if the proof
// came with news of another master than that of t. Age takes no lock.
func (k *Tracker) Age(t *topology.Topology, now time.Time) time.Duration {
	if !k.needsProof(t) {
		return 0
	}
	p := k.latest.Load()
	if p.under.Newer(t) && (p.under.Epoch != t.Epoch || !p.under.Serves()) {
		return Limit
	}
	return Elapsed(p.at, now)
}

// Trusts reports whether the proxy may use the master of t. It takes no lock.
func (k *Tracker) Trusts(t *topology.Topology, now time.Time) bool {
	return !k.isSuspended(t, now) && k.Age(t, now) < Limit // in this order: a new proof may be for another master
}

// UntilDue returns the time left until the master of t must be asked for a proof.
func (k *Tracker) UntilDue(t *topology.Topology, now time.Time) time.Duration {
	if k.isSuspended(t, now) {
		return 0
	}
	return Overdue - k.Age(t, now)
}

func (k *Tracker) needsProof(t *topology.Topology) bool {
	return k != nil && t != nil && t.Epoch != 0 && (len(t.Replicas) > 0 || len(t.Sentinels) > 1)
}

// Elapsed returns the longer of the times that the two clocks have counted. The monotonic clock stops while the machine
// is suspended, and the wall clock can be set back.
func Elapsed(from, to time.Time) time.Duration {
	return max(to.Sub(from), time.Duration(to.UnixNano()-from.UnixNano()))
}

// IsCutOff reports whether clients should use another proxy: this one has no proof, and hears no sentinel that has
// a leader. Such a sentinel will tell of the next master, so a proxy that reaches only one stays in use during a
// failover. So does a proxy that has just started.
func (k *Tracker) IsCutOff(now time.Time) bool {
	if k == nil || k.Age(k.group.Current(), now) < Limit || now.Sub(k.began) < Limit {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.reports {
		if r.hasLeader && now.Sub(r.at) < Limit {
			return false
		}
	}
	return true
}
