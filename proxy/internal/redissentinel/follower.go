package redissentinel

import (
	"cmp"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/election/topology"
	"holdfast/proxy/internal/address"
)

// Follower publishes the topology of a group that Redis Sentinel manages. It is safe for concurrent use.
// The master is the one that the sentinels name, or the node of the group from which that master replicates, as
// after FAILOVER. A replica that a sentinel is promoting is not used before a sentinel names it: if that sentinel
// fails, the others may choose another replica.
type Follower struct {
	group     string
	addresses address.Map
	watch     *topology.Watch
	log       *slog.Logger

	followed atomic.Bool

	mu        sync.Mutex
	views     views
	state     State
	failover  failover
	retired   bool      // the proxy follows a Holdfast group, so nothing more is published
	ignoredAt time.Time // when a Redis Sentinel last answered although the Follower is retired
}

// State is what a Follower has concluded. It is sent to the new process in a reload, so its field names
// must not change. It holds the addresses of nodes as they are announced.
type State struct {
	Chosen    *Report // nil until the sentinels have named a master
	Successor string  // the node to which Chosen's master has handed its role; usually empty
	Master    process
	Term      uint32 // see topology.Topology.RedisTerm
	Restart   restart

	Provisional bool `json:",omitempty"` // no majority of the configured sentinels has reported the group yet
}

// NewFollower returns a Follower that publishes to watch.
func NewFollower(group string, configured []string, addresses address.Map, watch *topology.Watch, log *slog.Logger) *Follower {
	configured = slices.Compact(slices.Sorted(slices.Values(configured)))
	return &Follower{group: group, addresses: addresses, watch: watch, log: log, views: views{configured: configured, reports: map[string]view{}}}
}

// Hear records a report that was requested from a sentinel at the given time. It reports whether the
// proxy serves that sentinel's group, and returns an error if it serves another.
func (f *Follower) Hear(sentinel string, r *Report, asked time.Time) (served bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.retired {
		f.ignore(sentinel, asked)
		return false, ErrRetired
	}
	before := f.views.reports[sentinel].Report
	f.views.add(sentinel, r, asked)
	f.noteReport(before, r, asked)
	f.update(asked)
	chosen := f.state.Chosen
	if chosen != nil && !chosen.sameGroup(r) {
		return false, fmt.Errorf("its group %q, with the master %s, has no node in common with the group that the proxy serves: "+
			"correct the sentinel or, if the group was rebuilt, restart the proxy", f.group, r.Master.Addr)
	}
	return chosen != nil, nil
}

// Lose withdraws the report of a sentinel that no longer answers.
func (f *Follower) Lose(sentinel string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.views.reports, sentinel)
	f.update(now)
}

// EndWait ends the initial wait for a majority of the sentinels.
func (f *Follower) EndWait(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.views.waited = true
	f.update(now)
}

// State returns what the next process needs after a reload, or nil if no Redis Sentinel is followed.
func (f *Follower) State() *State {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.active() {
		return nil
	}
	return new(f.state)
}

// Disowned reports whether most configured sentinels name a master that the proxy does not follow, and no
// sentinel names the one that it has chosen.
func (f *Follower) Disowned() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.disowned()
}

func (f *Follower) disowned() bool {
	namesOther := func(r *Report) bool { return r.Master.Addr != f.state.Chosen.Master.Addr }
	return f.active() && f.views.majority(namesOther) && len(f.views.matching(namesOther)) == len(f.views.reports)
}

// GiveUpMaster makes a disowned Follower, whose master the caller has found to be gone, follow most configured
// sentinels. No other evidence exists when all members have changed their addresses, as pods do. A sentinel that is
// alone still cannot replace several.
func (f *Follower) GiveUpMaster(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.disowned() {
		return
	}
	s := &f.state
	if r := best(f.views.matching(func(r *Report) bool { return f.views.majority(r.sameConfig) }),
		func(r view) bool { return r.HearsPeer || len(s.Chosen.Peers) == 0 }); r != nil {
		f.log.Warn("the master is gone, and the sentinels name another without a failover: following them", "from", s.Master.Addr, "to", r.Master.Addr)
		s.Chosen, s.Successor = r, ""
		f.update(now)
	}
}

