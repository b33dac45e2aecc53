package election

import (
	"cmp"
	"time"

	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// judge decides which nodes and other sentinels this sentinel considers down (SDOWN). It decides
// nothing in TILT mode, which follows a pause of this process.
func (l *loop) judge(state *group.State, now time.Time) {
	timings := l.s.server.Timings()
	l.clock.Trigger, l.clock.Period = timings.TiltTrigger, timings.TiltPeriod
	lost, tilt := l.clock.Step(now, tick)
	if lost > 0 {
		l.addLostTime(lost)
	}
	l.setTilt(tilt, now)
	if tilt {
		return
	}
	for name, g := range state.Groups {
		for addr, w := range l.groups[name].nodes {
			l.checkProcess(w)
			w.health.ExpectMaster(masterEpoch(g, addr), now)
			down := w.health.Down(now, g.Settings.DownAfter)
			if down != w.down {
				w.down, w.since = down, now
			}
			if left := g.Settings.DownAfter - w.health.Silence(now); !down && left < tick {
				l.wakeBy(left+time.Millisecond, now)
			}
			agreed := addr == g.Opened.Addr && g.Attempt.ODown
			// Take the role from the latest state. If +switch-master has been published since this pass
			// began, an event with the old role would take the place of the one with the new role.
			instance := func() string { return cmp.Or(l.machine.State().Groups[name], g).Instance(addr) }
			l.events.SetDown(name, addr, instance, down || agreed)
		}
	}
	for id, p := range l.peers {
		l.judgePeer(state, id, p, now)
	}
}

// masterEpoch returns the group's epoch if the node at addr is the serving master. Otherwise it returns 0.
func masterEpoch(g *group.Group, addr string) uint64 {
	if addr == g.Master.Addr && g.Serving() {
		return g.Epoch
	}
	return 0
}

// addLostTime accounts for a pause of this process that lasted for the duration lost. The pause does
// not count as time in which nodes and other sentinels failed to reply.
func (l *loop) addLostTime(lost time.Duration) {
	for _, m := range l.groups {
		for _, w := range m.nodes {
			w.health.Shift(lost)
		}
	}
	for _, p := range l.peers {
		p.health.Shift(lost)
	}
}

func (l *loop) setTilt(tilt bool, now time.Time) {
	switch {
	case tilt && !l.tilt:
		l.tiltSince = now
		l.events.Publish("", "+tilt", "#tilt mode entered")
	case !tilt && l.tilt:
		l.events.Publish("", "-tilt", "#tilt mode exited")
	}
	l.tilt = tilt
}

// verdict returns this sentinel's own opinion on whether the master of g is down.
func (l *loop) verdict(g *group.Group, now time.Time) health.Verdict {
	v := health.Verdict{RunID: g.Master.RunID}
	m := l.groups[g.Name]
	if l.tilt || m == nil || m.nodes[g.Master.Addr] == nil || g.Master.RunID == "" {
		return v
	}
	return m.nodes[g.Master.Addr].health.Judge(g.Master.RunID, now, g.Settings.DownAfter)
}

// vote writes each sentinel's opinion on whether the master is down to the raft log, if it differs
// from the opinion already committed.
func (l *loop) vote(g *group.Group, m *monitored, a *failover.Answers, now time.Time) {
	if g.Master.RunID == "" || a.Committing {
		return
	}
	news := map[string]bool{}
	say := func(id string, v health.Verdict) {
		if v.ProcessExited {
			a.NoteProcessExit(v.RunID, now)
		}
		old, down := g.Verdicts[id], counts(g, a, v)
		if v.RunID == g.Master.RunID && down != (old.Down && old.RunID == v.RunID) {
			news[id] = down
		}
	}
	say(l.id, l.verdict(g, now))
	for id, r := range l.reports {
		if v, ok := r.Verdicts[g.Name]; ok {
			say(id, v)
		}
	}
	if len(news) == 0 {
		return
	}
	c := &group.Judge{RunID: g.Master.RunID, Down: news}
	if l.s.raft.Slow() {
		l.commit(g.Name, c, now, m.shortcuts.proposeVerdicts(c))
		return
	}
	a.Committing = true
	l.propose(g, a, c, now)
}

// counts reports whether v, one sentinel's opinion of the master, counts as a vote that the master is
// down. It does if v.Down is set. With the fast-down setting, it also counts if the master's process
// has exited, or if connections to the master are refused and a replica has lost its connection to the
// master too. The replica's evidence is needed because the sentinel's own host could be refusing the
// connections.
func counts(g *group.Group, a *failover.Answers, v health.Verdict) bool {
	return v.Down || g.Settings.FastDown && (v.ProcessExited || v.ConnRefused && a.LinkBroke(g))
}
