package election

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/netio/admin"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
)

func desc(name, help string, labels ...string) *prometheus.Desc {
	return admin.Desc("holdfast_sentinel_"+name, help, labels...)
}

var (
	leaderDesc     = desc("leader", "1 if this sentinel leads the others.")
	termDesc       = desc("raft_term", "Term of raft. It grows with each election.")
	leaderlessDesc = desc("leaderless_seconds", "How long no sentinel has led, as far as this one knows; 0 while one leads.")
	membersDesc    = desc("members", "Sentinels that agree through raft.")
	answeringDesc  = desc("members_answering", "Members that raft hears, this sentinel included.")
	tiltDesc       = desc("tilt", "1 while this sentinel judges nobody, because its clock has jumped.")

	phaseDesc       = desc("group_phase", "1 for the phase that the group is in.", "group", "phase")
	servingDesc     = desc("group_serving", "1 while the group has a master that serves.", "group")
	waitingDesc     = desc("group_waiting", "1 while the group waits for something; holdfast status says for what.", "group")
	epochDesc       = desc("group_epoch", "Newest epoch of the group.", "group")
	holdersDesc     = desc("group_holders", "Replicas whose confirmations count.", "group")
	acksDesc        = desc("group_write_acks", "Replicas that must confirm a write now.", "group")
	acksWantedDesc  = desc("group_write_acks_wanted", "The setting write-acks.", "group")
	nodeUpDesc      = desc("node_up", "1 if the node is the master or streams from it, as the sentinels agree.", "group", "node")
	nodeAnswersDesc = desc("node_answers", "1 while the node answers this sentinel.", "group", "node")
	nodeMasterDesc  = desc("node_master", "1 for the node that is the master.", "group", "node")

	failoversDesc    = desc("failovers_total", "Failovers that ended with a new master, by what began them.", "group", "cause")
	lastFailoverDesc = desc("last_failover_timestamp_seconds", "When the last failover of each cause ended; 0: never.", "group", "cause")
	durationDesc     = desc("last_failover_duration_seconds", "How long the group had no master in the last failover.", "group")
	lossesDesc       = desc("possible_losses_total", "Failovers after which answered writes may be lost.", "group")
	lastLossDesc     = desc("last_possible_loss_timestamp_seconds", "When the last of these ended; 0: never.", "group")
)

// startAdmin serves /metrics and /healthz.
func (s *Sentinel) startAdmin() (*admin.Server, error) {
	return admin.Start(admin.Options{Addr: s.cfg.Admin, Part: "sentinel", Metrics: admin.Collect(s.writeMetrics), Health: s.health, Log: s.log})
}

// health returns why a master that fails is not replaced, or what a group waits for.
func (s *Sentinel) health() (problem error) {
	if trouble := s.whyLeaderless(); trouble != "" {
		return errors.New(trouble)
	}
	if err := s.raft.Disk().Err; err != nil {
		return errors.New("cannot write raft.db: " + err.Error())
	}
	s.loop.look(func(l *loop) {
		for name, g := range l.machine.state.Load().Groups {
			if why := l.waitTimes.waitsFor(g, time.Now()); why != "" {
				problem = errors.Join(problem, errors.New(name+": "+why))
			}
		}
	})
	return problem
}

// sight is what this sentinel alone sees.
type sight struct {
	leads, tilt bool
	term        uint64
	leaderless  int                        // seconds
	answering   int                        // sentinels that raft hears
	down        map[string]map[string]bool // whether a node is down, by group and address
}

// sight copies what the loop owns. The loop must not wait for the reader of the metrics.
func (l *loop) sight() sight {
	v := sight{
		leads: l.leads(), tilt: l.tilt, term: l.raft.Term(), leaderless: max(0, l.waitTimes.leaderlessFor(time.Now())), answering: len(l.heard(time.Now())),
		down: map[string]map[string]bool{},
	}
	for name, m := range l.groups {
		v.down[name] = map[string]bool{}
		for addr, w := range m.nodes {
			v.down[name][addr] = w.down
		}
	}
	return v
}

func (s *Sentinel) writeMetrics(m admin.Metrics) {
	var v sight
	if !s.loop.look(func(l *loop) { v = l.sight() }) {
		return // the sentinel ends
	}
	m.Flag(leaderDesc, v.leads)
	m.Gauge(termDesc, float64(v.term))
	m.Gauge(leaderlessDesc, float64(v.leaderless))
	m.Gauge(membersDesc, float64(len(s.raft.Members())))
	m.Gauge(answeringDesc, float64(v.answering))
	m.Flag(tiltDesc, v.tilt)
	for name, g := range s.machine.state.Load().Groups {
		writeGroup(m, g)
		s.writeHistory(m, name)
		for addr, down := range v.down[name] {
			m.Flag(nodeAnswersDesc, !down, name, addr)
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
	for addr, n := range g.Nodes {
		m.Flag(nodeUpDesc, n.Up, g.Name, addr)
		m.Flag(nodeMasterDesc, addr == g.Opened.Addr, g.Name, addr)
	}
}

// writeHistory writes what the history counts. What has not occurred is 0 from the start, so that the first time shows as
// an increase.
func (s *Sentinel) writeHistory(m admin.Metrics, name string) {
	sum := s.history.Summary(name)
	for _, cause := range history.Causes {
		n := sum.Causes[cause]
		m.Counter(failoversDesc, float64(n.N), name, string(cause))
		m.Gauge(lastFailoverDesc, seconds(n.Last), name, string(cause))
	}
	var took time.Duration
	if past := s.history.Failovers(name); len(past) > 0 {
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
