package floating

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

type report = topology.FloatingReport

// ailment changes the report of a healthy machine.
type ailment func(*report)

func port(state topology.PortState) ailment {
	return func(r *report) { r.Ports = []topology.FloatingPort{{Number: 6380, State: state}} }
}

func well(*report)        {}
func silent(r *report)    { r.Machine = "" }
func noLink(r *report)    { r.Fault = "no link" }
func noMaster(r *report)  { r.ReachesMaster = false }
func noAgent(r *report)   { r.Able, r.Obstacle = false, "no agent" }
func expired(r *report)   { r.TLSFault = "expired" }
func elsewhere(r *report) { r.Address = address.Next() }

var ailments = map[string]ailment{
	"no link": noLink, "no master": noMaster, "no agent": noAgent, "firewall": port(topology.PortSilent), "MTU": port(topology.PortDropsLarge),
}

func healthyView() *View {
	v := viewOf("a", func(*reports) {})
	v.pass(time.Second, well, well, well)
	return &v
}

// pass lets the machines a, b and c report for some time, and returns those that get the address meanwhile.
func (v *View) pass(d time.Duration, each ...ailment) (holders string) {
	for range d / topology.FloatingInterval {
		v.Now = v.Now.Add(topology.FloatingInterval)
		for i, id := range v.Members {
			r := report{Machine: id, Address: address, Able: true, ReachesMaster: true, Holds: id == v.Holder, Generation: v.Generation}
			port(topology.PortOpen)(&r)
			if each[i](&r); r.Machine != "" {
				v.Machines.Hear(r, v.Members, v.Now)
			}
			if move := v.Choose(); move != nil {
				v.Floating, holders = move.Floating, holders+move.Holder
			}
		}
	}
	return holders
}

type phase struct {
	seconds time.Duration
	a, b, c ailment
}

func holdersDuring(phases []phase) (holders string) {
	v := healthyView()
	for _, p := range phases {
		holders += v.pass(p.seconds*time.Second, p.a, p.b, p.c)
	}
	return holders
}

func TestWhereAilmentsMoveTheAddress(t *testing.T) {
	for kind, ails := range ailments {
		for _, c := range []struct {
			name, want string
			phases     []phase
		}{
			{"the holder", "b", []phase{{4, ails, well, well}, {90, well, well, well}}},
			{"the holder, briefly", "", []phase{{1, ails, well, well}, {1, well, well, well}, {1, ails, well, well}}},
			{"all but one", "c", []phase{{4, ails, ails, well}}},
			{"the others", "", []phase{{9, well, ails, ails}}},
			{"all, the holder first and last", "", []phase{{1, ails, well, well}, {9, ails, ails, ails}, {1, ails, well, well}}},
			{"during a failover", "", []phase{{9, ails, noMaster, noMaster}}},
			{"a silent holder during a failover", "b", []phase{{2, silent, noMaster, noMaster}}},
			{"the first successor", "c", []phase{{2, silent, ails, well}}},
			{"on probation", "bc", []phase{{4, ails, well, well}, {30, well, well, well}, {2, well, silent, well}}},
			{"after probation", "ba", []phase{{4, ails, well, well}, {61, well, well, well}, {2, well, silent, well}}},
			{"on probation, and no other can serve", "ba", []phase{{4, ails, well, well}, {4, well, ails, ails}}},
		} {
			if got := holdersDuring(c.phases); got != c.want {
				t.Errorf("%s, %s: the address moves to %q, want %q", kind, c.name, got, c.want)
			}
		}
	}
}

