package backend

import (
	"sync/atomic"
	"time"

	"holdfast/backend/internal/clients/migrate"
	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/pace"
	"holdfast/conf"
)

// cronFrequency returns the cron frequency: hz, raised by dynamic-hz if there are many clients (server.c,
// serverCron).
func cronFrequency(cfg *conf.NodeConfig, clients int) int {
	const least, most, clientsPerTurn = 1, 500, 200
	hz := min(max(cfg.Hz, least), most)
	for cfg.DynamicHz && clients/hz > clientsPerTurn && hz < most {
		hz = min(2*hz, most)
	}
	return hz
}

// cron does the periodic work: it starts the background jobs that have something to do, and sends pings to keep replicas
// from timing out.
func (n *Node) cron() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var turned, second time.Time
	ping := time.Now() // the first is due after a whole period, like the others
	var rested <-chan struct{}
	for {
		select {
		case <-n.Tasks.Context().Done():
			return
		case <-timer.C:
		case <-rested:
		}
		now, period := time.Now(), time.Second/time.Duration(n.hz.Load())
		if pace.Passed(turned, period) {
			turned = now
			due := now.Add(period/2).Sub(ping) >= n.Config().ReplPingPeriod // half a period is added because the timer may fire slightly before the ping is due
			if due {
				ping = now
			}
			n.cronTick(due)
			n.Scheduler.Adjust(now)
		}
		if pace.Passed(second, time.Second) {
			second = now
			n.everySecond()
		}
		var wait time.Duration
		wait, rested = n.untilNext(period)
		timer.Reset(wait)
	}
}

// idlePeriod is the cron interval of an idle node.
const idlePeriod = time.Second

// untilNext returns how long cron sleeps. If the node is idle, it also returns a channel that the next command closes.
func (n *Node) untilNext(period time.Duration) (wait time.Duration, rested <-chan struct{}) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if rested = n.rest.turn(n.hasWork()); rested != nil {
		return pace.Until(max(period, idlePeriod)), rested
	}
	return pace.Until(period), nil
}

// hasWork reports whether the next cron tick may have work even if no command runs before it. The engine
// lock is held.
func (n *Node) hasWork() bool {
	working := n.upkeep.Busy() || n.memory.Compactor.Busy()
	return working || n.expiresSoon() || n.PausedUntil != 0 || n.accesses.own.Pending()
}

func (n *Node) everySecond() {
	n.ages.Note(n.Stream.Published(), time.Now())
	n.clients.sweep(n.ports.server)
	n.memory.Tick()
	n.Settings.LogNew(n.Settings.NotInForce(), n.Log.Warn)
	n.targets.Sweep(time.Now().Add(-migrate.Idle))
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.Stopped {
		return
	}
	n.memory.LimitTables()
	n.Store.AgeClocks()
	n.Store.RepackStreams(!n.mayReplayRedis())
	n.forgetStreamIfDue()
	n.watchProof.Trim()
	n.links.sweep(&n.State)
	n.reviewCutoff()
	n.refreshFeatures()
	n.setup.AnnounceIfDue()
	n.setup.CheckUsers()
	n.feeder.ShareProgress()
	n.hub.cursors.renew()
	n.readLease.forgetOldUses()
	n.leaseConsent.review()
	n.observer.ready.noteHolder(n.Stream)
	if write := captureSetup(n, false); write != nil {
		n.Tasks.Go(write)
	}
	n.watcher.Tick()
	n.saves.SaveIfDue()
	n.aof.RewriteIfDue()
	n.copy.Tick()
	n.comparisons.Tick()
	n.recentReads.Sample(n.commands.reads(), time.Now())
	n.rates.take(n.generalStats())
	n.refusals.sample(n)
	n.collectStats()
}

// cronTick runs the periodic work once.
func (n *Node) cronTick(ping bool) {
	n.Mu.Lock()
	if n.Stopped || n.CronPaused {
		n.Mu.Unlock()
		return
	}
	n.tick()
	n.clock.announceStep()
	n.pauseForDisk()
	n.alone.Update()
	n.hz.Store(int32(cronFrequency(n.Config(), n.clients.all.Len())))
	if n.expiry.grace.endIfDue(&n.Role) {
		n.refreshFlags()
	}
	if n.expiry.behind {
		n.expiry.lateTicks++
	}
	if !n.upkeep.Busy() && n.upkeep.step() {
		n.upkeep.Wake()
	}
	n.memory.Compactor.Tick()
	n.accesses.flushIfDue(n.memory.Used())
	if n.memory.Limited() {
		n.memory.MakeRoom() // needed on a replica, where the master's commands use memory without triggering eviction
	}
	if ping && n.Unit.Leads && n.Feeds.Any() {
		n.clock.heartbeat()
	}
	n.serveReady()
	n.tracker.limit(n.Config().TrackingTableMaxKeys)
	n.tracker.broadcast()
	n.hub.cursors.renewForEvents()
	renewWatchMarks(n)
	n.timing.turns.AddCron(n.Uptime()-n.timing.clock, true)
	n.PublishAndUnlock()
}

// replicaLimits returns how many bytes a replica may fall behind, from client-output-buffer-limit.
func replicaLimits(cfg *conf.NodeConfig) repl.Limits {
	l := cfg.OutputLimits.Replica
	return repl.Limits{Hard: uint64(l.Hard), Soft: uint64(l.Soft), SoftFor: l.SoftFor}
}

// rest detects an idle node: one that has no background work and has run only monitoring commands
// since the last cron tick. The goroutines that run cron and watch for long requests then wake only
// once a second, because wakeups dominate the CPU use of an idle node. The next command wakes them.
type rest struct {
	disturbed bool                          // a command has run since the last cron tick
	resting   bool                          // the node is idle; mirrors r.over != nil to avoid an atomic load under the engine lock
	over      atomic.Pointer[chan struct{}] // closed when the node becomes active
}

// observers lists the monitoring commands, which do not count as activity when the node decides
// whether it is idle. They change no data and are always fast.
var observers = map[string]bool{"info": true, "ping": true, "role": true, "holdfast|lease": true}

// Over returns a channel that is closed when the idle node becomes active again. It returns nil if the
// node is not idle.
func (r *rest) Over() <-chan struct{} {
	if over := r.over.Load(); over != nil {
		return *over
	}
	return nil
}

// disturb records that a command has run, and marks the node as active. The engine lock is held.
func (r *rest) disturb() {
	r.disturbed = true
	if r.resting {
		r.resting = false
		close(*r.over.Swap(nil))
	}
}

// turn decides after a cron tick whether the node is idle. If so, it returns a channel that is closed
// when the node becomes active; otherwise it returns nil. The engine lock is held.
func (r *rest) turn(workLeft bool) (over <-chan struct{}) {
	switch {
	case r.disturbed || workLeft:
		r.disturb()
		r.disturbed = false
	case !r.resting:
		over := make(chan struct{})
		r.resting = true
		r.over.Store(&over)
	}
	return r.Over()
}
