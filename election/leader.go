package election

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/roster"
)

// leader implements api.Leader, the operations that only the raft leader performs. Its methods run on
// the goroutine of a client connection. They pass short steps to the sentinel's main loop and do all
// waiting themselves, so that the loop never blocks.
type leader struct{ loop *loop }

// Time limits for retrying a client's command. Both are below api.LeaderWait, after which a sentinel
// that forwarded the command to the leader gives up.
const (
	holdersWait = time.Second            // how long to retry while the set of replicas that acknowledge writes is changing
	nodeWait    = api.LeaderWait * 3 / 4 // how long to retry until nodes respond or are marked down
)

// do runs f on the main loop's goroutine and returns its error. If this sentinel is not the raft
// leader, it returns consensus.ErrNotLeader without running f.
func (ld leader) do(f func(l *loop) error) error {
	err := consensus.ErrNotLeader
	ld.loop.do(func(l *loop) {
		if l.leads() {
			err = f(l)
		}
	})
	return err
}

// await starts an asynchronous operation on the main loop, and waits up to api.LeaderWait for the
// operation to call done. It fails if this sentinel is not the raft leader.
func (ld leader) await(start func(l *loop, done func(error))) error {
	outcome := make(chan error, 1)
	done := func(err error) { outcome <- err }
	if err := ld.do(func(l *loop) error { start(l, done); return nil }); err != nil {
		return err
	}
	select {
	case err := <-outcome:
		return err
	case <-time.After(api.LeaderWait):
		return errors.New("ERR the sentinels did not commit the change in time; it may still take effect, so check before you repeat the command")
	case <-ld.loop.ended:
		return consensus.ErrNotLeader
	}
}

// Commit implements api.Leader. If the command is gated, it first raises the group's feature level.
func (ld leader) Commit(name string, c group.Command) error {
	if level := ld.loop.machine.State().MissingLevel(name, c); level > protocol.BaseLevel {
		if err := ld.SetFeatureLevel(name, level); err != nil {
			return err
		}
	}
	return ld.await(func(l *loop, done func(error)) { l.commit(name, c, time.Now(), done) })
}

// AddGroup implements api.Leader.
func (ld leader) AddGroup(m conf.Monitor) error {
	create := createOf(m)
	create.Asked = true
	return ld.Commit("", create)
}

// RemoveGroup implements api.Leader for SENTINEL REMOVE. A master may depend on a lease that the sentinels renew. That
// master first gets a lease that never expires, so that it keeps serving when the sentinels stop monitoring it.
func (ld leader) RemoveGroup(name string) error {
	state := ld.loop.machine.State()
	if state.Level < group.LevelMembers {
		return errors.New("TRYAGAIN when every sentinel runs a release that supports SENTINEL REMOVE: see SENTINEL RAFT LIST")
	}
	if g := state.Groups[name]; g != nil && g.Leased() && g.Settings.Lease > 0 {
		if err := ld.free(name); err != nil {
			return err
		}
	}
	g := ld.loop.machine.State().Groups[name]
	if err := ld.Commit(name, &group.Remove{}); err != nil {
		return err
	}
	ld.release(g)
	return nil
}

// Transfer implements api.Leader.
func (ld leader) Transfer(id string) error {
	if id == ld.loop.id {
		return nil
	}
	return ld.loop.raft.Transfer(id)
}

// free grants the master of the named group a lease that never expires, and waits until the master has received it.
func (ld leader) free(name string) error {
	if err := ld.Commit(name, &group.Free{}); err != nil {
		return err
	}
	// Only the third reply seen here shows that the master has the lease. The first may be old, and the
	// second may answer a probe that was already under way.
	var heard time.Time
	for replies, deadline := 0, time.Now().Add(api.LeaderWait/2); replies < 3; {
		ld.loop.do(func(l *loop) {
			g, m := l.machine.State().Groups[name], l.groups[name]
			if g == nil || m == nil || m.nodes[g.Master.Addr] == nil {
				return
			}
			if w := m.nodes[g.Master.Addr]; w.probeRequest.Lease != nil && w.probeRequest.Lease.For == 0 && w.pongAt != heard {
				heard = w.pongAt
				replies++
				w.probe.ProbeNow()
			}
		})
		if time.Now().After(deadline) {
			return fmt.Errorf("TRYAGAIN the master of %s does not answer, and would stop serving without the sentinels: it has write-acks 0, so it needs their permission to serve. Repeat SENTINEL REMOVE when the master is reachable", name)
		}
		time.Sleep(tick / 4)
	}
	return nil
}