func TestWhereTLSMovesTheAddress(t *testing.T) {
	both := func(a, b ailment) ailment { return func(r *report) { a(r); b(r) } }
	secondPort := func(state topology.PortState) ailment {
		return func(r *report) { r.Ports = append(r.Ports, topology.FloatingPort{Number: 6381, State: state}) }
	}
	good, blocked := secondPort(topology.PortOpen), secondPort(topology.PortSilent) // a proxy of 0.4.0 reports only these
	bad, plain := both(good, expired), well
	for _, c := range []struct {
		name, want string
		phases     []phase
	}{
		{"the holder, until it is renewed", "b", []phase{{4, bad, good, good}, {90, good, good, good}}},
		{"TLS is the only port", "b", []phase{{4, expired, well, well}}},
		{"all but one", "c", []phase{{90, bad, bad, good}}},
		{"the others", "", []phase{{9, good, bad, bad}}},
		{"all, the holder first and last", "", []phase{{2, bad, good, good}, {90, bad, bad, bad}, {2, bad, good, good}, {9, good, good, good}}},
		{"all, and one is renewed", "c", []phase{{9, bad, bad, bad}, {4, bad, bad, good}}},
		{"all, and the holder loses its link", "b", []phase{{9, bad, bad, bad}, {2, both(bad, noLink), bad, bad}, {90, bad, bad, bad}}},
		{"the only valid one loses its link", "ba", []phase{{9, both(good, noLink), bad, bad}, {90, good, bad, bad}}},
		{"the first successor", "c", []phase{{2, silent, bad, good}}},
		{"the others have no TLS", "", []phase{{9, bad, plain, plain}}},
		{"one other has no TLS", "c", []phase{{9, bad, plain, good}}},
		{"the others have no master", "", []phase{{9, bad, both(good, noMaster), both(good, noMaster)}}},
		{"only the TLS port is silent", "b", []phase{{2, blocked, good, good}}},
		{"the valid ones are blocked", "", []phase{{9, bad, blocked, blocked}}},
	} {
		if got := holdersDuring(c.phases); got != c.want {
			t.Errorf("%s: the address moves to %q, want %q", c.name, got, c.want)
		}
	}
}

func TestSilenceNeedsMoreThanOneView(t *testing.T) {
	for _, deaf := range []bool{true, false} {
		v := healthyView()
		v.Deaf, v.Vouched = deaf, !deaf
		if got := v.pass(9*time.Second, silent, well, well); got != "" {
			t.Errorf("deaf %t, vouched for %t: the address moves to %s", v.Deaf, v.Vouched, got)
		}
	}
}

func TestConditionsOfAilments(t *testing.T) {
	const unserved, noSpare = protocol.KindAddressUnserved, "floating-address"
	running, witness := map[string]bool{"a": false, "b": false, "c": false}, map[string]bool{"a": false, "b": false}
	firewall := ailments["firewall"]
	for _, c := range []struct {
		name    string
		a, b, c ailment
		gone    map[string]bool
		problem string
		notices int
	}{
		{"one spare is left", well, noLink, well, running, "", 1},
		{"no spare is left", well, noLink, firewall, running, noSpare, 2},
		{"no spare reaches the master", well, noMaster, noMaster, running, noSpare, 2},
		{"the spares' proxies are gone", well, silent, silent, map[string]bool{"b": true, "c": true}, noSpare, 2},
		{"the address has left an expired certificate", expired, well, well, running, "", 1},
		{"only the holder's certificate is valid", well, expired, expired, running, noSpare, 2},
		{"no certificate is valid", expired, expired, expired, running, unserved, 3},
		{"no link anywhere", noLink, noLink, noLink, running, unserved, 3},
		{"no agent anywhere", noAgent, noAgent, noAgent, running, unserved, 3},
		{"all proxies are gone", silent, silent, silent, map[string]bool{"a": true}, unserved, 0},
		{"firewalls admit only applications", firewall, firewall, firewall, running, "", 0},
		{"a witness", well, well, silent, witness, "", 0},
		{"a witness, and no spare", well, noAgent, silent, witness, noSpare, 1},
		{"the setting is being changed", well, elsewhere, elsewhere, running, "", 2},
		{"the setting is being removed", well, silent, silent, running, "", 2},
		{"the setting is removed", silent, silent, silent, running, "", 0},
	} {
		v, problem := healthyView(), ""
		v.pass(6*time.Second, c.a, c.b, c.c)
		notices := slices.DeleteFunc(v.Conditions("", c.gone), func(c protocol.Condition) bool {
			if c.Problem {
				problem += c.Kind
			}
			return c.Problem
		})
		if problem != c.problem || len(notices) != c.notices {
			t.Errorf("%s: the problem is %q, want %q; want %d notices: %v", c.name, problem, c.problem, c.notices, notices)
		}
	}
}

func TestWhenTheHolderIsUnproven(t *testing.T) {
	unproven := port(0)
	for _, c := range []struct {
		name, master string
		a, b, c      ailment
		want         bool
	}{
		{"all is well", "a", well, well, well, false},
		{"it passes only its own tests", "a", unproven, noMaster, noMaster, true},
		{"only one other machine reports", "a", unproven, noMaster, silent, false},
		{"its port is open", "a", well, noMaster, noMaster, false},
		{"another machine reaches its node", "a", unproven, noMaster, well, false},
		{"it reaches a master elsewhere", "b", unproven, noMaster, noMaster, false},
	} {
		v := healthyView()
		v.Master = c.master
		v.pass(time.Second, c.a, c.b, c.c)
		if got := v.HolderUnproven(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
