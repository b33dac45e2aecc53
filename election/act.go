package election

import (
	"context"
	"errors"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// callToken goes with a request to a node, and tells which request it was and whose memory the
// outcome belongs to.
type callToken struct {
	by   *failover.Answers
	call failover.Call
}

// act carries out what package failover has decided.
func (l *loop) act(g *group.Group, m *monitored, a *failover.Answers, p failover.Plan, now time.Time) {
	for _, action := range p.Actions {
		switch x := action.(type) {
		case failover.Commit:
			l.propose(g, a, x.Command, now)
		case failover.Call:
			l.send(m, a, x)
		case failover.Ask:
			m.nodes[x.Addr].probe.ProbeNow()
		case failover.Recheck:
			l.recheck(g, a, x, now)
		case failover.CheckPort:
			l.checkPort(a, x)
		case failover.Verify:
			l.verify(a, x.Lease)
		}
	}
	if p.Wake > 0 {
		l.wakeBy(p.Wake, now)
	}
}

func (l *loop) send(m *monitored, a *failover.Answers, c failover.Call) {
	m.nodes[c.Addr].probe.Send(c.Request, callToken{by: a, call: c})
}

// verify asks raft whether this sentinel still leads, before it grants a lease. A leader that
// no majority answers loses its term in raft, and the question fails.
func (l *loop) verify(a *failover.Answers, lease failover.Lease) {
	l.start(func(context.Context) {
		err := l.raft.Verify()
		l.post(func() { a.Verified(lease, err == nil) })
	})
}

// Bounds of a proposal.
const (
	proposeWait  = 8 * time.Second       // then its outcome is unknown, and it is decided anew
	proposeAgain = 20 * time.Millisecond // after a failure; not at once, or a deposed leader spins
)

// propose proposes a command on a group. The committed state shows its outcome.
func (l *loop) propose(g *group.Group, a *failover.Answers, c group.Command, now time.Time) {
	l.commit(g.Name, c, now, func(error) { a.Committing = false })
}

// commit proposes a command. done runs in the loop.
func (l *loop) commit(name string, c group.Command, now time.Time, done func(error)) {
	entry := group.Encode(name, now, c)
	l.start(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, proposeWait)
		defer cancel()
		err := l.raft.Propose(ctx, entry)
		if err != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(proposeAgain):
			}
		}
		l.post(func() {
			if err == nil {
				l.simulate(c)
			} else {
				l.log.Info("An entry was not committed to the raft log", "kind", group.KindOf(c), "error", err.Error())
			}
			done(err)
		})
	})
}

// register commits what the configuration has and the log does not: this sentinel, the other
// sentinels that have reported, and the monitored groups. It also has the others forget
// sentinels that were removed.
func (l *loop) register(state *group.State, now time.Time) {
	if l.proposing {
		return
	}
	name, c := l.unregistered(state)
	if c == nil {
		return
	}
	l.proposing = true
	l.commit(name, c, now, func(error) { l.proposing = false })
}

func (l *loop) unregistered(state *group.State) (string, group.Command) {
	if me := l.self(); state.Sentinels[l.id] != me {
		return "", &group.Join{Sentinel: me}
	}
	for id, r := range l.reports {
		if s := r.sentinel(); state.Sentinels[id] != s {
			return "", &group.Join{Sentinel: s}
		}
	}
	for _, m := range l.cfg.Monitors {
		if state.Groups[m.Name] == nil && !state.Removed[m.Name] {
			return m.Name, createOf(m)
		}
	}
	if c := l.leaver(state); c != nil {
		return "", c
	}
	if c := l.levelToRaise(state); c != nil {
		return "", c
	}
	return "", nil
}

func (l *loop) self() group.Sentinel {
	return group.Sentinel{ID: l.id, Addr: l.s.announced(), RunID: l.s.runID}
}

func createOf(m conf.Monitor) *group.Create {
	lease := m.Lease
	if !m.Fencing {
		lease = 0
	}
	return &group.Create{
		Name: m.Name, ID: randomID(), Master: m.Master, Nodes: m.Replicas,
		Settings: group.Settings{
			Quorum: m.Quorum, DownAfter: m.DownAfter, FailoverTimeout: m.FailoverTimeout, ParallelSyncs: m.ParallelSyncs,
			WriteAcks: m.WriteAcks, FastDown: m.FastDown, Strict: m.WriteAcksPolicy == "strict", Lease: lease, Available: m.Promotion == "available",
		},
	}
}

// recheck asks the other sentinels, and this one, whether the master is still down, before a
// failover begins.
func (l *loop) recheck(g *group.Group, a *failover.Answers, r failover.Recheck, now time.Time) {
	a.Rechecked(l.id, r.RunID, counts(g, a, l.verdict(g, now)))
	for id, p := range l.peers {
		p.call([]string{"HOLDFAST", "VERDICT", g.Name, r.RunID}, func(v resp.Value, err error) {
			l.due = true
			if err == nil {
				a.Rechecked(id, r.RunID, counts(g, a, health.Verdict{Down: v.Int == verdictDown, ConnRefused: v.Int == verdictGone, ProcessExited: v.Int == verdictDead}))
			}
		})
	}
}

// failover is SENTINEL FAILOVER at the leader. done gets the error for the client; nil when the
// failover has begun.
func (l *loop) failover(name string, force bool, done func(error)) {
	g := l.machine.state.Load().Groups[name]
	m := l.groups[name]
	switch {
	case !l.leads():
		done(consensus.ErrNotLeader)
		return
	case g == nil || m == nil || m.answers == nil:
		done(errNoSuchMaster)
		return
	}
	now := time.Now()
	c, err := failover.Planned(g, m.answers, force, now)
	if err != nil {
		done(err)
		return
	}
	l.log.Info("Executing user requested FAILOVER of '" + name + "'")
	l.commit(name, c, now, func(err error) {
		if errors.Is(err, group.ErrStale) {
			err = failover.ErrChanging // something else was committed first: look again
		}
		done(err)
	})
}
