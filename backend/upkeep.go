package backend

import (
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/pacing"
)

// upkeep is the job that removes what the store no longer needs: it deletes expired keys, continues evictions that a
// command had no time for, frees deleted values, resizes tables and repacks collections. These share one part of the time.
// Each cron tick does one step of them, and wakes the job if that is not enough. The engine lock guards upkeep.
type upkeep struct {
	*engine.Job
	node     *Node
	evicting bool // an eviction has run out of time
	boost    boost
}

func (u *upkeep) init(n *Node) {
	u.node, u.Job = n, engine.NewJob(&n.State, engine.Work{Share: u.share, Turn: u.turn})
}

// evictLater has the job continue an eviction.
func (u *upkeep) evictLater() {
	u.evicting = true
	u.Wake()
}

// share returns the job's percentage of the time. It begins with what Redis gives to expiry at the same
// active-expire-effort.
func (u *upkeep) share() int {
	more := u.node.Config().ActiveExpireEffort - 1
	return min(25+2*more+u.boost.percent, pacing.MaxShare)
}

func (u *upkeep) turn(p *pacing.Pacer) (more bool) {
	n := u.node
	n.tick()
	n.clock.announceStep()
	began := n.timing.clock
	if more = p.Repeat(u.step); more {
		u.boost.review(n.Began, u.backlog())
	} else {
		u.boost = boost{}
	}
	n.serveReady()
	n.tracker.broadcast()
	n.Publish()
	n.timing.turns.AddCron(n.Uptime()-began, false)
	return more
}

func (u *upkeep) backlog() backlog {
	data := u.node.Store
	return backlog{
		expiring: u.node.expiry.behind,
		freeing:  u.evicting || data.PendingObjects() > 0,
		memory:   data.UsedMemory() + data.PendingMemory(),
	}
}

// step does a little of each kind of work, and reports whether some remains.
func (u *upkeep) step() (more bool) {
	n := u.node
	if u.evicting {
		u.evicting = false
		n.memory.MakeRoom() // calls evictLater if it does not finish
	}
	if n.CronPaused {
		return u.evicting
	}
	expiring, tidying := n.expireSome(), n.tidy()
	return expiring || tidying || u.evicting
}

// tidyTime is the length of one step of tidy. A number of elements would not do: the last ones of a large collection
// take a hundred times as long as the first, because each returns a page to the system.
const tidyTime = 200 * time.Microsecond

// tidy does one step of lazy freeing, rehashing and sweeping the tracked keys. It reports whether work remains.
func (n *Node) tidy() (more bool) {
	for began := time.Now(); ; {
		more = n.Store.Tidy(maxmemory.TidySlice)
		if n.Config().ActiveRehashing {
			more = n.Store.Rehash(maxmemory.TidySlice) || more
		}
		more = n.tracker.table.Sweep(maxmemory.TidySlice) || more
		if !more || time.Since(began) >= tidyTime {
			return more
		}
	}
}

// backlog describes the work that a turn has left. Resizing is not part of it, because commands advance that themselves.
type backlog struct {
	expiring bool  // expired keys remain
	freeing  bool  // an eviction is unfinished, or deleted values remain
	memory   int64 // bytes of all data
}

// boost raises the share of upkeep while commands make work faster than it is done.
type boost struct {
	percent  int
	reviewed time.Time // zero before the first turn of a run
	memory   int64     // bytes of data at that time
}

// The boost changes by boostStep percent after each boostPeriod of unfinished work.
const (
	boostPeriod = 500 * time.Millisecond
	boostStep   = 25
)

// review raises the boost if expired keys still wait after a period of upkeep, or if the data has grown in spite of
// freeing. Otherwise it lowers the boost.
func (b *boost) review(now time.Time, left backlog) {
	switch {
	case b.reviewed.IsZero():
	case now.Sub(b.reviewed) < boostPeriod:
		return
	case left.expiring, left.freeing && left.memory > b.memory:
		b.percent = min(b.percent+boostStep, 2*boostStep)
	default:
		b.percent = max(b.percent-boostStep, 0)
	}
	b.reviewed, b.memory = now, left.memory
}
