package election

import (
	"context"
	"slices"
	"time"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/api"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// local implements api.Local, the operations for client commands that any sentinel performs itself,
// whether or not it is the raft leader.
type local struct{ s *Sentinel }

// WhyLeaderless implements api.Local.
func (lc local) WhyLeaderless() string { return lc.s.whyLeaderless() }

// SimulateFailure implements api.Local.
func (lc local) SimulateFailure(flags uint32) { lc.s.failure.Store(flags) }

// Shutdown implements api.Local.
func (lc local) Shutdown() { lc.s.shutdown() }

// DialPeer implements api.Local.
func (lc local) DialPeer(ctx context.Context, addr string) (*client.Conn, error) {
	return lc.s.dialPeer(ctx, "", addr, lc.s.peerOptions())
}

// TellLeader implements api.Local.
func (lc local) TellLeader(args []string) {
	l := lc.s.loop
	l.enqueue(func() {
		if p := l.peers[l.raft.Leader()]; p != nil && len(p.calls) < peerQueue/2 {
			p.call(append([]string{"HOLDFAST", "LEAD"}, args...), func(resp.Value, error) {})
		}
	})
}

// Verdict implements api.Local.
func (lc local) Verdict(name string) (v health.Verdict) {
	lc.s.loop.do(func(l *loop) {
		if g := l.machine.State().Groups[name]; g != nil {
			v = l.verdict(g, time.Now())
			if m := l.groups[name]; m != nil && m.nodes[g.Master.Addr] != nil {
				m.nodes[g.Master.Addr].probe.ProbeNow()
			}
		}
	})
	return v
}

// Snapshot implements api.Local.
func (lc local) Snapshot(groups ...string) (snap *api.Snapshot) {
	if !lc.s.loop.look(func(l *loop) { snap = l.snapshot(groups, time.Now()) }) {
		return &api.Snapshot{At: time.Now(), Stopped: true}
	}
	reportSpace(&snap.Conditions, lc.s.settings.Config().Dir)
	reportDamage(&snap.Conditions, lc.s.damagedFiles())
	if warning, _ := lc.s.settings.Config().Comments(); warning != "" {
		snap.Conditions.Noticef(protocol.KindPasswordComment, "%s", warning)
	}
	if replaced, ok := lc.s.replaced.Load().(userconf.Replaced); ok {
		snap.Conditions = append(snap.Conditions, replaced.Notices(lc.s.users, lc.s.settings.Config().Passwords)...)
	}
	lc.s.tls.inventory.List().Report(snap.Conditions.Noticef)
	if t := &lc.s.settings.Config().TLS; t.GroupCA != "" && t.GroupOptional {
		snap.Conditions.Noticef(protocol.KindTLSOptional, "links between components may still be plain: give every machine tls-group-ca, and remove tls-group-optional if you have set it")
	}
	return snap
}

// snapshot returns a copy of this sentinel's status and of the status of the named groups, which
// command handlers can read outside the main loop.
func (l *loop) snapshot(groups []string, now time.Time) *api.Snapshot {
	snap := &api.Snapshot{
		At: now, Leads: l.leads(), Leader: l.raft.Leader(), Term: l.raft.Term(), LeaderlessSeconds: l.waitTimes.leaderlessFor(now),
		Behind: l.s.raft.Behind(), Tilt: l.tilt, TiltSince: l.tiltSince, SimulatedFailures: l.s.failure.Load(),
		Members: l.memberStatus(now), Peers: map[string]api.Peer{}, Groups: map[string]api.Group{},
	}
	unreached := l.s.raft.Unreached()
	for id, p := range l.peers {
		snap.Peers[id] = api.Peer{
			NoRaft: slices.Contains(unreached, id), Down: p.down, Slow: p.trips.Usual() > l.s.raft.LongestRoundTrip(),
			Refuses: p.refuses, Pending: p.waiting, Silence: p.health.Silence(now),
		}
	}
	l.s.raft.ReportStrangers(&snap.Conditions)
	l.s.raft.ReportLaggards(&snap.Conditions)
	l.deafness.report(&snap.Conditions, now)
	reportStall(&snap.Conditions, l.s.raft.Stalled())
	l.diskCheck.report(&snap.Conditions, now)
	reportDisk(&snap.Conditions, l.s.raft.Disk())
	state := l.machine.State()
	for _, name := range groups {
		if g, m := state.Groups[name], l.groups[name]; g != nil && m != nil {
			proxies := l.proxiesOf(g, now)
			stopped, heard := l.stoppedAndHeard(state, g)
			snap.Groups[name] = api.Group{Proxies: proxies, Nodes: m.nodeStatus(), WaitsFor: l.waitTimes.waitsFor(g, now), Refused: m.refusedNewcomers(g, now), Stopped: stopped, Heard: heard}
			snap.Conditions = append(snap.Conditions, m.conditions(g, now).InGroup(name)...)
			snap.Conditions = append(snap.Conditions, l.proxyConditions(name, proxies)...)
			snap.Conditions = append(snap.Conditions, failover.SizeAdvice(g, len(state.Sentinels)).InGroup(name)...)
			m.floating.describe(l, snap, state, g)
		}
	}
	return snap
}

// nodeStatus copies the state of the nodes. The INFO maps can be shared because they are never modified.
func (m *monitored) nodeStatus() map[string]api.Node {
	all := make(map[string]api.Node, len(m.nodes))
	for addr, w := range m.nodes {
		all[addr] = api.Node{
			Health: w.health, Connected: w.connected, Down: w.down, DownSince: w.since, RepliedAt: w.pongAt,
			Info: w.info, InfoText: w.infoText, InfoAt: w.infoAt,
		}
	}
	return all
}

// conditions returns the group's problems for `holdfast status`.
func (m *monitored) conditions(g *group.Group, now time.Time) (cs protocol.Conditions) {
	if m.answers != nil {
		cs = append(cs, m.answers.Conditions(g)...)
	}
	m.strangers.Report(&cs, now)
	return cs
}