// Failover implements api.Leader.
func (ld leader) Failover(name string, force bool) error {
	return ld.begin(name, func(g *group.Group, a *failover.Answers, now time.Time) (group.Command, error) {
		return failover.Planned(g, a, force, now)
	})
}

// SwitchTo implements api.Leader.
func (ld leader) SwitchTo(name string, to failover.Target) error { return ld.begin(name, to.Switch) }

// planner returns the command that begins a manual failover, or the reply that refuses it.
type planner func(*group.Group, *failover.Answers, time.Time) (group.Command, error)

// begin begins a manual failover. It retries while the set of replicas that acknowledge writes is changing, or
// a node that it needs is not ready, because these states are often brief and invisible to clients.
func (ld leader) begin(name string, plan planner) error {
	for began := time.Now(); ; time.Sleep(tick / 10) {
		err := ld.await(func(l *loop, done func(error)) { l.failover(name, plan, done) })
		waited, needsNode := time.Since(began), errors.Is(err, failover.ErrUnanswered) || errors.Is(err, failover.ErrNotReady)
		if !(errors.Is(err, failover.ErrChanging) && waited < holdersWait || needsNode && waited < nodeWait) {
			return err
		}
	}
}

// checkLed returns an error unless the group exists and this leader has begun to manage it. A sentinel
// that was elected a moment ago has not; consensus.ErrNotLeader makes the caller try again.
func checkLed(g *group.Group, m *monitored) error {
	switch {
	case g == nil:
		return api.ErrNoSuchMaster
	case m == nil || m.answers == nil:
		return consensus.ErrNotLeader
	}
	return nil
}

// failover proposes a manual failover of the named group. It calls done with nil once the failover has
// begun, or with the error to return to the client.
func (l *loop) failover(name string, plan planner, done func(error)) {
	g, m := l.machine.State().Groups[name], l.groups[name]
	if err := checkLed(g, m); err != nil {
		done(err)
		return
	}
	now := time.Now()
	c, err := plan(g, m.answers, now)
	if err != nil {
		done(err)
		return
	}
	l.log.Info("Executing user requested FAILOVER of '" + name + "'")
	l.commit(name, c, now, func(err error) {
		if errors.Is(err, group.ErrStale) {
			err = failover.ErrChanging // another change was committed first; this error makes Failover retry
		}
		done(err)
	})
}

// Reset implements api.Leader for SENTINEL RESET. A node that has just stopped cannot be forgotten
// until it is marked down and removed from the set of replicas that acknowledge writes. Reset retries
// during that time, so that the client need not repeat the command, unless that names one node.
func (ld leader) Reset(matches func(name string) bool, only string) (groups int, err error) {
	for deadline := time.Now().Add(nodeWait); ; time.Sleep(tick) {
		retry := false
		err = ld.await(func(l *loop, done func(error)) {
			groups, retry = l.reset(matches, only, done), only == "" && l.hasDisconnectedReplica(matches)
		})
		if err != nil || !retry || time.Now().After(deadline) {
			return groups, err
		}
	}
}

