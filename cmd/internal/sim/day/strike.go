package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// kind is a kind of event.
type kind struct {
	name   string
	weight int
	scope  scope
	harm   harm
	// begin starts a fault, and returns the function that ends it. For an action, that function is the action. It
	// returns nil if the event cannot happen now.
	begin func(*strike) (end func())
}

type scope int

const (
	oneMachine scope = iota
	manyMachines
	action // of the operator
)

// role says which machine an event strikes.
type role int

const (
	master role = iota
	replica
	leader
	holder
	resident // the machine whose proxy all clients but the visitors use
	previous // the machine of the previous event
	unharmed // a machine with a node and without a fault; in a failover, often the next master
	follower // a machine whose sentinel does not lead
	imaged   // a machine whose disk has a snapshot
)

// strike is an event that happens, with its victim.
type strike struct {
	event
	day       *day
	style     style
	group     *deploy.Group
	machine   *deploy.Machine
	component *deploy.Component // nil if the fault concerns the whole machine
	farEnd    *deploy.Machine   // set if the fault shows on only one link
	erratic   bool              // its effect depends on chance or on the traffic, so what works now may fail in a moment
	alone     bool              // the group had no other machine
	onlyProxy bool              // the group had no other machine with a proxy
	rollsBack bool              // it leaves a node a valid file of an earlier time
	detail    string
	from, to  time.Time // to is zero while it lasts
	end       func()

	lingers       time.Duration // for which what it has delayed may wait beyond its end
	noticedWithin time.Duration // by the manual, if status may take longer than usual to show the fault
}

// begin starts an event. It returns nil if that cannot happen now.
func (d *day) begin(e event, st style) *strike {
	if !oneIn(e.r, 3) {
		d.stirClients(e.r)
	}
	s := &strike{event: e, day: d, style: st, group: d.sites.choose(e.atStandby), from: time.Now()}
	s.machine, s.alone = s.victim(), len(s.group.Machines()) == 1
	s.onlyProxy = len(servers(s.group)) == 1
	if e.joblessAfter > 0 {
		s.sendCommuters()
	}
	roles := s.roles()
	if s.end = e.kind.begin(s); s.end == nil {
		return nil
	}
	s.lasts = s.lasts && !s.erratic
	d.strikes = append(d.strikes, s)
	say("event %d: %s: %s %v%s%s", e.number, e.kind.name, s.machine.Name, roles, s.detail, s.duration())
	if e.role == resident && oneIn(e.r, 2) {
		time.AfterFunc(between(e.r, 20*time.Millisecond, time.Second), d.visitors.Summon)
	}
	return s
}

// stirClients returns when requests are likely to be in flight.
func (d *day) stirClients(r *rand.Rand) {
	d.workload.Burst()
	time.Sleep(between(r, 200*time.Microsecond, 8*time.Millisecond))
}

// last ends a fault after its length or the round's checks, or performs an action.
func (s *strike) last(checked <-chan struct{}) {
	if s.style != storm || s.lasts {
		<-checked
	} else if s.kind.scope != action {
		time.Sleep(s.length)
	}
	if s.kind.scope != action && oneIn(s.r, 2) { // the victim returns to requests in flight
		s.day.stirClients(s.r)
	}
	s.finish()
}

func (s *strike) finish() {
	s.end()
	s.to = time.Now()
	say("event %d has ended", s.number)
}

// victim returns the machine that has the event's role, or any if none has it.
func (s *strike) victim() *deploy.Machine {
	g, all := s.group, s.group.Machines()
	byRole := map[role]*deploy.Machine{master: g.Master(), leader: g.Leader(), holder: g.Holder()}
	if replicas := except(servers(g), g.Master()); len(replicas) > 0 {
		byRole[replica] = oneOf(s.r, replicas...)
	}
	if past := s.day.strikes; len(past) > 0 && slices.Contains(all, past[len(past)-1].machine) {
		byRole[previous] = past[len(past)-1].machine
	}
	if rest := slices.DeleteFunc(servers(g), s.day.isStruck); len(rest) > 0 {
		byRole[unharmed] = oneOf(s.r, rest...)
	}
	if followers := except(g.Machines(), g.Leader()); s.role == follower && len(followers) > 0 {
		byRole[follower] = oneOf(s.r, followers...)
	}
	if i := slices.IndexFunc(all, (*deploy.Machine).HasSnapshot); i >= 0 {
		byRole[imaged] = all[i]
	}
	if s.role == resident && g == s.day.sites.choose(false) {
		byRole[resident] = s.day.home()
	}
	return cmp.Or(byRole[s.role], oneOf(s.r, all...))
}

func (d *day) isStruck(m *deploy.Machine) bool {
	return slices.ContainsFunc(d.strikes, func(s *strike) bool { return s.machine == m && s.to.IsZero() })
}

// chooseComponent narrows the fault to one component, mostly the one that gives the machine its role.
func (s *strike) chooseComponent() *deploy.Component {
	m := s.machine
	s.component = map[role]*deploy.Component{master: m.Node, replica: m.Node, unharmed: m.Node, leader: m.Sentinel, holder: m.Proxy, resident: m.Proxy}[s.role]
	if s.component == nil || oneIn(s.r, 6) {
		s.component = oneOf(s.r, components(m)...)
	}
	s.describe("its %s", s.component.Name)
	return s.component
}

// peers returns the group's other machines.
func (s *strike) peers() (hosts []*kernel.Machine) {
	for _, m := range except(s.group.Machines(), s.machine) {
		hosts = append(hosts, m.Machine)
	}
	return hosts
}

func (s *strike) describe(format string, args ...any) {
	s.detail += ", " + fmt.Sprintf(format, args...)
}

func (s *strike) roles() (names []string) {
	for i, m := range []*deploy.Machine{s.group.Master(), s.group.Leader(), s.group.Holder()} {
		if m == s.machine {
			names = append(names, []string{"master", "leader", "holder"}[i])
		}
	}
	return names
}

func (s *strike) duration() string {
	if s.kind.scope == action {
		return ""
	}
	if s.lasts {
		return ", in an audit"
	}
	return map[style]string{storm: ", for " + s.length.String(), outage: ", in an outage", ailment: ", in an ailment"}[s.style]
}

// servers returns the machines without the witness.
func servers(g *deploy.Group) []*deploy.Machine {
	return slices.DeleteFunc(g.Machines(), func(m *deploy.Machine) bool { return m.Node == nil })
}

func components(m *deploy.Machine) []*deploy.Component {
	return except([]*deploy.Component{m.Node, m.Sentinel, m.Proxy}, nil)
}

func except[T comparable](list []T, unwanted T) []T {
	return slices.DeleteFunc(list, func(e T) bool { return e == unwanted })
}