// Nodes returns the nodes of the group with their announced addresses, or nil if no Redis Sentinel is followed.
func (f *Follower) Nodes() *topology.Topology {
	if s := f.State(); s != nil {
		return &topology.Topology{Master: s.Chosen.Master, Replicas: s.Chosen.Replicas}
	}
	return nil
}

// Inherit continues from the State of the previous process.
func (f *Follower) Inherit(s State, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = s
	f.update(now)
}

// MarkFollowed records that a process before a reload has followed Redis Sentinel.
func (f *Follower) MarkFollowed() { f.followed.Store(true) }

// WasFollowed reports whether the proxy has ever followed Redis Sentinel. It takes no lock.
func (f *Follower) WasFollowed() bool { return f.followed.Load() }

func (f *Follower) active() bool { return !f.retired && f.state.Chosen != nil }

// update chooses the master, and publishes the topology if it has changed.
func (f *Follower) update(now time.Time) {
	s := &f.state
	provisional := s.Chosen == nil || s.Provisional
	chosen := f.views.choose(s.Chosen, provisional)
	if f.retired || chosen == nil {
		return
	}
	s.Provisional = provisional && !f.views.majority(chosen.sameGroup)
	if s.Chosen == nil || !chosen.sameConfig(s.Chosen) {
		s.Successor = ""
		f.log.Info("following Redis Sentinel", "master", chosen.Master.Addr, "config-epoch", chosen.ConfigEpoch)
	}
	s.Chosen, f.failover = chosen, f.views.failoverOf(chosen, s.Master, now)
	master := cmp.Or(s.Successor, chosen.Master.Addr)
	if master != s.Master.Addr {
		s.Master = process{Addr: master, Since: now}
		s.Term++
	}
	if s.Master.RunID == "" && master == chosen.Master.Addr {
		s.Master.RunID = chosen.Master.RunID
	}
	f.publish(f.addresses.Topology(f.topology(now)))
}

// cutDelay is how long requests wait after a coordinated promotion was announced. The sentinel's order to
// disconnect the new master's clients is then on its way, and would leave writes without a reply.
const cutDelay = 100 * time.Millisecond

func (f *Follower) topology(now time.Time) *topology.Topology {
	s := &f.state
	t := &topology.Topology{Group: f.group, RedisTerm: s.Term, Phase: topology.Stable, Master: topology.Node{Addr: s.Master.Addr}}
	switch {
	case f.failover.running:
		t.Phase, t.Reason = topology.Switching, "Redis Sentinel is replacing the master "+s.Master.Addr
		if f.failover.masterDown {
			t.Phase = topology.Failover
		}
	case s.Chosen.Coordinated && s.Chosen.Stage == Idle && now.Sub(s.Master.Since) < cutDelay:
		t.Phase, t.Reason = topology.Switching, "the sentinel is disconnecting the clients of the new master "+s.Master.Addr
	case s.Master.Unconfirmed:
		t.Phase, t.Reason = topology.Failover, "the master "+s.Master.Addr+" has restarted, and no sentinel has confirmed since that it is still the master"
	default:
		t.Master.Up = s.Chosen.Master.Up || s.Chosen.Master.Addr != s.Master.Addr
	}
	for _, n := range s.Chosen.nodes() {
		if n.Addr != s.Master.Addr {
			t.Replicas = append(t.Replicas, topology.Node{Addr: n.Addr, Up: n.Up})
		}
	}
	slices.SortFunc(t.Replicas, func(a, b topology.Node) int { return cmp.Compare(a.Addr, b.Addr) })
	return t
}

func (f *Follower) publish(t *topology.Topology) {
	current := f.watch.Current()
	if current != nil {
		t.Version = current.Version
	}
	if !reflect.DeepEqual(t, current) {
		t.Version++
		f.followed.Store(true)
		f.watch.Replace(t)
	}
}