// reset proposes a group.Forget raft entry for each group whose name matches, which asks the sentinels
// to forget the group's nodes, as SENTINEL RESET does, and forgets the proxies that are gone. It returns the
// number of matching groups, and calls done when all proposals have finished. For only, see api.Leader.
func (l *loop) reset(matches func(name string) bool, only string, done func(error)) int {
	state, matched := l.machine.State(), []*group.Group{}
	for _, name := range state.Names() {
		if matches(name) {
			matched = append(matched, state.Groups[name])
		}
	}
	left, failed := len(matched), error(nil)
	if left == 0 {
		done(nil)
	}
	for _, g := range matched {
		addrs := g.Addrs()
		if only != "" {
			addrs = []string{only}
		} else if m := l.groups[g.Name]; m != nil {
			l.listProxies(state, g, m, time.Now())
			m.proxies.Reset(func(id string) bool { return id == l.id || l.peers[id] != nil && !l.peers[id].down })
		}
		if g.Opened.Epoch == 0 && only == "" { // a new log does not say which silent node has the newest data
			addrs = slices.DeleteFunc(addrs, func(addr string) bool { return !l.isPlain(g.Name, addr) })
		}
		if g.Phase == group.Sealing || g.Phase == group.Promoting { // a node that has restarted is not up yet, but may have the best data
			addrs = slices.DeleteFunc(addrs, func(addr string) bool { return l.reaches(g.Name, addr) })
		}
		l.commit(g.Name, &group.Forget{Addrs: addrs}, time.Now(), func(err error) {
			failed = errors.Join(failed, err)
			if left--; left == 0 {
				done(failed)
			}
		})
	}
	return len(matched)
}

// isPlain reports whether this leader has last found a plain Redis server at addr.
func (l *loop) isPlain(name, addr string) bool {
	m := l.groups[name]
	return m != nil && m.answers != nil && m.answers.IsPlain(addr)
}

// hasDisconnectedReplica reports whether a replica of a group whose name matches has no connection to this sentinel.
func (l *loop) hasDisconnectedReplica(matches func(name string) bool) bool {
	for name, m := range l.groups {
		g := l.machine.State().Groups[name]
		if g == nil || !matches(name) {
			continue
		}
		for addr, w := range m.nodes {
			if _, known := g.Nodes[addr]; known && addr != g.Master.Addr && !w.connected {
				return true
			}
		}
	}
	return false
}

// Report implements api.Leader: it stores another sentinel's status report. The main loop reevaluates
// the groups at once only if the report differs from that sentinel's previous one.
func (ld leader) Report(r api.Report) (members []api.Member, proxies map[string]roster.List, err error) {
	err = consensus.ErrNotLeader
	ld.loop.look(func(l *loop) {
		if !l.raft.IsLeader() {
			return
		}
		now := time.Now()
		known := l.reports[r.ID].Report
		known.Trips = r.Trips // they can wait for the next tick
		l.due = l.due || !reflect.DeepEqual(r, known)
		l.reports[r.ID] = report{Report: r, at: now} // also before takeOver has ended, so that a failover can begin then
		if l.leads() {
			members, proxies, err = l.memberStatus(now), l.answerProxies(r.Proxies), nil
		}
	})
	return members, proxies, err
}

// ReportOutage implements api.Leader. It records, as input for failover decisions, that a proxy cannot
// reach the master of the named group.
func (ld leader) ReportOutage(name string, o protocol.Outage, sentinel string, proxies int) error {
	err := consensus.ErrNotLeader
	ld.loop.do(func(l *loop) {
		switch m := l.groups[name]; {
		case m == nil:
			err = api.ErrNoSuchMaster
		case m.answers != nil:
			if m.proxies.HasVote(o.Witness) {
				m.answers.OutageReported(o, sentinel, max(proxies, m.proxies.Votes()), time.Now())
			}
			err = nil
		}
	})
	return err
}

// SetFeatureLevel implements api.Leader. It retries while data needs a higher level, because the nodes
// take a moment to report that the last of it is gone, and while a component has not reported its release.
func (ld leader) SetFeatureLevel(name string, level protocol.FeatureLevel) error {
	began := time.Now()
	propose := func(l *loop, done func(error)) {
		g, m := l.machine.State().Groups[name], l.groups[name]
		if err := checkLed(g, m); err != nil {
			done(err)
			return
		}
		c, err := failover.SetFeatureLevel(g, m.answers, level, began)
		if err != nil {
			done(err)
			return
		}
		l.commit(name, c, time.Now(), done)
	}
	for ; ; time.Sleep(tick) {
		err := ld.await(propose)
		if passing := errors.Is(err, failover.ErrFeatureUsed) || errors.Is(err, failover.ErrNoAnswer); !passing || time.Since(began) > nodeWait {
			return err
		}
	}
}
