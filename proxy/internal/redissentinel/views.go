package redissentinel

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// views holds the latest report of each connected sentinel, and decides which of them counts. The rules:
//
//  1. The group is the one that a majority of the configured sentinels report. If there is no majority
//     shortly after the start, it is provisionally that of the sentinels that answer, provided that they agree.
//  2. Within the group, the highest config epoch wins, if there is evidence that it comes from a failover
//     of this group (view.succeeds).
//  3. Any other change of the master needs a majority (views.overrule). SENTINEL REMOVE and MONITOR make
//     such a change. A group with no node in common also needs a second witness, and is ignored while any
//     sentinel reaches the proxy's master. Silence is no evidence, unless the master is gone too (Follower.GiveUpMaster).
//  4. A failover counts from its first stage, so that the last writes reach the replicas before one of
//     them is promoted. The exception is a sentinel that has not been elected and considers the master
//     down while a peer reaches it. That sentinel may itself be isolated.
//  5. A failover of a healthy master stops counting after stuckAfter, unless its candidate has become
//     a master, or the master is handing its role over.
type views struct {
	configured []string
	reports    map[string]view // by the sentinel's address
	waited     bool            // the initial wait for a majority is over
}

type view struct {
	*Report
	began  time.Time // when the sentinel first reported its current failover
	former *Report   // its last report of another configuration on this connection; may be nil

	promoted bool // the candidate has said that it is a master, so writes at the old one would be lost
}

// stuckAfter is well above the second or two that a promotion takes, and well below the default
// hold-timeout. Sentinels themselves abort a failover only after three minutes by default.
const stuckAfter = 5 * time.Second

func (v *views) add(sentinel string, r *Report, now time.Time) {
	next := view{Report: r, began: now}
	if old, ok := v.reports[sentinel]; ok {
		if old.Stage != Idle && old.ConfigEpoch == r.ConfigEpoch {
			next.began, next.promoted = old.began, old.promoted && old.Candidate == r.Candidate
		}
		if next.former = old.former; !old.sameConfig(r) {
			next.former = old.Report
		}
	}
	v.reports[sentinel] = next
}

// noteRole records whether a node is a master. isNode recognizes its announced address.
func (v *views) noteRole(isNode func(addr string) bool, isMaster bool) {
	for sentinel, r := range v.reports {
		if r.Stage == Promoting && isNode(r.Candidate) {
			r.promoted = isMaster
			v.reports[sentinel] = r
		}
	}
}

// succeeds reports whether r shows a failover of the configuration in base. A higher epoch does not prove
// that, because a sentinel with a wrong or foreign file can have any epoch. The sentinel must have reported
// base before, or else name one of its nodes and know its sentinels. Among three or more sentinels, any two
// have a peer in common.
func (r view) succeeds(base *Report) bool {
	isMember := len(base.Peers) < 2 || slices.ContainsFunc(r.Peers, func(addr string) bool { return slices.Contains(base.Peers, addr) })
	return r.ConfigEpoch > base.ConfigEpoch && (r.former != nil && r.former.sameConfig(base) || isMember && base.lists(r.Master.Addr))
}

// matching returns the reports that satisfy a condition, ordered by the sentinels' addresses.
func (v *views) matching(match func(*Report) bool) (all []view) {
	for _, addr := range slices.Sorted(maps.Keys(v.reports)) {
		if r := v.reports[addr]; match(r.Report) {
			all = append(all, r)
		}
	}
	return all
}

// votes counts the given sentinels that have a matching report.
func (v *views) votes(sentinels []string, match func(*Report) bool) (n int) {
	for _, addr := range sentinels {
		if r, ok := v.reports[addr]; ok && match(r.Report) {
			n++
		}
	}
	return n
}

// majority reports whether more than half of the configured sentinels have a matching report.
func (v *views) majority(match func(*Report) bool) bool {
	return v.votes(v.configured, match) > len(v.configured)/2
}

