package backend

import (
	"time"

	"holdfast/backend/internal/health"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// observer reports the state of the node to the sentinels and to operators. It never waits for the
// engine lock, under which commands execute, so a slow command cannot block it.
type observer struct {
	n      *Node
	vitals health.Vitals
	ready  readyState
	onsets protocol.Onsets // the sentinels ask for INFO often enough to keep it current
}

// conditions collects what `holdfast status` must say about this node. Any goroutine may call it, with
// or without the engine lock: the control port answers INFO while a command holds that lock.
func (o *observer) conditions() (cs protocol.Conditions) {
	n := o.n
	o.reportVitals(&cs)
	n.upstream.Report(&cs)
	o.reportRejoin(&cs)
	n.repair.report(&cs)
	n.watcher.Report(&cs)
	n.keeper.Report(&cs)
	cs = append(cs, n.copy.Status().Conditions...)
	n.clock.report(&cs)
	cs = append(cs, n.setup.Notices()...)
	cs.NotInForce("", n.Settings.NotInForce())
	if warning, _ := n.Config().Comments(); warning != "" {
		cs.Noticef(protocol.KindPasswordComment, "%s", warning)
	}
	if stats := n.infoStats.Load(); stats != nil {
		if cs = append(cs, stats.shortages...); stats.proxyAdvice != "" {
			cs.Noticef("proxy-user", "%s", stats.proxyAdvice)
		}
	}
	n.ports.certificates().List().Report(cs.Noticef)
	return o.onsets.Stamp(cs, time.Now())
}

// watchVitals monitors whether the node is blocked by a slow command or starved of CPU. It returns
// when the node stops.
func (o *observer) watchVitals() {
	n := o.n
	o.vitals.Run(health.VitalsSource{
		State: &n.State,
		Script: func() time.Duration {
			if script, running := n.scripts.Running(); running {
				return time.Since(script.Started)
			}
			return 0
		},
		Idle: n.rest.Over,
		Sampled: func(gap time.Duration) {
			n.watchdog.Sample(gap)
			if link := n.upstream.Link(); link != nil && o.vitals.Read(&n.State).Reading {
				link.TellReading()
			}
		},
	})
}

// readVitals reports whether the node is working, blocked by a slow command or starved of CPU. It does
// not wait for the engine lock.
func (o *observer) readVitals() protocol.Vitals {
	n := o.n
	v, link := o.vitals.Read(&n.State), n.upstream.Status()
	v.Working = v.Working || link.State == repl.LinkConnected && time.Since(link.LastIO) < time.Second
	return v
}

// reportVitals adds a status condition if a node of a group is blocked by a slow command or starved of CPU.
func (o *observer) reportVitals(cs *protocol.Conditions) {
	v, st := o.readVitals(), o.n.SharedRole.Load()
	if !st.Managed {
		return
	}
	if v.Blocked() {
		outlook, expected := o.vitals.Outlook(&o.n.State)
		report := cs.Noticef
		if !expected && (v.Stuck || st.Kind == role.Master) {
			report = cs.Problemf
		}
		report("engine-held", "one command has held the engine for %v, and this node serves no client meanwhile. %s",
			v.Held.Round(100*time.Millisecond), outlook)
	}
	if v.Throttled() {
		cs.Noticef("throttled", "the system does not run this node for %d%% of the time: check its CPU limit, and the load and swapping of its machine", v.Starved)
	}
}

// loadProgress describes how far the node is with loading its files or with a full resync, "" if it does
// neither. It is safe for concurrent use.
func (o *observer) loadProgress() string {
	n := o.n
	switch {
	case n.upstream.resyncing.Load():
		return "receiving a snapshot for a full resync, " + n.loading.Progress()
	case !n.Loading.Load():
		return ""
	case n.Fitness.Fit():
		return "loading its files, " + n.loading.Progress()
	}
	return "loading the snapshot of a full resync from disk, " + n.loading.Progress()
}

// reportRejoin adds status messages to cs: the progress of loading data, the need for a full resync,
// and the reason why the node cannot replicate from its master.
func (o *observer) reportRejoin(cs *protocol.Conditions) {
	n := o.n
	link, fault, progress := n.upstream.Status(), n.Fitness.Fault(), o.loadProgress()
	if progress != "" {
		cs.Noticef("loading", "the node is %s", progress)
	}
	if fault != nil && !fault.Damaged && (!fault.Dropped || progress == "") {
		cs.Problemf("unfit", "the node confirms no writes and cannot become the master until a full resync succeeds: %s", fault.Reason)
	}
	if link.Refusal != "" && (fault == nil || !link.Stalled) { // report why replication fails, unless that would only repeat the "unfit" problem above
		cs.Problemf("cannot-rejoin", "the node cannot follow %s, and tries again with a backoff: %s", link.Master.Addr, link.Refusal)
	}
}
