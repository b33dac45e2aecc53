package redissentinel

import (
	"maps"
	"slices"
	"time"
)

// views holds the latest report of each connected sentinel, and decides which of them counts. The rules:
//
//  1. The group is the one that a majority of the configured sentinels report. If there is no majority
//     shortly after the start, it is that of the sentinels that answer, provided that they agree.
//  2. Within the group, the highest config epoch wins.
//  3. Without a higher epoch, only a majority of the configured sentinels can change the master or lower
//     the epoch. SENTINEL REMOVE and MONITOR do both.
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
	began time.Time // when the sentinel first reported its current failover
}

// stuckAfter is well above the second or two that a promotion takes, and well below the default
// hold-timeout. Sentinels themselves abort a failover only after three minutes by default.
const stuckAfter = 5 * time.Second

func (v *views) add(sentinel string, r *Report, now time.Time) {
	if old, ok := v.reports[sentinel]; ok && old.Stage != Idle && old.ConfigEpoch == r.ConfigEpoch {
		now = old.began
	}
	v.reports[sentinel] = view{r, now}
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

// majority reports whether more than half of the configured sentinels have a matching report.
func (v *views) majority(match func(*Report) bool) bool {
	votes := 0
	for _, addr := range v.configured {
		if r, ok := v.reports[addr]; ok && match(r.Report) {
			votes++
		}
	}
	return votes > len(v.configured)/2
}

func (r *Report) sameConfig(other *Report) bool {
	return r.ConfigEpoch == other.ConfigEpoch && r.Master.Addr == other.Master.Addr
}

// choose returns the report to follow. The previous choice and the result are nil until a group is chosen.
func (v *views) choose(previous *Report) *Report {
	previous = v.chooseGroup(previous)
	if previous == nil {
		return nil
	}
	var best *Report
	for _, r := range v.matching(previous.sameGroup) {
		valid := r.ConfigEpoch > previous.ConfigEpoch || r.sameConfig(previous) || v.majority(r.sameConfig)
		if valid && (best == nil || v.isBetter(r.Report, best)) {
			best = r.Report
		}
	}
	if best == nil {
		return previous
	}
	return best
}

func (v *views) isBetter(r, than *Report) bool {
	switch {
	case r.ConfigEpoch != than.ConfigEpoch:
		return r.ConfigEpoch > than.ConfigEpoch
	case !r.sameConfig(than):
		return v.majority(r.sameConfig)
	}
	return r.countUp() > than.countUp() // a sentinel that has just started, or is isolated, sees fewer nodes
}

func (r *Report) countUp() (up int) {
	for _, n := range r.nodes() {
		if n.Up {
			up++
		}
	}
	return up
}

// chooseGroup returns previous, or a report of another group that has to be followed instead.
func (v *views) chooseGroup(previous *Report) *Report {
	for _, r := range v.matching(func(r *Report) bool { return previous == nil || !previous.sameGroup(r) }) {
		if v.majority(r.sameGroup) || previous == nil && v.waited && len(v.matching(r.sameGroup)) == len(v.reports) {
			return r.Report
		}
	}
	return previous
}

// failover describes the attempts to replace a master.
type failover struct {
	running    bool
	masterDown bool
	candidates []string // the replicas that were told to become the master, and may serve at once
}

// failoverOf returns what the sentinels are doing to replace the master of the chosen report. The
// proxy currently regards the process current as the master.
func (v *views) failoverOf(chosen *Report, current process, now time.Time) (f failover) {
	all := v.matching(chosen.sameConfig)
	reached := slices.ContainsFunc(all, func(r view) bool { return r.Master.Up })
	for _, r := range all {
		up := r.Master.Up || r.Coordinated && reached // the order marks the master as down for a moment
		isolated := r.Stage == Electing && !up && reached
		advances := r.Candidate == current.Addr && current.HasRole || r.Coordinated && current.Yields
		stuck := up && !advances && now.Sub(r.began) > stuckAfter
		if r.Stage == Idle || isolated || stuck {
			continue
		}
		f.running, f.masterDown = true, f.masterDown || !up
		if r.Stage == Promoting && !r.Coordinated && !slices.Contains(f.candidates, r.Candidate) {
			f.candidates = append(f.candidates, r.Candidate)
		}
	}
	return f
}
