package election

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// Pace of the loop. Everything that is news makes it turn; the tick is for what fails to happen.
const (
	tick      = 250 * time.Millisecond
	inboxSize = 256
)

// proposer is what the loop needs of raft. Tests that kill a leader at some step of a failover
// wrap it.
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

// loop makes all decisions of a sentinel. Each turn observes, judges, proposes, steps and acts,
// and none of that blocks. The loop's fields belong to its goroutine; other goroutines pass it
// functions by post.
type loop struct {
	s       *Sentinel
	cfg     *conf.SentinelConfig
	id      string
	log     *slog.Logger
	machine *machine
	events  *events
	raft    proposer

	inbox chan func()
	due   bool           // something has happened that the next turn must see
	ended chan struct{}  // closed when run returns
	wg    sync.WaitGroup // everything started by the loop
	ctx   context.Context

	term            uint64 // the term that this sentinel leads, once it has applied all entries before it; 0: it does not lead
	groups          map[string]*monitored
	peers           map[string]*peer  // other sentinels, by raft id
	reports         map[string]report // the newest of each other sentinel; only the leader gets them
	observed        observed          // at the last turn
	clock           health.Clock
	tilt            bool
	tiltSince       time.Time
	written         map[string]string // see keepGroups
	members         members
	removal         removal
	changingMembers bool // a request to change them is under way at this leader
	handover        handover
	waitTimes       waitTimes
	proposing       bool      // a proposal that belongs to no group is under way
	wakeAt          time.Time // when the next turn is due though nothing happens; zero: at the tick
}

func newLoop(s *Sentinel) *loop {
	l := &loop{
		s: s, cfg: s.cfg, id: s.id, log: s.log, machine: s.machine, events: s.events, raft: s.raft,
		inbox: make(chan func(), inboxSize), ended: make(chan struct{}),
		written: mastersIn(s.cfg), groups: map[string]*monitored{}, peers: map[string]*peer{}, reports: map[string]report{},
	}
	l.members.written = membersText(s.raftConfig().Members)
	if s.wrapRaft != nil {
		l.raft = s.wrapRaft(l.raft)
	}
	return l
}

// post has the loop run f, and then make a turn. It waits for a place in the queue, and returns
// false when the loop has ended.
func (l *loop) post(f func()) bool { return l.enqueue(func() { f(); l.due = true }) }

// enqueue is post for what is mostly no news: f sets due if a turn must see it.
func (l *loop) enqueue(f func()) bool {
	select {
	case l.inbox <- f:
		return true
	case <-l.ended:
		return false
	}
}

// do has the loop run f, and then make a turn. It waits until f has run, and returns false when the
// loop has ended; f has then not run and will not.
func (l *loop) do(f func(l *loop)) bool { return l.look(func(l *loop) { f(l); l.due = true }) }

// look is do for what is mostly no news: f sets due if a turn must see it.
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

// run is the loop. It returns when ctx has ended and everything it started has.
func (l *loop) run(ctx context.Context) {
	var cancel context.CancelFunc
	l.ctx, cancel = context.WithCancel(ctx)
	defer func() { cancel(); close(l.ended); l.wg.Wait() }()
	l.start(l.followLeadership)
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
			case <-l.machine.changed:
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

// wakeBy has the next turn begin after wait at the latest.
func (l *loop) wakeBy(wait time.Duration, now time.Time) {
	if at := now.Add(wait); l.wakeAt.IsZero() || at.Before(l.wakeAt) {
		l.wakeAt = at
	}
}

// drain runs what else is in the queue, so that a burst of answers is handled in one turn.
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

// turn is one turn of the loop. It reads the committed state once, so that all decisions of a
// turn are based on the same state.
func (l *loop) turn(now time.Time) {
	l.wakeAt = time.Time{}
	state := l.machine.state.Load()
	l.readMembers()
	l.keepGroups(state)
	l.observe(state)
	l.judge(state, now)
	l.warnIfLeaderless(state, now)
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
		a := l.updateAnswers(g, m, now)
		m.probeNodes(g, l.term)
		l.vote(m.shortcuts.withVerdicts(g), m, a, now)
		plan := failover.Step(m.shortcuts.withVerdicts(g), a, now)
		if l.s.raft.Slow() {
			m.shortcuts.delayNews(&plan, a, now)
		}
		l.act(g, m, a, plan, now)
		l.announceSentinels(state, g, m, now)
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

// takeOver returns the term that this sentinel leads once it may act in it, and 0 when it has
// lost the lead before that. It repeats what fails otherwise: raft announces a lead only once,
// so a leader that gave up would never act.
func (l *loop) takeOver(ctx context.Context) uint64 {
	for ctx.Err() == nil && l.raft.IsLeader() {
		term := l.raft.Term()
		err := l.raft.Barrier(ctx)
		if err == nil && l.raft.Term() == term {
			return term
		}
		if err != nil && !errors.Is(err, consensus.ErrNotLeader) {
			l.log.Warn("This sentinel was elected, but cannot lead yet", "term", term, "error", err.Error())
		}
		select {
		case <-ctx.Done():
		case <-time.After(proposeAgain):
		}
	}
	return 0
}

// lead begins or ends this sentinel's term.
func (l *loop) lead(term uint64) {
	if term == l.term {
		return
	}
	l.term = term
	l.s.scripts.leads.Store(term > 0)
	l.reports = map[string]report{}
	for _, m := range l.groups {
		m.answers = nil
		for _, w := range m.nodes {
			w.pingOnly()
		}
	}
	if term > 0 {
		l.log.Info("This sentinel leads", "term", term)
	}
}

// updateAnswers returns what this leader knows of a group, with everything that was heard since
// the last turn. In a new term it starts with what the probes have seen already.
func (l *loop) updateAnswers(g *group.Group, m *monitored, now time.Time) *failover.Answers {
	if m.answers == nil {
		m.answers = failover.NewAnswers(l.term, now)
		for addr, w := range m.nodes {
			switch {
			case w.connected:
				m.answers.Connected(addr, w.control, w.hello)
			case w.lost:
				m.answers.Lost(addr, false, now)
			}
		}
	}
	m.answers.Level = l.writableLevel(l.machine.state.Load())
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