// overrule reports whether enough sentinels have a matching report to set previous aside. One configured
// address is no majority of a group with several sentinels, so it needs the support of its peers. The configured
// and the announced addresses are counted separately, because a sentinel may be followed at one of each.
func (v *views) overrule(previous *Report, match func(*Report) bool) bool {
	half := (len(previous.Peers) + 1) / 2
	supported := func(r view) bool { return 1+v.votes(r.Peers, match) > half }
	return v.majority(match) && (len(v.configured) > 1 || slices.ContainsFunc(v.matching(match), supported)) ||
		v.votes(previous.Peers, match) > half
}

func (r *Report) sameConfig(other *Report) bool {
	return r.ConfigEpoch == other.ConfigEpoch && r.Master.Addr == other.Master.Addr
}

// choose returns the report to follow. The previous choice and the result are nil until a group is chosen.
func (v *views) choose(previous *Report, provisional bool) *Report {
	previous = v.chooseGroup(previous, provisional)
	if previous == nil {
		return nil
	}
	group := v.matching(previous.sameGroup)
	base := cmp.Or(
		best(group, func(r view) bool { return v.overrule(previous, r.sameConfig) }),
		best(group, func(r view) bool { return r.sameConfig(previous) }),
		best(group, func(r view) bool { return r.Master.Addr == previous.Master.Addr && v.majority(r.sameConfig) }), // only the epoch was reset
		previous)
	return cmp.Or(best(group, func(r view) bool { return r.succeeds(base) }), base)
}

// best returns the eligible report with the highest epoch, or nil. Of equal ones it takes the most complete:
// a sentinel that has just started, or is isolated, sees fewer nodes and peers.
func best(all []view, eligible func(view) bool) (b *Report) {
	for _, r := range all {
		if eligible(r) && (b == nil || cmp.Or(cmp.Compare(r.ConfigEpoch, b.ConfigEpoch), r.countUp()-b.countUp(), len(r.Peers)-len(b.Peers)) > 0) {
			b = r.Report
		}
	}
	return b
}

func (r *Report) countUp() (up int) {
	for _, n := range r.nodes() {
		if n.Up {
			up++
		}
	}
	return up
}

// chooseGroup returns previous, or a report of another group that has to be followed instead. After a reload,
// the sentinels that uphold previous have until the end of the initial wait to answer.
func (v *views) chooseGroup(previous *Report, provisional bool) *Report {
	upholds := func(r *Report) bool { return previous.sameGroup(r) && r.Master.Up }
	for _, r := range v.matching(func(r *Report) bool { return previous == nil || !previous.sameGroup(r) }) {
		witnesses := len(v.matching(r.sameGroup))
		switch {
		case previous == nil && v.waited && witnesses == len(v.reports),
			provisional && v.majority(r.sameGroup),
			!provisional && v.waited && witnesses > 1 && v.overrule(previous, r.sameGroup) && len(v.matching(upholds)) == 0:
			return r.Report
		}
	}
	return previous
}

// failover describes the attempts to replace a master.
type failover struct {
	running    bool
	masterDown bool
}

// failoverOf returns what the sentinels are doing to replace the master of the chosen report. The
// proxy currently regards the process current as the master.
func (v *views) failoverOf(chosen *Report, current process, now time.Time) (f failover) {
	all := v.matching(chosen.sameConfig)
	reached := slices.ContainsFunc(all, func(r view) bool { return r.Master.Up })
	for _, r := range all {
		up := r.Master.Up || r.Coordinated && reached // the order marks the master as down for a moment
		isolated := r.Stage == Electing && !up && reached
		advances := r.promoted || r.Coordinated && current.Yields
		stuck := up && !advances && now.Sub(r.began) > stuckAfter
		if r.Stage == Idle || isolated || stuck {
			continue
		}
		f.running, f.masterDown = true, f.masterDown || !up
	}
	return f
}
