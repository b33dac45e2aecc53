// Package dataclock keeps the time by which a node judges expiries: its own on a master, and its master's on a
// replica. A replica with a wrong clock would otherwise hide live keys, or show expired ones.
//
// The replica gets a Reading of the master's clock in the handshake, and later ones in the replication stream.
// Between them it counts on with its own steady clock, so it does not matter when somebody sets the replica's
// time. The rules:
//
//  1. A reading is old when it arrives, so the master's time is at least the reading. The replica keeps the
//     highest such bound. The bound falls only as fast as two clocks can drift apart, so lag does not turn it back.
//  2. A reading has the master's steady time too. When the master's clock is set, the difference between the two
//     changes, and the replica follows at once.
//  3. The stream also has readings from before the handshake, some of them from former masters. They are ignored.
//  4. The replica uses its own clock while that agrees with the bound, because it is then the more exact.
//
// A replica uses its own clock until its first handshake, and with a master that sends no reading: Redis, or an
// earlier release.
package dataclock

import (
	"sync/atomic"
	"time"
)

// Limits, in milliseconds.
const (
	// usualDelay is the time that a reading may take to arrive without the replica's own clock counting as ahead.
	usualDelay = 20
	// rounding is the error of a bound that is computed from whole milliseconds.
	rounding = 3
	// leastStep is the smallest change of a master's clock that is announced before the next heartbeat.
	leastStep = 20
	// driftPeriod is the time in which two steady clocks may drift apart by a millisecond.
	driftPeriod = 2000
)

// Instant is one moment by the two clocks of a process, in milliseconds.
type Instant struct {
	Wall   int64 // Unix time, which can be set
	Steady int64 // time since the process started, which cannot
}

var started = time.Now()

// At returns the Instant of a result of time.Now.
func At(t time.Time) Instant { return Instant{t.UnixMilli(), t.Sub(started).Milliseconds()} }

// boot returns the Unix time at which the steady clock was 0. It changes when the clock is set.
func (i Instant) boot() int64 { return i.Wall - i.Steady }

// Clock is a node's knowledge of its master's time. The zero value uses the node's own. It is safe for concurrent
// use, but only one goroutine at a time may call Adopt and Update.
type Clock struct {
	master atomic.Pointer[estimate]
	told   atomic.Int64 // Instant.boot at the last call of Announced
}

// estimate is immutable.
type estimate struct {
	last  Reading // the newest reading
	lead  int64   // the master's steady clock is at least this far ahead of the local one
	since int64   // local steady time up to which lead allows for drift
	delay int64   // the master's time may be this much later than estimated
}

// at returns the earliest time that the master's clock can show now.
func (e *estimate) at(now Instant) Instant {
	steady := now.Steady + e.lead
	return Instant{steady + e.last.boot(), steady}
}

// Adopt begins to follow the master whose handshake has brought r, within roundTrip. The zero Reading returns
// to the node's own clock.
func (c *Clock) Adopt(r Reading, roundTrip time.Duration, now Instant) {
	if r.Source == "" {
		c.master.Store(nil)
		return
	}
	c.master.Store(&estimate{last: r, lead: r.Steady - now.Steady, since: now.Steady, delay: max(roundTrip.Milliseconds()+rounding, usualDelay)})
}

// Update takes a reading from the replication stream.
func (c *Clock) Update(r Reading, now Instant) {
	e := c.master.Load()
	if e == nil || r.Source != e.last.Source || r.Steady < e.last.Steady {
		return
	}
	drift := (now.Steady - e.since) / driftPeriod
	lead := max(r.Steady-now.Steady, e.lead-drift)
	// This reading may be as late as the handshake was. If it lowers the bound, it may also be late by that much.
	delay := max(e.delay-max(lead-e.lead, 0), usualDelay+max(e.lead-lead, 0))
	c.master.Store(&estimate{last: r, lead: lead, since: e.since + drift*driftPeriod, delay: delay})
}

// Lead returns to the node's own clock, because the node is a master.
func (c *Clock) Lead() {
	if c.master.Load() != nil {
		c.master.Store(nil)
	}
}

// Skew returns how many milliseconds the node's clock is ahead of its master's, or 0 if they agree as far as the
// node can tell. The time for expiries is now.Wall minus the skew.
func (c *Clock) Skew(now Instant) int64 {
	e := c.master.Load()
	if e == nil {
		return 0
	}
	if skew := now.Wall - e.at(now).Wall; skew < -rounding || skew > e.delay {
		return skew
	}
	return 0
}

// Relayed returns the reading that a replica gives to a replica of its own, or the zero Reading if it has none.
func (c *Clock) Relayed(now Instant) Reading {
	e := c.master.Load()
	if e == nil {
		return Reading{}
	}
	return Reading{e.last.Source, e.at(now)}
}

// WasSet reports whether the node's own clock has been set since the last call of Announced.
func (c *Clock) WasSet(now Instant) bool {
	step := now.boot() - c.told.Load()
	return max(step, -step) >= leastStep
}

// Announced records that a master has told its replicas the time.
func (c *Clock) Announced(now Instant) { c.told.Store(now.boot()) }
