package election

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// waitTimes tracks how long the sentinels have had no leader, and each group no master.
type waitTimes struct {
	leaderless time.Time            // when the leader was lost; zero while there is one
	cutOff     time.Time            // since when this sentinel leads without hearing a majority, or zero
	masterless map[string]time.Time // when each group without a master began to wait, by name
}

// reportAfter is how long a leader or master must be missing before it is reported. Normal elections and
// failovers take less.
const reportAfter = 3 * time.Second

func (o *waitTimes) observe(leader string, state *group.State, now time.Time) {
	switch {
	case leader != "":
		o.leaderless = time.Time{}
	case o.leaderless.IsZero():
		o.leaderless = cmp.Or(o.cutOff, now)
	}
	before := o.masterless
	o.masterless = map[string]time.Time{}
	for name, g := range state.Groups {
		if g.Serving() || g.Reason == "" {
			continue
		}
		o.masterless[name] = now
		if since, known := before[name]; known {
			o.masterless[name] = since
		}
	}
}

// noteCutOff lets the time without a leader count from a partition. Raft steps down much later, and the proxies rely
// on this sentinel until it reports that it has no leader.
func (o *waitTimes) noteCutOff(is bool, now time.Time) {
	if is {
		o.cutOff = cmp.Or(o.cutOff, now)
	} else {
		o.cutOff = time.Time{}
	}
}

// waitsFor returns why a group has no master. It returns "" if the group has a master, or lost it too
// recently to report.
func (o *waitTimes) waitsFor(g *group.Group, now time.Time) string {
	since, headless := o.masterless[g.Name]
	if !headless || now.Sub(since) < reportAfter+g.LongestLease {
		return ""
	}
	return g.Reason
}

// warnIfLeaderless logs a warning when raft has had no leader for some time, which makes failover
// impossible, and another when a leader is elected. No other log message reveals this condition.
func (l *loop) warnIfLeaderless(state *group.State, now time.Time) {
	o, leader := &l.waitTimes, l.raft.Leader()
	o.observe(leader, state, now)
	o.noteCutOff(leader == l.id && !l.s.raft.HearsMajority(), now)
	trouble, before := "", l.s.whyLeaderless()
	if o.isLeaderless(now) {
		trouble = l.leaderlessText(now)
	}
	l.s.leaderless.Store(&trouble)
	switch {
	case trouble != "" && before == "":
		l.log.Warn(trouble)
	case trouble == "" && before != "":
		l.log.Warn("Sentinel " + l.raft.Leader() + " is the leader: failover is available again")
	}
}

// whyLeaderless explains why no sentinel leads, and what to do; "" while one leads.
func (s *Sentinel) whyLeaderless() string {
	if t := s.leaderless.Load(); t != nil {
		return *t
	}
	return ""
}

// leaderlessFor returns the seconds without a leader, or -1 if there is one.
func (o *waitTimes) leaderlessFor(now time.Time) int {
	if o.leaderless.IsZero() {
		return -1
	}
	return int(now.Sub(o.leaderless).Seconds())
}

// isLeaderless reports whether no sentinel has led for some time.
func (o *waitTimes) isLeaderless(now time.Time) bool {
	return !o.leaderless.IsZero() && now.Sub(o.leaderless) >= reportAfter
}

// leaderlessText explains why no sentinel leads: who is missing, and what to do.
func (l *loop) leaderlessText(now time.Time) string {
	members := l.members.voters
	if len(members) == 0 && l.s.discovery != nil {
		return l.s.discovery.Waiting()
	}
	if !membership.Contains(members, l.id) {
		return "this sentinel is not a member of its raft cluster and cannot perform failovers: see SENTINEL RAFT LIST on the other sentinels"
	}
	var silent, all []string
	for _, m := range members {
		name := fmt.Sprintf("%s (%s)", m.ID, m.Addr)
		all = append(all, name)
		if p := l.peers[m.ID]; m.ID != l.id && (p == nil || p.health.Silence(now) > reportAfter) {
			silent = append(silent, name)
		}
	}
	run, needed := len(members)-len(silent), len(members)/2+1
	if run >= needed {
		return fmt.Sprintf("%d of %d sentinels answer, but none leads, so a master that fails is not replaced: "+
			"make sure that they can connect to each other's raft addresses, %s", run, len(members), strings.Join(all, ", "))
	}
	return fmt.Sprintf("%d of %d sentinels run, and %d are needed, so a master that fails is not replaced: "+
		"start %s again, with the same file and dir (holdfast sentinel FILE), or with holdfast serve if that ran it", run, len(members), needed, strings.Join(silent, " and "))
}
