package floating

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"holdfast/election/topology"
)

const (
	// failLimit is how long the holder must have failed, and its successor passed. It exceeds the time by which two
	// machines may differ in noticing a fault that they share.
	failLimit = 1500 * time.Millisecond
	// unsureLimit replaces failLimit where the trouble may end without a move: the agent may be restarting, the fault
	// may be at a master that is about to be replaced, or the holder may be about to load a renewed certificate.
	unsureLimit = 3 * time.Second
	// probation is how long a machine that has failed as the holder must pass, to be as good a successor as the others.
	probation = time.Minute
)

// fitness is the judgement whether clients would be served at a machine. It has two stages, because a machine's own
// fault says something even while the group has no master. Certificates are judged apart: they often expire on all
// machines at once, and other faults must then still move the address, for the clients that can connect.
type fitness struct {
	closed      string // how the other machines fail at one of its ports, or ""
	sound       streak // the machine has no fault of its own
	fit         streak // and requests get to the master and back
	certified   streak // its certificates keep no client out
	onProbation bool
}

// streak is a result, and since when every report has had it.
type streak struct {
	passes bool
	since  time.Time
}

func (s streak) then(passes bool, now time.Time) streak {
	if s.passes != passes || s.since.IsZero() {
		return streak{passes, now}
	}
	return s
}

func (s streak) passedFor(d time.Duration, now time.Time) bool {
	return s.passes && now.Sub(s.since) >= d
}

func (s streak) failedFor(d time.Duration, now time.Time) bool {
	return !s.passes && now.Sub(s.since) >= d
}

// judge returns f after a further report.
func (f fitness) judge(r topology.FloatingReport, all Machines, now time.Time) fitness {
	f.closed = all.closedPort(r, now)
	f.sound = f.sound.then(r.Fault == "" && f.closed == "", now)
	f.fit = f.fit.then(f.sound.passes && r.Able && r.ReachesMaster, now)
	f.certified = f.certified.then(r.TLSFault == "", now)
	f.onProbation = f.onProbation && !f.fit.passedFor(probation, now) || r.Holds && !r.Leaves && f.fit.failedFor(failLimit/2, now)
	return f
}

// closedPort describes a port of r's sender that is closed to the other machines, or returns "". It counts only if it is
// open at another machine: the firewalls may well admit only the applications' hosts.
func (ms Machines) closedPort(r topology.FloatingReport, now time.Time) string {
	for _, p := range r.Ports {
		for id, other := range ms {
			switch {
			case id == r.Machine || !other.isLive(now) || !slices.Contains(other.Ports, topology.FloatingPort{Number: p.Number, State: topology.PortOpen}):
			case p.State == topology.PortSilent:
				return fmt.Sprintf("its port %d at %s does not answer the other machines: check its firewall and its network", p.Number, r.Host)
			case p.State == topology.PortDropsLarge:
				return fmt.Sprintf("its port %d at %s answers only in small packets: check the MTU", p.Number, r.Host)
			}
		}
	}
	return ""
}

// failure returns why clients would not be served at a machine, with the remedy, or "". It leaves out short losses of
// the master, which every failover causes.
func (m machine) failure(now time.Time) string {
	if why := cmp.Or(m.Fault, m.closed); why != "" || m.ReachesMaster || !m.fit.failedFor(failLimit, now) {
		return cmp.Or(why, m.TLSFault)
	}
	return "its requests do not get to the master and back: check the network between the two, and the MTU"
}

// outdoes reports whether a successor has passed, and the holder failed, for long enough.
func (v View) outdoes(to, holder machine) bool {
	limit := failLimit
	alone := !slices.ContainsFunc(v.live(), func(m machine) bool { return m.fit.passes && m.Machine != to.Machine }) // it may be the master's machine
	if to.onProbation || holder.sound.passes && (alone || !holder.Able) {
		limit = unsureLimit
	}
	return holder.fit.failedFor(limit, v.Now) && to.fit.passedFor(limit, v.Now) ||
		holder.sound.failedFor(limit, v.Now) && to.sound.passedFor(limit, v.Now) && to.fit.passes ||
		holder.certified.failedFor(unsureLimit, v.Now) && to.certified.passedFor(unsureLimit, v.Now) && to.fit.passedFor(limit, v.Now) &&
			!to.onProbation && to.hasPortsOf(holder)
}

// hasPortsOf reports whether m has each client port of other. A machine without TLS has no bad certificate either.
func (m machine) hasPortsOf(other machine) bool {
	for _, p := range other.Ports {
		if !slices.ContainsFunc(m.Ports, func(own topology.FloatingPort) bool { return own.Number == p.Number }) {
			return false
		}
	}
	return true
}

// HolderFails reports whether the holder is heard, and would not serve a client. Like HolderServes it ignores the
// certificates: they may stay expired for days, and are no reason to probe faster or to suspect the master.
func (v View) HolderFails() bool {
	m := v.Machines[v.Holder]
	return m.isLive(v.Now) && !m.fit.passes
}

// HolderUnproven reports whether the holder has the master, and the other machines reach neither that nor a client
// port there. No test that the holder passes has then crossed the network. One other machine is not enough, because
// the fault could as well be its own.
func (v View) HolderUnproven() bool {
	others := slices.DeleteFunc(v.live(), func(m machine) bool { return m.Machine == v.Holder })
	if v.Holder != v.Master || len(others) < 2 {
		return false
	}
	isOpen := func(p topology.FloatingPort) bool { return p.State == topology.PortOpen }
	reachesMaster := func(m machine) bool { return m.ReachesMaster }
	return !slices.ContainsFunc(v.Machines[v.Holder].Ports, isOpen) && !slices.ContainsFunc(others, reachesMaster)
}

// HolderServes reports whether the holder is heard, has the address, and would serve a client.
func (v View) HolderServes() bool {
	m := v.Machines[v.Holder]
	return m.isLive(v.Now) && m.fit.passes && v.IsHeld()
}

// Clogged returns the raft IDs of the machines that the others reach only with small packets.
func (ms Machines) Clogged(now time.Time) (ids []string) {
	dropsLarge := func(p topology.FloatingPort) bool { return p.State == topology.PortDropsLarge }
	for id, m := range ms {
		if m.isLive(now) && m.closed != "" && slices.ContainsFunc(m.Ports, dropsLarge) {
			ids = append(ids, id)
		}
	}
	return ids
}
