package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// plan is all that a seed draws in advance. Events name their victims by role, so they make sense whatever has happened.
type plan struct {
	features
	load
	rounds       []round
	wrongHash    *wrongHash    // nil on most days
	commandLimit time.Duration // see addLongCommands
	ages         bool          // see addWeeks
	r            *rand.Rand    // for the standby and the backup
	stateful     *rand.Rand    // for the clients of that package
	visits       *rand.Rand    // for the residence and its lag
}

// round is a series of events that overlap.
type round struct {
	style     style
	siege     bool          // see drawSiege
	blackout  bool          // see addBlackout
	absence   bool          // see addAbsences
	scene     string        // see addScene
	audit     verdict       // that is tested once the events have begun
	downAfter time.Duration // during an absence
	pause     time.Duration // before it
	events    []event
	r         *rand.Rand
}

type style string

const (
	storm   style = "storm"   // faults come and go anywhere
	outage  style = "outage"  // faults anywhere last until status has been checked
	ailment style = "ailment" // faults of one machine in a whole group last until progress and status have been checked
)

// event is a fault, or an action of the operator.
type event struct {
	number       int
	kind         *kind
	role         role
	atStandby    bool
	joblessAfter time.Duration // if set, commuters use the victim, whose proxy must take no job from then on
	downAfter    time.Duration // with joblessAfter, that of the round
	inFailover   bool          // the gap begins when the group has no master, and not with the previous event
	lasts        bool          // until the round's audit has ended, unless the fault is erratic
	gap, length  time.Duration // only a storm uses the length
	r            *rand.Rand
}

func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{features: drawFeatures(fork(r)), r: fork(r)}
	styles := slices.Repeat([]style{storm}, 2+r.IntN(3))
	styles[r.IntN(len(styles))] = oneOf(r, storm, outage, ailment)
	today, number := drawKinds(r, p.features), 0
	for _, s := range styles {
		next := drawRound(fork(r), s, today, p.roles())
		if s == storm && p.machines > 1 && oneIn(r, 4) {
			next.events = drawCascade(fork(r))
		}
		if s == storm && p.hasVisitors && oneIn(r, 2) {
			next.events, next.siege = drawSiege(fork(r), p.machines), true
		}
		if s == storm && p.machines > 1 && !next.siege && oneIn(r, 10) {
			next.events = drawCoup(fork(r))
		}
		for i := range next.events {
			number++
			next.events[i].number = number
		}
		p.rounds = append(p.rounds, next)
	}
	p.stateful, p.visits = fork(r), fork(r)
	p.addWeeks(fork(r))
	p.load = drawLoad(fork(r), p.features)
	p.addBundleStorm(fork(r))
	p.addAbsences(fork(r))
	p.addBlackout(fork(r))
	p.addComparisons(fork(r))
	p.addLongCommands(fork(r))
	p.addFailedHandovers(fork(r))
	p.addStalledElection(fork(r))
	p.addRollback(fork(r))
	p.addAudit(fork(r))
	p.addLoneMaster(fork(r))
	return p
}

func (p plan) countEvents() (n int) {
	for _, r := range p.rounds {
		n += len(r.events)
	}
	return n
}

// drawKinds chooses the kinds of events that a day has at all, each repeated by its weight. With few kinds, their
// combinations are likely.
func drawKinds(r *rand.Rand, f features) (today []*kind) {
	for !slices.ContainsFunc(today, func(k *kind) bool { return k.scope == oneMachine }) {
		for _, k := range slices.Concat(faults, actions, siteEvents(f)) {
			if oneIn(r, 2) {
				today = append(today, slices.Repeat([]*kind{k}, k.weight)...)
			}
		}
	}
	return today
}

// roles returns the victims of events, each repeated by its weight. With a floating address, all requests pass its
// holder, just as they pass the master.
func (f features) roles() []role {
	roles := []role{master, master, master, replica, replica, leader, holder, previous}
	if f.floating {
		roles = append(roles, holder, holder)
	}
	if f.hasVisitors {
		roles = append(roles, resident, resident)
	}
	return roles
}

func drawRound(r *rand.Rand, s style, today []*kind, roles []role) round {
	next := round{style: s, pause: between(r, 300*time.Millisecond, 4*time.Second), r: fork(r)}
	count := map[style]int{storm: 1 + r.IntN(5), outage: 1 + r.IntN(3), ailment: oneOf(r, 1, 1, 2)}[s]
	for len(next.events) < count {
		e := event{
			kind: oneOf(r, today...), role: oneOf(r, roles...),
			atStandby: s == storm && oneIn(r, 4), r: fork(r),
			gap:    oneOf(r, between(r, time.Millisecond, 300*time.Millisecond), between(r, 300*time.Millisecond, 3*time.Second)),
			length: drawLength(r),
		}
		if s == outage && len(next.events) == 0 && oneIn(r, 2) { // most promises on reads and errors concern these two
			e.kind = kindNamed(oneOf(r, groupCut, groupCut, groupCut, severalCrash))
			e.role, count = oneOf(r, master, master, replica), oneOf(r, 1, count)
		}
		if s == ailment {
			e.role = oneOf(r, master, leader, holder, replica)
			if oneIn(r, 2) { // a machine that still answers some packets is the hardest to judge
				e.kind = kindNamed(oneOf(r, closedPort, closedPort, sizeLimit, oneWayCut, clientsCut))
			}
		}
		if s == storm || e.kind.scope == oneMachine || s == outage && e.kind.scope == manyMachines {
			next.events = append(next.events, e)
		}
	}
	return next
}

