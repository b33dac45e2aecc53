package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
	"holdfast/cmd/internal/testonly/sessions"
)

// balancer is what lets clients reach another proxy.
type balancer string

const (
	haproxy balancer = "haproxy"
	nat     balancer = "nat" // only the clients' own timeouts make them move
)

const (
	usualDownAfter = time.Second
	mastersMargin  = 2 * protocol.AliveInterval // a master counts silence in whole intervals
)

var (
	proxyFreeze = &kind{"proxy freeze", 0, oneMachine, silences | stalls, freezeProxy}
	nodesCut    = &kind{"cut from the nodes", 0, oneMachine, silences, cutFromNodes}
)

func (f features) isBalanced() bool { return f.balancer != "" }

// addAbsences adds rounds in which one proxy of a whole group falls silent, for about its limit or for longer.
func (p *plan) addAbsences(r *rand.Rand) {
	add := func(downAfter, limit time.Duration, k *kind) {
		first := event{
			number: p.countEvents() + 1, kind: k, role: oneOf(r, master, replica), joblessAfter: limit, downAfter: downAfter, r: fork(r),
			length: oneOf(r, between(r, limit/3, limit*3/2), limit+between(r, 300*time.Millisecond, 2*time.Second), limit+between(r, 2*time.Second, 5*time.Second)),
		}
		second := event{
			number: first.number + 1, kind: kindNamed(oneOf(r, switchover, processCrash, processFreeze)), role: master, r: fork(r),
			gap: between(r, 10*time.Millisecond, first.length), length: drawLength(r),
		}
		if k == nodesCut {
			first.role, second.kind = replica, kindNamed(switchover)
		}
		events := []event{first}
		if p.isBalanced() && oneIn(r, 3) {
			events = append(events, second)
		}
		p.rounds = append(p.rounds, round{style: storm, absence: true, downAfter: downAfter, pause: aftermath, events: events, r: fork(r)})
	}
	if p.isBalanced() {
		for range 2 {
			add(oneOf(r, usualDownAfter, 10*time.Second), workload.SessionBound,
				oneOf(r, proxyFreeze, nodesCut, kindNamed(containerFreeze), kindNamed(machineFreeze), kindNamed(isolation), kindNamed(groupCut)))
		}
	} else if p.machines > 1 && !p.floating && oneIn(r, 3) {
		downAfter := oneOf(r, usualDownAfter, 2*time.Second)
		add(downAfter, downAfter+mastersMargin, oneOf(r, proxyFreeze, kindNamed(containerFreeze)))
	}
}

func (r round) describeAbsence() string {
	e := r.events[0]
	text := fmt.Sprintf("absence long=%t by %s at %s", e.length > e.joblessAfter+time.Second, e.kind.name, map[role]string{master: "master", replica: "replica"}[e.role])
	for _, e := range r.events[1:] {
		text += " with " + e.kind.name
	}
	return fmt.Sprint(text, " down-after=", r.downAfter)
}

// prepareAbsence sets down-after-milliseconds for one round. The limits of the other checks assume the default.
func (d *day) prepareAbsence(r round) (restore func()) {
	d.awaitWhole()
	g := d.sites.choose(false)
	set := func(downAfter time.Duration) {
		ctx, cancel := context.WithTimeout(context.Background(), recoveryLimit)
		defer cancel()
		if err := poll.Until(ctx, time.Second, func() error { return g.SetDownAfter(downAfter) }); err != nil {
			d.report(fmt.Errorf("whole: the sentinels take no setting: %w", err))
		}
	}
	set(r.downAfter)
	return func() { set(usualDownAfter) }
}

// sendCommuters returns when the fault is to begin.
func (s *strike) sendCommuters() {
	s.from = time.Now().Add(between(s.r, 300*time.Millisecond, 600*time.Millisecond))
	if others := except(s.group.Endpoints(), s.machine.Endpoint()); len(others) > 0 && s.machine.Proxy != nil {
		s.day.workload.Commute(workload.Commute{From: s.machine.Endpoint(), To: others, At: s.from, Length: s.length, JoblessAfter: s.joblessAfter})
		if s.kind.name == groupCut {
			go func() { s.day.report(s.checkCutOff()) }()
		}
		if s.kind == proxyFreeze && s.day.loadBalanced() == "auto" {
			go func() { s.day.report(s.checkLocalWorker()) }()
		}
	}
	time.Sleep(time.Until(s.from))
}

// checkCutOff checks that a proxy sends its clients away once it has been cut off for the bound.
func (s *strike) checkCutOff() error {
	leased := s.machine == s.group.Master() && s.group.WriteAcks() == 0 // its master confirms itself for a while
	idle, err := sessions.Dial(s.machine.Endpoint(), time.Second)
	if err != nil {
		return fmt.Errorf("balancer: a proxy of a whole group takes no client: %w", err)
	}
	defer idle.Close()
	time.Sleep(time.Until(s.from) + workload.SessionBound + protocol.AliveInterval)
	_, err = idle.ReadFrame(time.Millisecond)
	for ; ; time.Sleep(protocol.AliveInterval) {
		switch passes := workload.PassesCheck(s.machine.Endpoint()); {
		case !s.to.IsZero() || s.day.strikes[len(s.day.strikes)-1].component == s.machine.Proxy:
			return nil
		case os.IsTimeout(err):
			return fmt.Errorf("balancer: the proxy of %s is cut off, but has kept a client", s.machine.Name)
		case passes && !leased:
			return fmt.Errorf("balancer: the proxy of %s has been cut off for %v, but passes the check", s.machine.Name, time.Since(s.from))
		}
	}
}

func freezeProxy(s *strike) (end func()) {
	if s.component = s.machine.Proxy; s.component == nil {
		return nil
	}
	return s.component.Process().Freeze()
}

// cutFromNodes leaves a proxy its sentinels, so that only a master can end its session.
func cutFromNodes(s *strike) (end func()) {
	if s.component = s.machine.Proxy; s.component == nil {
		return nil
	}
	proxy, ports := s.component.Process(), s.machine.Node.Ports
	return kernel.Impair(kernel.Impairment{Dialer: proxy, Ports: ports}, kernel.Impairment{Dialer: proxy, FromPorts: ports})
}
