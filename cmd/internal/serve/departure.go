package serve

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

const (
	removalWait  = 500 * time.Millisecond // time limit for asking, at a restart, whether the machine was removed
	removalEvery = 2 * time.Second        // how often a machine checks that it has a raft leader
)

// ErrRemoved means that the machine did not start because it was removed from its group.
var ErrRemoved = errors.New("this machine was removed from its group")

// removedFile returns the path of the file that records the machine's removal. It is next to the raft log,
// because it applies only to that log.
func removedFile(dir string) string {
	return filepath.Join(componentDir(dir, conf.Sentinel), "removed")
}

// checkMembership returns ErrRemoved if the machine has recorded its removal, or learns of it now.
func (m *machine) checkMembership(ctx context.Context) error {
	if _, err := os.Stat(removedFile(m.plan.dir)); err != nil {
		ctx, cancel := context.WithTimeout(ctx, removalWait)
		defer cancel()
		if m.plan.removedBy(m.askMembers(ctx)) == "" {
			return nil
		}
		m.recordRemoval()
	}
	return fmt.Errorf("%w: to add it again, empty %s and start it with --join", ErrRemoved, m.plan.dir)
}

// askWhileLeaderless passes the members' answers to handle whenever the local sentinel knows no leader, until
// ctx is done. A sentinel that was removed while it was down may never learn of it otherwise. It asks often,
// so that a removed machine usually stops before the leader has added its node again.
func (m *machine) askWhileLeaderless(ctx context.Context, handle func([]answer)) {
	for logged, ledAt := "", time.Now(); pause(ctx); {
		if view.AskSentinel(m.loggedIn(ctx), m.plan.addr(m.plan.self, sentinelPort)).Leader != "" {
			logged, ledAt = "", time.Now()
			select {
			case <-ctx.Done():
			case <-time.After(removalEvery):
			}
			continue
		}
		answers := m.askMembers(ctx)
		if reason := whyIsolated(answers); reason != "" && reason != logged && time.Since(ledAt) > removalEvery {
			logged = reason
			m.log.Warn("This machine's sentinel has no leader and is " + reason)
		}
		handle(answers)
	}
}

// askMembers asks the other members. It asks nobody while this machine is still joining, because the
// leader may not list it yet.
func (m *machine) askMembers(ctx context.Context) []answer {
	members := storedMembers(m.plan.dir)
	if !slices.Contains(members, m.plan.self) {
		return nil
	}
	return m.plan.survey(m.loggedIn(ctx), members)
}

// removedBy returns the raft leader's machine if it has answered and does not list this one, or else "".
func (p plan) removedBy(answers []answer) (leader string) {
	if a, _ := bestInformed(answers); a.leads && !slices.Contains(a.machines, p.self) {
		return a.host
	}
	return ""
}

// whyIsolated describes the members that run, but do not work with this machine. It returns "" if there
// are none.
func whyIsolated(answers []answer) string {
	var refusing, outside []string
	for _, a := range answers {
		if _, refused := errors.AsType[*view.Refused](a.err); refused {
			refusing = append(refusing, a.host)
		} else if a.err == nil && !a.running {
			outside = append(outside, a.host)
		}
	}
	switch {
	case len(refusing) > 0:
		return "refused by " + list(refusing) + ": give every machine the same password"
	case len(outside) > 0:
		return "waiting for " + list(outside) + " to enter the group: see the log there, and give every machine the same password"
	}
	return ""
}

func (m *machine) recordRemoval() {
	if err := conf.WriteAtomic(removedFile(m.plan.dir), nil, 0o600); err != nil {
		m.log.Warn("The removal is not recorded: " + err.Error())
	}
}

// depart stops a machine that was removed. Its node may have joined the group again in the meantime, so the
// machine repeats the steps of Remove that concern the node.
func (m *machine) depart(ctx context.Context, leader string) {
	p := m.plan
	m.log.Warn("This machine was removed from its group, and stops. Its data remains in " + p.dir)
	m.recordRemoval()
	ctx = m.loggedIn(ctx)
	r := removal{host: p.self, group: p.group, sentinel: p.addr(leader, sentinelPort)}
	if t, err := view.AskTopology(ctx, []string{r.sentinel}, r.group); err != nil || r.hasNode(t) { // otherwise waiting would give it time to join
		if err := r.moveMaster(ctx); err != nil {
			m.log.Warn("No other machine has taken over as master: " + err.Error())
		}
	}
	m.stop()
	if err := r.forgetNode(ctx); err != nil {
		m.log.Warn("The group may still list this machine's node: run holdfast remove "+p.self+" on another machine", "error", err.Error())
	}
}
