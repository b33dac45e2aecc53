package backend

import (
	"time"

	"holdfast/backend/internal/migrate"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/pace"
	"holdfast/conf"
)

// turnsPerSecond returns the pace of the timer: hz, and with dynamic-hz more if there are many
// clients (server.c, serverCron).
func turnsPerSecond(cfg *conf.NodeConfig, clients int) int {
	const least, most, clientsPerTurn = 1, 500, 200
	hz := min(max(cfg.Hz, least), most)
	for cfg.DynamicHz && clients/hz > clientsPerTurn && hz < most {
		hz = min(2*hz, most)
	}
	return hz
}

// cron does the work that no command triggers: it deletes expired keys that nobody asks for,
// continues evictions that a command had no time for, cleans up after deletions and resizes, and
// sends pings to keep replicas from timing out.
func (n *Node) cron() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var turned, second, ping time.Time
	var rested <-chan struct{}
	for {
		select {
		case <-n.life.ctx.Done():
			return
		case <-n.memory.evictMore:
			n.evictNow()
			continue
		case <-timer.C:
		case <-rested:
		}
		cfg, hz, now := n.cfg(), int(n.hz.Load()), time.Now()
		period, e := time.Second/time.Duration(hz), effortOf(cfg.ActiveExpireEffort, hz)
		if pace.Passed(turned, period) {
			turned = now
			due := now.Add(period/2).Sub(ping) >= cfg.ReplPingPeriod // this turn may come a little early
			if due {
				ping = now
			}
			n.runTurn(due, period/4, e)
			n.compactor.turn(period)
		} else {
			n.expireFast(e)
		}
		if pace.Passed(second, time.Second) {
			second = now
			n.everySecond()
		}
		var wait time.Duration
		wait, rested = n.untilNext(period, e)
		timer.Reset(wait)
	}
}

// restPeriod is the time between two turns while the node rests.
const restPeriod = time.Second

// untilNext returns how long the timer sleeps: until the next turn, or only until the next fast
// expire cycle. If the node rests, the timer wakes when rested is closed, too.
func (n *Node) untilNext(period time.Duration, e effort) (wait time.Duration, rested <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if rested = n.rest.turn(n.hasWork()); rested != nil {
		return pace.Until(max(period, restPeriod)), rested
	}
	wait = pace.Until(period)
	if n.mayExpire() && n.expiry.eager(e) {
		wait = min(wait, 2*e.fast)
	}
	return wait, nil
}

// hasWork reports whether the next turn of the timer may find something to do though no command runs
// until then. The engine lock is held.
func (n *Node) hasWork() bool {
	for i := range n.store.Databases() {
		if n.store.DB(i).Expires() > 0 {
			return true
		}
	}
	return n.rest.untidy || n.compactor.Busy() || n.pause.until != 0 || len(n.expiry.ownKeys) > 0
}

func (n *Node) everySecond() {
	n.ages.Note(n.stream.Published(), time.Now())
	n.countClients()
	n.compactor.decay()
	n.refreshMemory()
	n.targets.Sweep(time.Now().Add(-migrate.Idle))
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.shutdown.stopped {
		return
	}
	n.limitTables()
	n.forgetStreamIfDue()
	n.announceSetupIfDue()
	n.saveIfDue()
	n.rewriteIfDue()
	n.rates.take(n.statFigures())
	n.takeFigures()
}

// tidySlice is how many elements are freed, or buckets moved, while the engine lock is held.
const tidySlice = 1000

// runTurn is one turn of the timer: an expire cycle, and cleaning up for at most budget. It holds
// the engine lock in slices, so that commands run in between.
func (n *Node) runTurn(ping bool, budget time.Duration, e effort) {
	cycle, expiring, tidying, first := e.cycle(), true, true, true
	for began := time.Now(); expiring || tidying; {
		n.mu.Lock()
		if n.shutdown.stopped || n.debug.cronPaused {
			n.mu.Unlock()
			return
		}
		n.tick()
		n.pauseForDisk()
		n.hz.Store(int32(turnsPerSecond(n.cfg(), len(n.clients.all))))
		took := time.Since(began)
		if tidying {
			n.rest.untidy = n.tidy()
			tidying = n.rest.untidy && took < budget
		}
		expiring = expiring && n.expireSlowly(cycle, took, e)
		n.expireOwn()
		n.countToldReads()
		if n.memory.limited() {
			n.makeRoom() // a replica is filled by its master's commands, which do not evict
		}
		if ping && n.unit.Leads && n.feeds.Any() {
			n.stream.Ping()
			n.unit.MarkDirty()
			ping = false
		}
		n.serveReady()
		n.limitTracking(n.cfg().TrackingTableMaxKeys)
		n.broadcast()
		n.timing.turns.AddCron(n.uptime()-n.timing.clock, first)
		first = false
		wake := n.unit.Publish()
		n.mu.Unlock()
		if wake {
			n.stream.Wake()
		}
	}
}

// tidy frees and rehashes a slice. It returns false when nothing is left to do.
func (n *Node) tidy() (more bool) {
	more = n.store.Tidy(tidySlice)
	if n.cfg().ActiveRehashing {
		more = n.store.Rehash(tidySlice) || more
	}
	return more
}

// background runs f on a goroutine. Close waits for it.
func (l *lifecycle) background(f func()) {
	l.tasks.Add(1)
	go func() {
		defer l.tasks.Done()
		f()
	}()
}

// replicaLimits returns how far a replica may fall behind.
func replicaLimits(cfg *conf.NodeConfig) repl.Limits {
	l := cfg.OutputLimits.Replica
	return repl.Limits{Hard: uint64(l.Hard), Soft: uint64(l.Soft), SoftFor: l.SoftFor}
}
