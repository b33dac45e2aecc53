package repl

import (
	"slices"
	"time"

	"holdfast/backend/internal/repl/dataclock"
)

// capClock is the capability of a replica that judges expiries by its master's clock. It gets a reading in the
// handshake, and hf:clock records in place of heartbeats.
const capClock = "clock"

// AnnounceClock appends a reading of the master's clock. It also serves as a heartbeat.
func (s *Stream) AnnounceClock(r dataclock.Reading) {
	if s.active.Load() {
		s.appendRecord([]byte(clockPrefix + r.String()))
	}
}

// FollowClock reports whether hf:clock records may be written: a replica wants them, and no Holdfast replica of
// an earlier release is connected.
func (m *Feeds) FollowClock() bool {
	feeds := m.all()
	return slices.ContainsFunc(feeds, func(f *feed) bool { return f.hello.KnowsClock }) &&
		!slices.ContainsFunc(feeds, func(f *feed) bool { return f.hello.Native && !f.hello.KnowsClock })
}

// adoptClock follows the clock of the master that has just answered a handshake, which began at asked.
func (u *upstream) adoptClock(asked time.Time) error {
	return u.l.enter(func() error { // a stopped link must not change the clock of a node that has become a master
		now := time.Now()
		u.l.cfg.Clock.Adopt(u.clock, now.Sub(asked), dataclock.At(now))
		return nil
	})
}
