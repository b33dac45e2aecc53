package main

import (
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
)

// everybody stands for all machines, with those of the clients and the operator.
var everybody = []*kernel.Machine{nil}

type direction string

const (
	inward   direction = "inward"
	outward  direction = "outward"
	bothWays direction = "both ways"
)

// impair applies an impairment to the packets between the victim and others.
func (s *strike) impair(others []*kernel.Machine, d direction, i kernel.Impairment) (end func()) {
	s.lingers = max(s.lingers, 2*i.Delay)
	var list []kernel.Impairment
	for _, other := range others {
		if i.From, i.To = other, s.machine.Machine; d != outward {
			list = append(list, i)
		}
		if i.From, i.To = i.To, i.From; d != inward {
			list = append(list, i)
		}
	}
	return kernel.Impair(list...)
}

func (s *strike) chooseDirection(among ...direction) direction {
	d := oneOf(s.r, among...)
	s.describe("%s", d)
	return d
}

// chooseNetwork returns the machines that a fault separates from the victim. A group may have a network of its own.
func (s *strike) chooseNetwork() []*kernel.Machine {
	if oneIn(s.r, 2) {
		return everybody
	}
	s.describe("within the group")
	return s.peers()
}

func isolate(s *strike) (end func()) { return s.impair(everybody, bothWays, kernel.Impairment{}) }

// partition cuts a machine off from its group. The clients still reach it.
func partition(s *strike) (end func()) { return s.impair(s.peers(), bothWays, kernel.Impairment{}) }

func cutOneWay(s *strike) (end func()) {
	return s.impair(s.chooseNetwork(), s.chooseDirection(inward, outward), kernel.Impairment{})
}

// cutLink separates two machines, both of which the others still reach.
func cutLink(s *strike) (end func()) { return s.cutLinkTo(s.group.Machines(), nil) }

// spareLinkCut strikes a link that the group may not need until it loses its master.
var spareLinkCut = &kind{"cut spare link", 0, oneMachine, silences, func(s *strike) func() {
	return s.cutLinkTo(except(s.group.Machines(), s.group.Master()), nil)
}}

// spareRaftCut closes only the raft ports on such a link. If the master's sentinel leads, no traffic of the group needs them.
var spareRaftCut = &kind{"cut spare raft link", 0, oneMachine, silences, func(s *strike) func() {
	s.noticedWithin = 5 * time.Second
	return s.cutLinkTo(except(s.group.Machines(), s.group.Master()), []uint16{deploy.RaftPort})
}}

func (s *strike) cutLinkTo(ends []*deploy.Machine, ports []uint16) (end func()) {
	if ends = except(ends, s.machine); len(ends) == 0 {
		return nil
	}
	s.farEnd = oneOf(s.r, ends...)
	s.describe("to %s", s.farEnd.Name)
	return s.impair([]*kernel.Machine{s.farEnd.Machine}, s.chooseDirection(inward, outward, bothWays), kernel.Impairment{Ports: ports})
}

// cutClients cuts a machine off from the clients' network, in which the other machines reach its proxy too. The group has
// a network of its own. The interface loses its link only if the fault is in its own cable.
func cutClients(s *strike) (end func()) {
	ends := []func(){s.impair([]*kernel.Machine{s.day.application, s.day.operator}, bothWays, kernel.Impairment{})}
	ends = append(ends, s.impair(s.peers(), bothWays, kernel.Impairment{Ports: servers(s.group)[0].Proxy.Ports}))
	if oneIn(s.r, 2) {
		s.describe("without a link")
		ends = append(ends, s.machine.Unplug())
	}
	return each(ends, func(end func()) func() { return end })
}

// closePorts is a firewall that drops what arrives for one port, for a component or for all. Outgoing connections work.
func closePorts(s *strike) (end func()) {
	var all []uint16
	for _, c := range components(s.machine) {
		all = append(all, c.Ports...)
	}
	ports := oneOf(s.r, all, oneOf(s.r, components(s.machine)...).Ports, []uint16{oneOf(s.r, all...)})
	s.describe("%v", ports)
	others, stateful := s.chooseNetwork(), oneIn(s.r, 3)
	if s.erratic = stateful; stateful {
		s.describe("for new connections")
	}
	return s.impair(others, inward, kernel.Impairment{Ports: ports, Opening: stateful})
}

// limitSize is a wrong MTU or a bad tunnel.
func limitSize(s *strike) (end func()) {
	size := oneOf(s.r, 600, 1000, 1400)
	s.describe("%d bytes", size)
	if others := except(servers(s.group), s.machine); len(others) == 1 { // a witness exchanges no large packets
		s.farEnd = others[0]
	}
	s.erratic = true
	return s.impair(s.chooseNetwork(), s.chooseDirection(inward, outward, bothWays), kernel.Impairment{LargerThan: size})
}

func slowLink(s *strike) (end func()) {
	delay := between(s.r, 5*time.Millisecond, time.Second)
	s.describe("by %v", delay)
	return s.impair(s.chooseNetwork(), s.chooseDirection(inward, outward, bothWays), kernel.Impairment{Delay: delay})
}

func losePackets(s *strike) (end func()) {
	percent := oneOf(s.r, 2, 10, 30)
	s.describe("%d %%", percent)
	s.erratic = true
	return s.impair(s.chooseNetwork(), bothWays, kernel.Impairment{Percent: percent})
}

// resetConnections also breaks a bundle that has bytes in flight, which chance would rarely do.
func resetConnections(s *strike) (end func()) {
	s.machine.ResetConnections()
	if s.day.standby == 0 { // the other site would have no excuse
		*knobs["bundleBreaks"] = 1
	}
	return func() { *knobs["bundleBreaks"] = 0 }
}
