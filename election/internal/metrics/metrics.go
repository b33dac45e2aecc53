// Package metrics provides the sentinel's Prometheus metrics and its health check.
package metrics

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/netio/admin"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return admin.Desc("holdfast_sentinel_"+name, help, labels...)
}

var (
	leaderDesc     = desc("leader", "1 if this sentinel is the raft leader.")
	termDesc       = desc("raft_term", "Current raft term. It increases with each election.")
	leaderlessDesc = desc("leaderless_seconds", "Seconds since this sentinel last knew a leader; 0 while there is one.")
	membersDesc    = desc("members", "Number of voting raft members.")
	answeringDesc  = desc("members_answering", "Voting members with recent raft contact, including this sentinel.")
	setAsideDesc   = desc("damaged_file_timestamp_seconds", "Unix time at which a damaged file of this sentinel or of holdfast serve was found; 0 or absent once its copy is deleted.", "file")
	tiltDesc       = desc("tilt", "1 while failure detection is suspended after a clock jump or a long pause (TILT mode).")

	phaseDesc       = desc("group_phase", "1 for the phase that the group is in.", "group", "phase")
	servingDesc     = desc("group_serving", "1 while the group has a serving master.", "group")
	waitingDesc     = desc("group_waiting", "1 while the group is waiting on a condition; holdfast status shows which.", "group")
	epochDesc       = desc("group_epoch", "Latest epoch of the group.", "group")
	holdersDesc     = desc("group_holders", "Replicas whose acknowledgements count toward write-acks.", "group")
	acksDesc        = desc("group_write_acks", "Replica acknowledgements currently required for each write.", "group")
	acksWantedDesc  = desc("group_write_acks_wanted", "Configured value of write-acks.", "group")
	zoneDesc        = desc("group_zone_degraded", "1 while the nodes are in several zones, and a write needs no copy outside the master's zone.", "group")
	nodeUpDesc      = desc("node_up", "1 if the node is the master or replicates from it, according to the committed state.", "group", "node")
	nodeAnswersDesc = desc("node_answers", "1 while the node responds to this sentinel.", "group", "node")
	nodeMasterDesc  = desc("node_master", "1 for the node that is the master.", "group", "node")
	proxyUpDesc     = desc("proxy_up", "1 for a proxy that the sentinels hear, 0 for one that is gone.", "group", "proxy")

	failoversDesc    = desc("failovers_total", "Completed failovers, by cause.", "group", "cause")
	lastFailoverDesc = desc("last_failover_timestamp_seconds", "Unix time at which the last failover with this cause ended, or 0.", "group", "cause")
	durationDesc     = desc("last_failover_duration_seconds", "How long the group had no master in the last failover, including the time to detect the failure.", "group")
	lossesDesc       = desc("possible_losses_total", "Failovers that may have lost acknowledged writes.", "group")
	lastLossDesc     = desc("last_possible_loss_timestamp_seconds", "Unix time of the last failover that may have lost acknowledged writes, or 0.", "group")
)

// OfDamage returns the metrics of a sentinel that waits for the repair of a file.
func OfDamage(file string, found time.Time) prometheus.Collector {
	return admin.Collect(func(m admin.Metrics) { m.Gauge(setAsideDesc, float64(found.Unix()), file) })
}

// Source provides the content of /metrics and /healthz.
type Source struct {
	Local   api.Local
	Raft    *consensus.Node
	Machine *fsm.Machine
	History *history.Log
	Damaged func() []conf.DamagedFile
}

// Health returns an error if this sentinel cannot take part in a failover, or a group is waiting for a
// master.
func (s *Source) Health() (problem error) {
	if trouble := s.Local.WhyLeaderless(); trouble != "" {
		return errors.New(trouble)
	}
	if err := s.Raft.Disk().Err; err != nil {
		return errors.New("cannot write raft.db: " + err.Error())
	}
	for name, g := range s.Local.Snapshot(s.Machine.State().Names()...).Groups {
		if g.WaitsFor != "" {
			problem = errors.Join(problem, errors.New(name+": "+g.WaitsFor))
		}
	}
	return problem
}

// Write writes the current value of every metric.
func (s *Source) Write(m admin.Metrics) {
	state := s.Machine.State()
	snap := s.Local.Snapshot(state.Names()...)
	if snap.Stopped {
		return
	}
	m.Flag(leaderDesc, snap.Leads)
	m.Gauge(termDesc, float64(snap.Term))
	m.Gauge(leaderlessDesc, float64(max(0, snap.LeaderlessSeconds)))
	m.Gauge(membersDesc, float64(len(s.Raft.Members())))
	m.Gauge(answeringDesc, float64(snap.HeardVoters()))
	m.Flag(tiltDesc, snap.Tilt)
	damaged := map[string]time.Time{"raft.db": {}}
	for _, f := range s.Damaged() {
		damaged[f.Name] = f.At
	}
	for name, at := range damaged {
		m.Gauge(setAsideDesc, seconds(at), name)
	}
	for name, g := range state.Groups {
		writeGroup(m, g)
		s.writeHistory(m, name)
		up := map[string]bool{} // proxies behind NAT may share an address
		for _, p := range snap.Groups[name].Proxies {
			up[p.Addr] = up[p.Addr] || !p.Gone()
		}
		for addr, is := range up {
			m.Flag(proxyUpDesc, is, name, addr)
		}
		for addr, n := range snap.Groups[name].Nodes {
			m.Flag(nodeAnswersDesc, !n.Down, name, addr)
		}
	}
}

func writeGroup(m admin.Metrics, g *group.Group) {
	for _, phase := range []group.Phase{group.Born, group.Sealing, group.Promoting, group.Stable, group.Switching} {
		m.Flag(phaseDesc, g.Phase == phase, g.Name, string(phase))
	}
	m.Flag(servingDesc, g.Serving(), g.Name)
	m.Flag(waitingDesc, g.Reason != "", g.Name)
	m.Gauge(epochDesc, float64(g.Epoch), g.Name)
	m.Gauge(holdersDesc, float64(len(g.Holders.Members)), g.Name)
	m.Gauge(acksDesc, float64(g.Holders.N), g.Name)
	m.Gauge(acksWantedDesc, float64(g.Settings.WriteAcks), g.Name)
	m.Flag(zoneDesc, g.ZoneDegraded, g.Name)
	for addr, n := range g.Nodes {
		m.Flag(nodeUpDesc, n.Up, g.Name, addr)
		m.Flag(nodeMasterDesc, addr == g.Opened.Addr, g.Name, addr)
	}
}

// writeHistory writes the failover metrics. Counters are exported from 0, so that the first event shows as
// an increase.
func (s *Source) writeHistory(m admin.Metrics, name string) {
	sum := s.History.Summary(name)
	for _, cause := range history.Causes {
		n := sum.Causes[cause]
		m.Counter(failoversDesc, float64(n.N), name, string(cause))
		m.Gauge(lastFailoverDesc, seconds(n.Last), name, string(cause))
	}
	var took time.Duration
	if past := s.History.Failovers(name); len(past) > 0 {
		took = past[0].Took()
	}
	m.Gauge(durationDesc, took.Seconds(), name)
	m.Counter(lossesDesc, float64(sum.Losses.N), name)
	m.Gauge(lastLossDesc, seconds(sum.Losses.Last), name)
}

// seconds returns a Unix time, 0 for never.
func seconds(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}
