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
	fitSince   time.Time // since when isFit has had its present result, without interruption
}

// isFit reports whether clients would be served at this machine.
func (m machine) isFit() bool { return m.Able && m.ReachesMaster }

func (m machine) isLive(now time.Time) bool { return now.Sub(m.heard) <= maxGap }

// Hear records a report, and forgets former members after a minute of silence. A holder that was removed must still
// be heard when it stops, and is no stranger.
func (ms Machines) Hear(r topology.FloatingReport, members []string, now time.Time) {
	before := ms[r.Machine]
	r.Opened, r.Closed = nil, nil
	if r.Hardware == nil { // a restarted proxy must not make its machine a stranger
		r.Hardware = before.Hardware
	}
	m := machine{r, now, now, now}
	if before.isLive(now) {
		if m.heardSince = before.heardSince; m.isFit() == before.isFit() {
			m.fitSince = before.fitSince
		}
	}
	ms[r.Machine] = m
	maps.DeleteFunc(ms, func(id string, m machine) bool {
		return !slices.Contains(members, id) && now.Sub(m.heard) > time.Minute
	})
}

// View is what a sentinel knows of the floating address at one moment.
type View struct {
	topology.Floating // as committed
	Machines          Machines
	Members           []string // raft IDs, sorted
	DownAfter         time.Duration
	Now               time.Time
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

// silenceLimit is how long the holder may be silent.
func (v View) silenceLimit() time.Duration { return max(v.DownAfter, 2*maxGap) }

// IsHeld reports whether the committed holder has the address.
func (v View) IsHeld() bool {
	m := v.Machines[v.Holder]
	return m.Holds && m.Generation == v.Generation && v.Now.Sub(m.heard) < v.silenceLimit()
}
