package election

import (
	"context"
	"errors"
	"os"
	"time"

	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/api"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
)

// callToken accompanies a request that the leader sends to a node during a failover. When the reply
// arrives, the token tells which request it answers (field call) and where to record it (field by).
type callToken struct {
	by   *failover.Answers
	call failover.Call
}

// act executes the plan that failover.Step returned.
func (l *loop) act(g *group.Group, m *monitored, a *failover.Answers, p failover.Plan, now time.Time) {
	for _, action := range p.Actions {
		switch x := action.(type) {
		case failover.Commit:
			noteUnserved(x.Command, g, m, a, now)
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

// noteUnserved adds to a command that begins a failover how long clients have been waiting already.
func noteUnserved(c group.Command, g *group.Group, m *monitored, a *failover.Answers, now time.Time) {
	master := m.nodes[g.Master.Addr]
	if g.Phase != group.Stable || a.Level < group.LevelMachines || master == nil {
		return
	}
	switch c := c.(type) {
	case *group.Seal:
		c.Unserved = max(a.Stalled(g, c.Stall, now), master.health.SilenceOf(g.Master.RunID, now))
	case *group.Switch: // the master answers
		c.Unserved = a.Stalled(g, c.Stall, now)
	}
}

func (l *loop) send(m *monitored, a *failover.Answers, c failover.Call) {
	m.nodes[c.Addr].probe.Send(c.Request, callToken{by: a, call: c})
}

// verify confirms with raft that this sentinel is still the leader, before it grants the master a lease. The check
// fails if a majority of the sentinels does not respond.
func (l *loop) verify(a *failover.Answers, lease failover.Lease) {
	l.start(func(context.Context) {
		err := l.raft.Verify()
		l.post(func() { a.Verified(lease, err == nil) })
	})
}

// Timing of raft proposals.
const (
	proposeWait  = 8 * time.Second       // timeout of a raft proposal; the entry may still be committed afterward
	proposeRetry = 20 * time.Millisecond // delay after a failed proposal, so that a sentinel that lost leadership does not retry in a tight loop
)

// propose submits command c for group g to the raft log, and clears a.Committing when the attempt has
// finished. It ignores errors, because the main loop sees in the committed state whether c took
// effect.
func (l *loop) propose(g *group.Group, a *failover.Answers, c group.Command, now time.Time) {
	l.commit(g.Name, c, now, func(error) { a.Committing = false })
}

// errGated refuses a gated entry that the leader proposes by itself: only an operator's command raises the level.
var errGated = errors.New("ERR the group's feature level is too low for this entry")

// commit submits command c for the named group to the raft log in the background. It then calls done
// with the result on the main loop's goroutine.
func (l *loop) commit(name string, c group.Command, now time.Time, done func(error)) {
	entry := group.Encode(name, now, c)
	l.start(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, proposeWait)
		defer cancel()
		err := errGated
		if l.machine.State().MissingLevel(name, c) == protocol.BaseLevel {
			err = l.raft.Propose(ctx, entry)
		}
		if err != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(proposeRetry):
			}
		}
		l.post(func() {
			if err == nil {
				l.simulate(c)
			} else {
				l.log.Info("An entry was not committed to the raft log: this sentinel's proposed change to a group's state was rejected or not confirmed", "kind", group.KindOf(c), "error", err.Error())
			}
			done(err)
		})
	})
}

// recheck asks the other sentinels, and this one, whether the master is still down, before a
// failover begins.
func (l *loop) recheck(g *group.Group, a *failover.Answers, r failover.Recheck, now time.Time) {
	a.Rechecked(l.id, r.RunID, counts(g, a, l.verdict(g, now)))
	for id, p := range l.peers {
		p.call([]string{"HOLDFAST", "VERDICT", g.Name, r.RunID}, func(v resp.Value, err error) {
			l.due = true
			if err == nil {
				a.Rechecked(id, r.RunID, counts(g, a, api.ParseVerdict(v.Int)))
			}
		})
	}
}

// checkPort tests in the background whether the master answers on its client port, and records the
// result with a.PortChecked.
func (l *loop) checkPort(a *failover.Answers, c failover.CheckPort) {
	secure := l.s.nodeOptions().TLS
	l.start(func(ctx context.Context) {
		var outage *protocol.Outage
		if r := portcheck.Check(ctx, c.Master.Addr, c.Others, secure); !r.Answers && !r.DropsLarge { // this machine may be the one that drops them
			outage = &protocol.Outage{Connects: r.Connects, Reached: r.Reached}
		}
		l.post(func() { a.PortChecked(c, outage, time.Now()) })
	})
}

// simulate exits the process if SENTINEL SIMULATE-FAILURE requested a crash at the failover step that
// was just committed to the raft log.
func (l *loop) simulate(committed group.Command) {
	asked := l.s.failure.Load()
	if asked != 0 && failureAt(committed)&asked != 0 {
		l.log.Warn("Sentinel CRASH because of SENTINEL simulate-failure")
		os.Exit(99) // same exit status as Redis
	}
}

// failureAt returns the SENTINEL SIMULATE-FAILURE flag that calls for a crash after the given raft
// command is committed, or 0 if there is none.
func failureAt(committed group.Command) uint32 {
	switch c := committed.(type) {
	case *group.Seal:
		if c.Cause != group.ForBirth {
			return api.CrashAfterElection
		}
	case *group.Open:
		return api.CrashAfterPromotion
	}
	return 0
}
