package report

import (
	"context"
	"slices"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/route"
)

// Conditions collects the problems and notices that `holdfast status` and /healthz report for this
// proxy. It must not block, because any goroutine may call it, including an event loop.
func (r *Report) Conditions() (cs protocol.Conditions) {
	health := r.Monitor.Health()
	if health != nil {
		cs.Problemf("no-master", "%v", health)
	}
	if err := r.Source.Stranded(func() bool { return health == nil }); err != nil { // Monitor.Stranded would block
		cs.Problemf("stranded", "%v", err)
	}
	if r.Source.Contact.IsCutOff(time.Now()) {
		cs.Problemf("cut-off", "%v", contact.ErrCutOff)
	}
	r.Source.ReportGroup(&cs)
	if r.Config.Consistency == "fresh" && r.lacksFreshReplicas() {
		cs.NotInForce("", r.UnusedPolicy())
	} else {
		for t := range r.Source.Current().Active {
			r.reportReplicas(&cs, t)
		}
	}
	r.Source.ReportSentinels(&cs)
	if r.Source.Layout() != nil {
		reportSlots(&cs, r.Monitor.Shards())
	}
	r.Rehearsed.Report(&cs)
	cs.NotInForce("", r.NotInForce())
	if warning, _ := r.Config.Comments(); warning != "" {
		cs.Noticef(protocol.KindPasswordComment, "%s", warning)
	}
	if r.Monitor.Exposed() {
		cs.Noticef("no-password", "%s", monitor.ExposureAdvice)
	}
	r.Certificates.List().Report(cs.Noticef)
	return r.onsets.Stamp(cs, time.Now())
}

// WatchConditions dates the conditions even if nobody asks for them. It returns when ctx is done.
func (r *Report) WatchConditions(ctx context.Context) {
	timer := pace.NewTimer(10 * time.Second)
	defer timer.Stop()
	for ; ; timer.Next() {
		select {
		case <-timer.C:
			r.Conditions()
		case <-ctx.Done():
			return
		}
	}
}

// lacksFreshReplicas reports whether the back end is known to be one whose master answers all fresh reads. That is any
// but a group of Holdfast nodes.
func (r *Report) lacksFreshReplicas() bool {
	if kind := r.backEnd(); kind != "holdfast" {
		return kind != "unknown"
	}
	t := r.Group.Current()
	isRedis := func(n topology.Node) bool { return r.Monitor.LastPoll(n.Addr).IsRedis }
	return isRedis(t.Master) || slices.ContainsFunc(t.Replicas, isRedis)
}

// reportReplicas adds a condition for each replica that is up according to t, but that this proxy avoids
// for reads.
func (r *Report) reportReplicas(cs *protocol.Conditions, t *topology.Topology) {
	if r.Policy == route.MasterOnly {
		return
	}
	var up []freshness.Health
	for _, n := range t.Replicas {
		if health := r.Monitor.LastPoll(n.Addr).Health; n.Up {
			up = append(up, health)
			health.Report(cs, n.Addr)
		}
	}
	if r.Policy == route.ReplicaOnly && len(up) > 0 && slices.Min(up) > freshness.Slow {
		cs.Problemf("no-replica", "reads are blocked because read-policy is replica and no replica is available: repair one, or use prefer-replica")
	}
}

// reportSlots adds a notice for the slots of a cluster that are not served, or would not be after a failure.
func reportSlots(cs *protocol.Conditions, shards monitor.Shards) {
	for _, s := range shards {
		switch {
		case s.Slots == 0:
		case s.Trouble != nil:
			cs.Noticef("shard-down", "%d slots are not served: %v", s.Slots, s.Trouble)
			cs.About(s.Master.Addr)
		case len(s.ReplicaAddrs(true)) == 0:
			cs.Noticef("shard-without-replica", "no replica could replace the master %s: start or add one", s.Master.Addr)
			cs.About(s.Master.Addr)
		}
	}
	if n := shards.Unassigned(); n > 0 {
		cs.Noticef("slots-unassigned", "no shard owns %d of the slots: run redis-cli --cluster fix", n)
	}
}
