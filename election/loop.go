package election

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/events"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/membership"
)

// The main loop wakes immediately for an event, such as a reply from a node. It also wakes once per
// tick to detect timeouts. inboxSize is the capacity of its event queue.
const (
	tick      = health.Tick
	inboxSize = 256
)

// proposer is the subset of raft that the loop uses. Tests wrap it to stop a leader at a chosen step of a
// failover.
type proposer interface {
	Propose(ctx context.Context, entry []byte) error
	Barrier(ctx context.Context) error
	Verify() error
	Transfer(id string) error
	Leadership() <-chan bool
	IsLeader() bool
	Leader() string
	Term() uint64
}

// loop is the sentinel's main loop, which makes all its decisions. Each iteration (the turn method)
// updates what is known about the nodes, detects failures, and plans and starts the next actions,
// without blocking. Only the loop's goroutine accesses the fields; other goroutines pass it functions
// through the post and do methods.
type loop struct {
	s       *Sentinel
	cfg     *conf.SentinelConfig
	id      string
	log     *slog.Logger
	machine *fsm.Machine
	events  *events.Bus
	raft    proposer

	explained time.Time // when logNotInForce last checked

	inbox chan func()
	due   bool           // the loop must run another iteration
	ended chan struct{}  // closed when run returns
	wg    sync.WaitGroup // counts the goroutines that the loop started
	ctx   context.Context

	term            uint64 // raft term in which this sentinel leads, set once all earlier log entries are applied; 0 on a follower
	groups          map[string]*monitored
	peers           map[string]*peer  // other sentinels, by raft ID
	reports         map[string]report // latest report of each follower; only on the leader
	observed        observed          // the raft state and configuration from which the current set of node monitors was started
	clock           health.Clock
	tilt            bool
	tiltSince       time.Time
	written         map[string]string // each group's master as saved in the configuration file
	members         members
	removalAskedAt  time.Time // when this sentinel last asked its peers whether it is still a member
	changingMembers bool      // this leader is executing a membership change
	handover        handover
	deafness        deafness
	candidacy       candidacy
	waitTimes       waitTimes
	diskCheck       diskCheck
	commitCheck     commitCheck
	restored        *restoredLog
	proposing       bool      // a raft proposal made by loop.register, such as adding a sentinel or group, has not finished yet
	wakeAt          time.Time // when the next iteration must run at the latest; zero means at the next tick
}

func newLoop(s *Sentinel) *loop {
	l := &loop{
		s: s, cfg: s.cfg, id: s.id, log: s.log, machine: s.machine, events: s.events, raft: s.raft,
		inbox: make(chan func(), inboxSize), ended: make(chan struct{}),
		written: localconf.Masters(s.cfg), groups: map[string]*monitored{}, peers: map[string]*peer{}, reports: map[string]report{},
	}
	l.deafness.pinged = map[string]time.Time{}
	l.restored = openRestoredLog(s.cfg.Dir, s.log)
	l.members.written = membership.Format(s.raftConfig().Members)
	if s.wrapRaft != nil {
		l.raft = s.wrapRaft(l.raft)
	}
	return l
}

// post queues f to run on the loop's goroutine, after which the loop runs an iteration. It blocks
// while the queue is full, and returns false if the loop has stopped.
func (l *loop) post(f func()) bool { return l.enqueue(func() { f(); l.due = true }) }

// enqueue queues f to run on the loop's goroutine, and returns false if the loop has stopped. Unlike
// post, it causes a loop iteration only if f sets l.due.
func (l *loop) enqueue(f func()) bool {
	select {
	case l.inbox <- f:
		return true
	case <-l.ended:
		return false
	}
}

// do runs f on the loop's goroutine, waits for f to return, and causes a loop iteration. It returns
// false if the loop has stopped.
func (l *loop) do(f func(l *loop)) bool { return l.look(func(l *loop) { f(l); l.due = true }) }

// look runs f on the loop's goroutine and waits for f to return. Unlike do, it causes a loop iteration
// only if f sets l.due. It returns false if the loop has stopped.
func (l *loop) look(f func(l *loop)) bool {
	done := make(chan struct{})
	if !l.enqueue(func() { f(l); close(done) }) {
		return false
	}
	select {
	case <-done:
		return true
	case <-l.ended:
		return false
	}
}

// run runs the loop until ctx is canceled, and then waits for the goroutines that it started.
func (l *loop) run(ctx context.Context) {
	var cancel context.CancelFunc
	l.ctx, cancel = context.WithCancel(ctx)
	defer func() { cancel(); close(l.ended); l.wg.Wait() }()
	l.start(l.followLeadership)
	if l.s.discovery != nil {
		l.start(l.s.discover)
	}
	ticker := pace.NewTimer(tick)
	defer ticker.Stop()
	wake := time.NewTimer(time.Hour)
	defer wake.Stop()
	for {
		l.due = false
		l.turn(time.Now())
		if !l.wakeAt.IsZero() {
			wake.Reset(time.Until(l.wakeAt))
		}
		for !l.due {
			select {
			case <-ctx.Done():
				return
			case f := <-l.inbox:
				f()
				l.drain()
			case <-l.machine.Changed():
				l.due = true
			case <-ticker.C:
				ticker.Next()
				l.due = true
			case <-wake.C:
				l.due = true
			}
		}
	}
}

// wakeBy makes the loop run its next iteration no later than now+wait.
func (l *loop) wakeBy(wait time.Duration, now time.Time) {
	if at := now.Add(wait); l.wakeAt.IsZero() || at.Before(l.wakeAt) {
		l.wakeAt = at
	}
}

// drain runs the functions that are waiting in the inbox, so that a burst of replies causes only one
// loop iteration.
func (l *loop) drain() {
	for range inboxSize {
		select {
		case f := <-l.inbox:
			f()
		default:
			return
		}
	}
}

