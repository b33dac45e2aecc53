package groupsetup

import (
	"fmt"

	"holdfast/backend/internal/role"
)

// A CLIENT PAUSE on the master belongs to the group: the next master continues it. These rules keep a pause that
// has ended from coming back:
//
//  1. The master replicates the beginning and the end of a pause, also an end at the deadline.
//  2. A pause is valid only in the epoch of the master that has replicated it. The next master replicates it again.
//     A master of an earlier release does not, and so ends it.
//  3. The deadline travels in the master's time. A replica converts it to its own steady clock on arrival.
//  4. A node takes a pause only while it is a replica, so not from the files that it loads at its start.

// pauseKey is the setting as which a pause travels. No directive has this name, so earlier releases do not apply it.
var pauseKey = Key{Kind: Setting, Name: "group.pause"}

const pauseFormat = "%d %d %t" // the epoch, the deadline in Unix milliseconds, and Pause.All

// Pause is a CLIENT PAUSE. The zero value stands for none.
type Pause struct {
	Until int64 // the deadline, by engine.State.SteadyMilli
	All   bool  // all requests are paused, not only writes
}

// Join returns the pause that results when p and q overlap. As in Redis, ALL takes precedence over WRITE, and the
// later deadline applies.
func (p Pause) Join(q Pause) Pause { return Pause{max(p.Until, q.Until), p.All || q.All} }

// groupPause is the last pause of the group that the node knows.
type groupPause struct {
	Pause
	epoch uint64
}

// PauseIn returns the group's pause, if the master of the epoch has replicated one whose deadline is yet to come.
func (g *Setup) PauseIn(epoch uint64) Pause {
	if p := g.pause; p.Until != 0 && p.epoch == epoch && g.SteadyMilli() < p.Until {
		return p.Pause
	}
	return Pause{}
}

// PausesAll reports whether the group's master pauses all requests, as far as the node knows.
func (g *Setup) PausesAll() bool {
	return g.pause.All && g.Role.Managed && g.PauseIn(g.Stream.History().DataEpoch()).All
}

// SharePause replicates the master's pause, or its end. It does nothing unless the node is a group's master.
func (g *Setup) SharePause(p Pause) {
	if g.Leads() && (p.Until != 0 || g.pause.Until != 0) {
		g.pause = groupPause{p, g.Stream.History().DataEpoch()}
		g.Announce(g.pauseChange())
	}
}

// RepeatPause replicates the group's pause again, if there is one, for a replica that may have restarted.
func (g *Setup) RepeatPause() {
	if g.Leads() && g.pause.Until != 0 {
		g.Announce(g.pauseChange())
	}
}

func (g *Setup) pauseChange() Change {
	c, p := Change{Key: pauseKey}, g.pause
	if p.Until != 0 {
		c.Text = fmt.Sprintf(pauseFormat, p.epoch, g.MasterTime()+p.Until-g.SteadyMilli(), p.All)
	}
	return c
}

// applyPause takes the text of a replicated pause. An empty one ends the pause.
func (g *Setup) applyPause(text string) {
	if g.Role.Kind != role.Replica {
		return
	}
	var p groupPause
	var deadline int64
	g.pause = groupPause{}
	if _, err := fmt.Sscanf(text, pauseFormat, &p.epoch, &deadline, &p.All); err == nil && deadline > g.MasterTime() {
		p.Until = g.SteadyMilli() + deadline - g.MasterTime()
		g.pause = p
	}
}
