package floating

import (
	"maps"
	"slices"
	"time"

	"holdfast/election/topology"
)

// maxGap is the longest time between two reports of a proxy that counts as heard without interruption.
const maxGap = 5 * topology.FloatingInterval

// Machines holds the latest report of each machine, by raft ID.
type Machines map[string]machine

type machine struct {
	topology.FloatingReport
	heard      time.Time
	heardSince time.Time // without interruption
	fitness
}

func (m machine) isLive(now time.Time) bool { return now.Sub(m.heard) <= maxGap }

// Hear records a report, and forgets former members after a minute of silence. A holder that was removed must still
// be heard when it stops, and is no stranger.
func (ms Machines) Hear(r topology.FloatingReport, members []string, now time.Time) {
	before := ms[r.Machine]
	r.Opened, r.Closed = nil, nil
	if r.Hardware == nil { // a restarted proxy must not make its machine a stranger
		r.Hardware = before.Hardware
	}
	if !before.isLive(now) {
		before.heardSince, before.fitness = now, fitness{onProbation: before.onProbation}
	}
	ms[r.Machine] = machine{r, now, before.heardSince, before.judge(r, ms, now)}
	maps.DeleteFunc(ms, func(id string, m machine) bool {
		return !slices.Contains(members, id) && now.Sub(m.heard) > time.Minute
	})
}

// View is what a sentinel knows of the floating address at one moment.
type View struct {
	topology.Floating // as committed
	Machines          Machines
	Members           []string // raft IDs, sorted
	Nodeless          []string // the members whose machines have no node in the group
	Master            string   // raft ID of the master's machine
	DownAfter         time.Duration
	Now               time.Time

	// Only the leader knows these.
	Deaf    bool // it lacks the reports of a majority of the sentinels
	Vouched bool // another sentinel reports that the holder serves
}

// voters returns how many machines have a say in the group's address. A witness has none, because it runs no proxy that
// could report a setting. A machine whose proxy reports is no witness, even if its node has not joined yet.
func (v View) voters() (n int) {
	for _, id := range v.Members {
		if !slices.Contains(v.Nodeless, id) || v.Machines[id].isLive(v.Now) {
			n++
		}
	}
	return n
}

// live returns the machines whose proxies report, in the order of the members.
func (v View) live() (all []machine) {
	for _, id := range v.Members {
		if m := v.Machines[id]; m.isLive(v.Now) {
			all = append(all, m)
		}
	}
	return all
}

// Heard returns the number of machines whose proxies have reported lately. It forgives a longer gap than isLive, so that
// a few lost packets do not move the leadership.
func (v View) Heard() (n int) {
	for _, id := range v.Members {
		if v.Now.Sub(v.Machines[id].heard) <= 2*maxGap {
			n++
		}
	}
	return n
}

// silenceLimit is how long the holder may be silent.
func (v View) silenceLimit() time.Duration { return max(v.DownAfter, 2*maxGap) }

// IsHeld reports whether the committed holder has the address.
func (v View) IsHeld() bool {
	m := v.Machines[v.Holder]
	return v.Vouched && !m.isLive(v.Now) || m.Holds && m.Generation == v.Generation && v.Now.Sub(m.heard) < v.silenceLimit()
}