// start runs f in a goroutine that ends with the loop.
func (l *loop) start(f func(ctx context.Context)) {
	l.wg.Add(1)
	go func() { defer l.wg.Done(); f(l.ctx) }()
}

// turn runs one iteration of the main loop. It reads the state committed by raft once, so that all
// decisions of the iteration are based on the same state.
func (l *loop) turn(now time.Time) {
	l.wakeAt = time.Time{}
	state := l.machine.State()
	l.readMembers()
	l.saveGroups(state)
	l.observe(state)
	if l.restored.markDue(state, l.groups) {
		l.start(l.restored.marker())
	}
	l.judge(state, now)
	for name, g := range state.Groups {
		l.groups[name].chronicle.update(l, g, now)
	}
	l.warnIfLeaderless(state, now)
	l.logNotInForce(now)
	l.diskCheck.startIfDue(l.cfg.Dir, now, func() { l.enqueue(func() { l.commitCheck.prove(l) }) })
	l.commitCheck.update(l, now)
	l.s.raft.SetRoundTrip(l.roundTrip())
	l.s.raft.TestLinks()
	l.s.raft.AdvanceTransition()
	l.deafness.update(l, now)
	l.s.raft.StandBack(l.candidacy.standsBack(l.deafness.standsBack, l.waitTimes.leaderlessFor(now), now))
	if !l.leads() {
		l.report(state, now)
		l.askWhetherRemoved(state, now)
		return
	}
	l.pingPeers(l.id, now)
	l.register(state, now)
	l.handOver(state, now)
	for _, name := range state.Names() {
		g, m := state.Groups[name], l.groups[name]
		l.listProxies(state, g, m, now)
		a := l.updateAnswers(g, m, now)
		a.Restored = l.restored.doubts(g)
		m.probeNodes(g, l.term)
		l.vote(m.shortcuts.withVerdicts(g), m, a, now)
		plan := failover.Step(m.shortcuts.withVerdicts(g), a, now)
		if l.s.raft.Slow() {
			m.shortcuts.delayNews(&plan, a, now)
		}
		l.act(g, m, a, plan, now)
		m.announceAddrs(state, g, now)
	}
}

func (l *loop) leads() bool { return l.term > 0 && l.raft.IsLeader() }

// followLeadership tells the loop when this sentinel begins or ceases to lead. A leader acts
// only after it has applied everything that was committed before its term: otherwise it would
// base decisions on a state that is out of date.
func (l *loop) followLeadership(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-l.raft.Leadership():
			var term uint64
			if leads {
				term = l.takeOver(ctx)
			}
			l.post(func() { l.lead(term) })
		}
	}
}

// takeOver waits until this newly elected leader has applied all earlier raft log entries. It returns
// the raft term, or 0 if leadership is lost first. After any other failure it tries again, because
// raft announces a won election only once.
func (l *loop) takeOver(ctx context.Context) uint64 {
	for ctx.Err() == nil && l.raft.IsLeader() {
		term := l.raft.Term()
		err := l.raft.Barrier(ctx)
		if err == nil && l.raft.Term() == term {
			return term
		}
		if err != nil && !errors.Is(err, consensus.ErrNotLeader) {
			l.log.Warn("This sentinel was elected, but cannot lead yet: it must first apply all earlier raft log entries, and starts no failover until then. Retrying", "term", term, "error", err.Error())
		}
		select {
		case <-ctx.Done():
		case <-time.After(proposeRetry):
		}
	}
	return 0
}

// lead records that this sentinel has become the raft leader in the given term or, if term is 0, that
// it no longer leads. It discards what was collected during the previous term, but keeps the reports that have
// arrived since the election.
func (l *loop) lead(term uint64) {
	if term == l.term {
		return
	}
	l.candidacy.note(l.term > 0, term > 0, time.Now())
	l.term, l.handover = term, handover{last: l.handover.last}
	l.s.scripts.SetLeader(term > 0)
	maps.DeleteFunc(l.reports, func(_ string, r report) bool { return term == 0 || time.Since(r.at) > reportLasts })
	for _, m := range l.groups {
		m.answers = nil
		for _, w := range m.nodes {
			w.pingOnly()
		}
	}
	if term > 0 {
		l.log.Info("This sentinel is now the leader", "term", term)
	}
}

// updateAnswers refreshes and returns m.answers, the information on which the leader bases its
// failover decisions for group g. It adds the other sentinels' latest reports and the health of each
// node. The first call in a raft term creates m.answers from the state of the connections to the
// nodes.
func (l *loop) updateAnswers(g *group.Group, m *monitored, now time.Time) *failover.Answers {
	if m.answers == nil {
		m.answers = failover.NewAnswers(l.term, now)
		for addr, w := range m.nodes {
			switch {
			case w.connected:
				m.answers.Connected(addr, w.control, w.hello)
				m.answers.Located(addr, w.ip)
			case w.lost:
				m.answers.Lost(addr, false, now)
			}
		}
	}
	m.answers.ForgetAfter = l.s.settings.Config().ForgetNodesAfter
	m.answers.Level = l.writableLevel(l.machine.State())
	m.answers.Deaf, m.answers.Clogged = l.isDeaf(now), m.floating.machines.Clogged(now)
	m.answers.RoundTrip = m.roundTrip()
	m.answers.Versions = l.versions(g, now)
	m.answers.Heard(l.id, l.tilt, now)
	for id, r := range l.reports {
		m.answers.Heard(id, r.Tilt, r.at)
		for _, addr := range r.Reached[g.Name] {
			m.answers.Reached(addr, r.at)
		}
	}
	for addr, w := range m.nodes {
		m.answers.Judged(addr, w.down)
	}
	return m.answers
}
