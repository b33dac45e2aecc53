package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Time limits for the sentinel to learn, at a restart, what has happened to the machine.
const (
	removalWait = 500 * time.Millisecond // whether it was removed
	leaderWait  = 5 * time.Second        // which machines run, if the node was emptied and knows none
)

// fenceWait is how long the proxy of a machine that must not acknowledge writes may take to stop.
const fenceWait = time.Second

// supervise starts the components and restarts those that exit. It returns why the run has ended. The
// sentinel starts first, so that it can end the run before the node acknowledges or joins anything.
func (m *machine) supervise(ctx context.Context, cfg *configs, s start) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	keep := func(kind conf.Part) {
		if ctx.Err() != nil {
			return
		}
		if err := m.start(kind); err != nil {
			end(err)
			return
		}
		tasks.Go(func() { m.keepRunning(ctx, kind, end) })
	}
	keep(conf.Sentinel)
	tasks.Go(func() { m.watchClaims(ctx, end) })
	tasks.Go(func() { m.reportIsolation(ctx) })
	tasks.Go(func() { m.reportOuterAddress(ctx) })
	if err := m.awaitSentinel(ctx, cfg.sentinel, s); err != nil {
		end(err)
	}
	keep(conf.Node)
	keep(conf.Proxy)
	if ctx.Err() == nil {
		m.applied, m.ports = m.plan, cfg.ports()
		m.started.Store(true)
		tasks.Go(func() { m.restartStrandedProxy(ctx) })
		m.announce(ctx, cfg.proxy)
	}
	<-ctx.Done()
	return context.Cause(ctx)
}

// keepRunning restarts a component until ctx is done. It calls end instead if the sentinel has learned of
// its removal, someone has emptied or replaced a directory, or a file is damaged.
func (m *machine) keepRunning(ctx context.Context, kind conf.Part, end func(error)) {
	service, dir := m.services[kind], m.plan.dir
	first := service.Current()
	exited := func() {
		switch e, ok := errors.AsType[*exec.ExitError](service.Current().Err()); {
		case !ok || kind != conf.Sentinel:
		case e.ExitCode() == ExitForGood:
			end(ErrRemoved)
		case e.ExitCode() == supervise.ExitDamaged && service.Current() == first && m.plan.isOnlyMember(): // the node would never get a role
			end(fmt.Errorf("the raft log in %s: %w: the sentinel's last message has the remedy", componentDir(dir, kind), conf.ErrDamaged))
		}
	}
	start := func() error {
		if _, err := conf.VerifyGenerated(File(dir, kind)); !exists(File(dir, kind)) || errors.Is(err, conf.ErrDamaged) || !m.held.Load() && isHeld(dir) {
			end(errStartAgain)
			return errStartAgain
		}
		return m.start(kind)
	}
	urgent := kind == conf.Proxy && m.agent != nil // a silent proxy loses the floating address
	service.KeepRunning(ctx, supervise.Restart{After: restartAfter, Urgent: urgent, Exited: exited, Start: start})
}

// start says what configure has found.
type start int

const (
	entered     start = iota // the machine has just asked the others
	restarted                // it is a member
	nodeEmptied              // it is a member, and its node had no files
)

// awaitSentinel returns when the node may start, or with the error that ends the run.
func (m *machine) awaitSentinel(ctx context.Context, cfg *conf.SentinelConfig, s start) error {
	switch {
	case m.held.Load():
		m.awaitConfirmation(ctx)
	case s == entered:
	case m.plan.isOnlyMember():
		poll.Sleep(ctx, 3*cfg.Raft.Timeout) // a group that lists this machine calls it more often than that
		return m.checkClaims(ctx)
	case s == nodeEmptied:
		return m.introduceNode(ctx, m.awaitLeader(ctx, leaderWait))
	default:
		m.awaitLeader(ctx, removalWait)
	}
	return nil
}

// awaitLeader returns the members as soon as this machine's sentinel has a leader, or nil after limit.
func (m *machine) awaitLeader(ctx context.Context, limit time.Duration) []view.Member {
	ctx, cancel := context.WithTimeout(m.loggedIn(ctx), limit)
	defer cancel()
	for poll.Sleep(ctx, pollEvery/5) {
		if s := view.AskSentinel(ctx, m.plan.addr(m.plan.self, sentinelPort)); s.Leader != "" {
			return s.Members
		}
	}
	return nil
}

// introduceNode points an emptied node to another machine's, in case the sentinels have forgotten it. Only a
// member that raft has heard from will do: the address of any other may lead to another group.
func (m *machine) introduceNode(ctx context.Context, members []view.Member) error {
	p := m.plan
	for _, member := range members {
		if host := hostOf(member.Addr); member.Heard && host != p.self {
			if member.ID != host { // serve does not run that sentinel
				host = cmp.Or(p.ask(m.loggedIn(ctx), host).node, host)
			}
			return conf.Rewrite(File(p.dir, conf.Node), conf.Node, conf.Change{Key: "replicaof", Text: host + " " + p.port(nodePort)})
		}
	}
	return nil
}

// conclude acts on the reason why a run has ended, and returns the result of the run.
func (m *machine) conclude(ctx context.Context, cfg *configs, why error) error {
	if errors.Is(why, ErrRemoved) {
		return m.depart(ctx)
	}
	if c, ok := errors.AsType[claimedError](why); ok {
		o := *m.origin.Load()
		o.ClaimedBy = c.by
		m.setOrigin(o)
		m.fence()
	}
	if r, ok := errors.AsType[*rejoining](why); ok {
		m.fence()
		folders, err := r.prepare(m.plan, cfg)
		if err != nil {
			return err
		}
		m.log.Warn("This machine had an outdated raft log, and returns to its group. It keeps its earlier files in "+strings.Join(folders, " and "), "machines", list(r.machines))
		return errStartAgain
	}
	return why
}

// fence stops the components without giving the proxy's clients time for more writes.
func (m *machine) fence() {
	m.started.Store(false)
	m.services[conf.Proxy].Stop(fenceWait)
	m.stopComponents()
}