// drawCascade returns a storm in which a replica falls behind, the master is replaced, and a further fault strikes at
// some step of that. A failover takes milliseconds, so independent events would rarely meet this way.
func drawCascade(r *rand.Rand) []event {
	ofOneMachine := slices.DeleteFunc(slices.Clone(faults), func(k *kind) bool { return k.scope != oneMachine })
	next := func(who role, gap time.Duration, likely ...string) event {
		k := kindNamed(oneOf(r, likely...))
		return event{kind: oneOf(r, k, k, oneOf(r, ofOneMachine...)), role: who, gap: gap, length: drawLength(r), r: fork(r)}
	}
	lag := next(replica, 0, groupCut, oneWayCut, processFreeze)
	loss := next(master, between(r, 10*time.Millisecond, 500*time.Millisecond), processCrash, processCrash, machineCrash, switchover)
	blow := next(oneOf(r, unharmed, unharmed, leader), between(r, 100*time.Microsecond, 50*time.Millisecond), processCrash, processFreeze)
	lag.length, blow.inFailover = oneOf(r, lag.length, loss.gap+blow.gap), !oneIn(r, 3)
	return []event{lag, loss, blow}[oneOf(r, 0, 0, 1):]
}

// drawLength returns the length of a fault. A third end when the others have replaced the victim, but its own timeouts
// have not yet told it so.
func drawLength(r *rand.Rand) time.Duration {
	return oneOf(r, between(r, 20*time.Millisecond, 2*time.Second), between(r, time.Second, 3*time.Second), between(r, time.Second, 8*time.Second))
}

// keepOnly removes the other events, and the rounds that become empty.
func (p *plan) keepOnly(numbers []string) {
	for i, r := range p.rounds {
		p.rounds[i].events = slices.DeleteFunc(r.events, func(e event) bool { return !slices.Contains(numbers, fmt.Sprint(e.number)) })
	}
	p.rounds = slices.DeleteFunc(p.rounds, func(r round) bool { return len(r.events) == 0 })
}

// String describes the features, the faults that last, resets, and the faults of disks, absences, sieges, coups, scenes and bundles.
func (p plan) String() string {
	w := new(strings.Builder)
	fmt.Fprintf(w, "plan: machines=%d witness=%t zones=%d floating=%t visitors=%t calm=%t standby=%d backup=%t password=%t latency=%v buffers=%d\n",
		p.machines, p.witness, p.zones, p.floating, p.hasVisitors, p.calmMorning, p.standby, p.backup, p.password != "", p.latency, p.bufferSize)
	fmt.Fprintln(w, "plan:", p.spec().Settings)
	fmt.Fprintln(w, "plan:", p.clients)
	fmt.Fprintf(w, "plan: weeks=%t aged=%t neighbor=%t bundles=%t restless=%t %v\n", p.ages, p.aged, p.neighbor, p.bundles, p.restless, p.values)
	fmt.Fprintf(w, "plan: durable=%t balanced=%t %s load-balanced=%s\n", p.isDurable(), p.isBalanced(), p.balancer, p.loadBalanced())
	if p.wrongHash != nil {
		fmt.Fprintln(w, "plan:", p.wrongHash)
	}
	for _, r := range p.rounds {
		if r.absence {
			fmt.Fprintln(w, "plan:", r.describeAbsence())
		}
		for _, e := range r.events {
			if r.siege {
				fmt.Fprintf(w, "plan: siege by %s\n", e.kind.name)
			} else if r.scene != "" {
				fmt.Fprintf(w, "plan: %s with %s\n", r.scene, e.kind.name)
			} else if r.blackout {
				fmt.Fprintf(w, "plan: blackout with %s\n", e.kind.name)
			} else if e.kind == longRead || e.kind == stuckScript {
				fmt.Fprintln(w, "plan:", e.kind.name)
			} else if r.style != storm || e.kind.harm&(cutsPower|fills) != 0 || e.kind.name == failingReads || e.kind == coup || e.kind == directWrite || e.kind.harm == resets || slices.Contains(bundleFaults, e.kind) {
				fmt.Fprintf(w, "plan: %s with %s\n", r.style, e.kind.name)
			}
		}
	}
	return w.String()
}

// mentions reports whether the plan's description contains all phrases.
func (p plan) mentions(phrases []string) bool {
	return !slices.ContainsFunc(phrases, func(phrase string) bool { return !strings.Contains(p.String(), phrase) })
}
