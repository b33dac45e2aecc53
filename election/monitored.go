package election

import (
	"context"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"time"

	"holdfast/backend/netio/process"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/probe"
	"holdfast/election/internal/roster"
)

// monitored holds this sentinel's observations of one group (a master and its replicas). Only the main
// loop's goroutine accesses it.
type monitored struct {
	name      string
	nodes     map[string]*node
	answers   *failover.Answers // the nodes' replies, on which the raft leader bases failover decisions; nil on a follower
	shortcuts shortcuts
	floating  floatingAddress
	newcomers map[string]*newcomer // nodes that asked this leader to join, by address
	strangers protocol.Strangers   // nodes of other groups found at this group's addresses
	proxies   roster.Roster
	chronicle chronicle
	enrolling bool // a change of proxies is being committed
}

// node holds this sentinel's probe of one data node, and what the probe has observed.
type node struct {
	addr         string
	probe        *probe.Probe
	tuning       probe.Tuning // the probe's current settings
	cancel       context.CancelFunc
	probeRequest protocol.Request // what the probe sends instead of PING; zero means PING
	health       health.Node
	trips        health.RoundTrips
	down         bool      // subjectively down (SDOWN)
	since        time.Time // when the down field last changed
	stoppedAt    time.Time // when its latest process said that it stops on purpose, or zero

	connected    bool
	lost         bool // a connection was lost, or could not be made
	hello        *protocol.HelloReply
	authRejected string // the error with which the node rejected this sentinel's credentials
	control      string
	ip           string         // where the node's host name led at the last connection
	location     group.Location // the recorded location that this sentinel last followed

	sentinelList, nodeList, resyncLimit announcement
	tokenList                           tokenAnnouncement

	info     map[string]string // the fields of infoText; replaced, never modified
	infoText string            // the last INFO reply
	infoAt   time.Time
	pongAt   time.Time // when the node last replied to any request
}

// observe starts and stops node probes and sentinel connections to match the committed state. It polls
// a node's INFO more often while the node is down or lacks its master, or its group is not stable.
func (l *loop) observe(state *group.State) {
	if now := (observed{state, l.cfg, l.s.server.Timings()}); l.observed != now {
		l.releaseRemoved(l.observed.state, state)
		l.s.server.CloseRevoked()
		l.observed = now
		l.startProbes(state)
		l.connectPeers(state)
	}
	for name, g := range state.Groups {
		for _, w := range l.groups[name].nodes {
			isNewMaster := w.addr == g.Master.Addr && time.Since(g.Since).Abs() < 3*time.Second // the history needs its users
			rejoins := w.info["master_link_status"] == "down"                                   // it may be about to discard writes
			w.probe.ReadInfoOften(g.Phase != group.Stable || w.down || isNewMaster || rejoins)
		}
	}
}

// observed holds the state and the configuration for which the probes were started. Both are
// immutable, so the loop detects a change by comparing pointers instead of scanning hundreds of groups
// in every iteration.
type observed struct {
	state   *group.State
	cfg     *conf.SentinelConfig
	timings health.Timings
}

// startProbes starts probes for the nodes in the state, and ends those for nodes that are no longer in it.
func (l *loop) startProbes(state *group.State) {
	for name, m := range l.groups {
		if state.Groups[name] != nil {
			continue
		}
		for _, w := range m.nodes {
			w.cancel()
		}
		m.nodes = nil // makes handleProbeReport ignore reports still in flight
		delete(l.groups, name)
	}
	for name, g := range state.Groups {
		m := l.groups[name]
		if m == nil {
			m = &monitored{name: name, nodes: map[string]*node{}, newcomers: map[string]*newcomer{}}
			l.groups[name] = m
		}
		tuning, addrs := l.tuning(g), strings.Join(g.Addrs(), " ")
		for addr, n := range g.Nodes {
			tuning.Roster = probe.Roster{NodeID: n.ID, Addrs: addrs}
			if m.nodes[addr] == nil {
				m.nodes[addr] = l.watch(m, n, tuning)
			}
			m.nodes[addr].tune(tuning)
			m.nodes[addr].follow(n)
		}
		for addr, w := range m.nodes {
			if _, known := g.Nodes[addr]; !known {
				w.cancel()
				delete(m.nodes, addr)
				delete(m.newcomers, addr) // a refusal of a member says nothing about a later request
			}
		}
	}
}

// reached returns the addresses of the nodes that are connected and not down, sorted.
func (m *monitored) reached() (addrs []string) {
	for addr, w := range m.nodes {
		if w.connected && !w.down {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return addrs
}

// roundTrip returns how long a request to the farthest node that is up usually takes.
func (m *monitored) roundTrip() (d time.Duration) {
	for _, w := range m.nodes {
		if !w.down {
			d = max(d, w.trips.Usual())
		}
	}
	return d
}

func (l *loop) monitorOf(name string) conf.Monitor {
	for _, m := range l.cfg.Monitors {
		if m.Name == name {
			return m
		}
	}
	return conf.Monitor{Name: name}
}

// watch starts the probe of a node.
func (l *loop) watch(m *monitored, n group.Node, tuning probe.Tuning) *node {
	w := &node{addr: n.Addr, tuning: tuning}
	w.health.Start(time.Now())
	w.probe = probe.New(probe.Options{
		Addr: n.Addr, Control: n.Control, Tuning: tuning,
		Client: l.s.nodeOptions(),
		Sink:   func(r probe.Report) { l.enqueue(func() { l.handleProbeReport(m, w, r) }) },
	})
	ctx, cancel := context.WithCancel(l.ctx)
	w.cancel = cancel
	l.wg.Add(1)
	go func() { defer l.wg.Done(); w.probe.Run(ctx) }()
	return w
}

// tuning returns a group's probe settings. Committed settings take precedence over the configuration file.
func (l *loop) tuning(g *group.Group) probe.Tuning {
	login, fallback := nodeLogins(g, l.monitorOf(g.Name), l.s.settings.Config())
	downAfter := g.Settings.DownAfter
	timings := l.s.server.Timings()
	interval := max(minPing, min(timings.PingPeriod, downAfter/4))
	return probe.Tuning{
		User: login.User, Password: login.Password, Fallback: fallback,
		Group: settledID(g), Interval: interval, Phase: l.phase(g.Name, interval),
		Timeout: min(maxWait, max(minWait, downAfter/2)), InfoPeriod: timings.InfoPeriod, DownAfter: downAfter,
	}
}

// manyGroups is the number of monitored groups at which the sentinel starts to spread their probes
// over the probe interval instead of sending them all at once.
const manyGroups = 20

// phase returns the offset that staggers a group's probes within the interval. With few groups all probes
// are sent together, to minimize wakeups on an idle machine.
func (l *loop) phase(group string, interval time.Duration) time.Duration {
	if len(l.machine.State().Groups) < manyGroups {
		return 0
	}
	return interval / manyGroups * time.Duration(crc32.ChecksumIEEE([]byte(group))%manyGroups)
}

func valueOr(set *string, otherwise string) string {
	if set != nil {
		return *set
	}
	return otherwise
}

func (w *node) tune(t probe.Tuning) {
	if t != w.tuning {
		w.tuning = t
		w.probe.Tune(t)
	}
}

// Limits of the probe interval and timeout. Probes must detect a failure within down-after at negligible
// cost.
const (
	minPing = 20 * time.Millisecond
	minWait = time.Second // minimum timeout; long enough for a node with a slow disk to save a new epoch (SEAL)
	maxWait = 5 * time.Second
)

// probeNodes makes the leader's probes send HOLDFAST PROBE instead of PING, which tells each node the group's committed
// state. If the master needs a lease, its PROBE grants one.
func (m *monitored) probeNodes(g *group.Group, term uint64) {
	lease, leased := m.answers.Grant(g)
	for addr, w := range m.nodes {
		r := protocol.Request{
			Command: protocol.Probe, Group: g.ID, Term: term, Epoch: g.Epoch, HoldersVersion: g.Holders.Version, Founding: g.Founding,
			Grant: g.Grant(), Site: m.answers.Site(g), NoSync: failover.WaivesSyncs(g),
		}
		switch {
		case leased && addr == lease.Addr:
			r.Lease = &protocol.Lease{Nonce: lease.Nonce, For: lease.For}
		case m.answers.WantsProof(g, addr):
			r.ProveDisk = true
		}
		if g.Spare(addr) {
			r.Spare = g.Nodes[addr].RunID
		}
		w.probeWith(r)
	}
}

// probeWith makes the node's probe send r instead of PING from now on. If r differs from the previous
// request, it is also sent immediately.
func (w *node) probeWith(r protocol.Request) {
	if reflect.DeepEqual(r, w.probeRequest) {
		return
	}
	w.probeRequest = r
	w.probe.SendInPlaceOfPing(&r)
	w.probe.ProbeNow()
}

// pingOnly makes the probe send PING again.
func (w *node) pingOnly() {
	w.probeRequest = protocol.Request{}
	w.probe.SendInPlaceOfPing(nil)
}

// handleProbeReport records a report from a node's probe. Most reports only confirm that the node is
// alive, and do not trigger a loop iteration.
func (l *loop) handleProbeReport(m *monitored, w *node, r probe.Report) {
	if m.nodes[w.addr] != w {
		return
	}
	a := m.answers
	g := l.machine.State().Groups[m.name]
	news := w.down || g == nil || g.Phase != group.Stable || w.runIDOf(r) != w.health.RunID() || r.Kind != probe.Replied && r.Kind != probe.Probed
	switch r.Kind {
	case probe.Connected:
		l.noteStranger(m, w.addr, nil)
		w.connected, w.lost, w.hello, w.control, w.ip = true, false, r.Hello, r.Control, r.IP
		if w.authRejected != r.AuthRejected && r.AuthRejected != "" {
			l.log.Warn("A node refuses this sentinel's login: check auth-user and auth-pass, or password", "node", w.addr, "error", r.AuthRejected)
		}
		w.authRejected = r.AuthRejected
		if r.Hello != nil {
			w.replied(r.RunID, r.At)
		}
		if a != nil {
			a.Connected(w.addr, r.Control, r.Hello)
			a.Located(w.addr, r.IP)
			a.AuthRejected(w.addr, r.AuthRejected)
		}
	case probe.Lost:
		l.noteStranger(m, w.addr, r.Err)
		w.connected, w.lost = false, true
		l.checkProcess(w)
		w.health.Lost(lossOf(r), r.At)
		if a != nil {
			a.Lost(w.addr, r.Refused, r.At)
		}
	case probe.Replied:
		w.trips.Add(r.Took)
		w.pongAt = r.At
		if health.ValidReply(r.Text) {
			w.replied(w.runIDOf(r), r.At)
		}
	case probe.Probed:
		w.trips.Add(r.Took)
		w.replied(r.RunID, r.At)
		if r.Probe != nil {
			w.health.Role(r.Probe.Role != protocol.RoleMaster, r.At)
		}
		if a != nil {
			news = a.Probed(w.addr, r.Probe, r.Err, r.At) || news
		}
	case probe.Informed:
		w.informed(r.Text, r.At)
		l.s.history.Outlined(m.name, conf.Node, w.addr, w.addr, w.info["holdfast_settings"])
		if g != nil {
			l.readJournal(g, w)
		}
	case probe.Stopped:
		w.stoppedAt = r.At
	case probe.Answered:
		l.answered(m, r)
	}
	l.due = l.due || news
}

// readJournal adds the journal in a node's INFO to the history, and announces the losses in it.
func (l *loop) readJournal(g *group.Group, w *node) {
	j := protocol.ParseJournal(w.info["holdfast_journal"])
	for i, e := range j.Events {
		if e.Kind == protocol.KindDamagedFile || e.Kind == protocol.KindOwnChanges {
			j.Events[i].Subject = w.addr
		}
	}
	l.s.history.Journaled(g.Name, j, g.Master.Addr == w.addr)
	for _, loss := range j.Losses {
		if reason := l.s.history.Discarded(g, w.addr, loss); reason != "" {
			l.events.Publish(g.Name, "+possible-loss", g.Instance(g.Master.Addr)+" #"+reason)
		}
	}
}

// checkProcess checks whether the process of a disconnected node has exited, and records an exit in
// the node's health. Only a sentinel on the node's machine can tell.
func (l *loop) checkProcess(w *node) {
	if w.connected || w.hello == nil || w.health.ProcessExited() || w.hello.RunID != w.health.RunID() {
		return
	}
	if process.Gone(w.hello.Process) {
		w.health.NoteProcessExit()
		l.log.Warn("A node's process has exited", "node", w.addr, "run-id", w.hello.RunID)
	}
}

func lossOf(r probe.Report) health.Loss {
	switch {
	case r.Refused:
		return health.Refused
	case r.Broken:
		return health.Broken
	}
	return health.Silent
}

func (w *node) replied(runID string, at time.Time) {
	if runID != w.health.RunID() {
		w.stoppedAt = time.Time{}
	}
	w.pongAt = at
	w.health.Replied(runID, at)
}

// runIDOf returns the run ID of the node process that r is about. Reports about a plain Redis server
// carry no run ID, so it is taken from the server's last INFO reply.
func (w *node) runIDOf(r probe.Report) string {
	if r.RunID != "" {
		return r.RunID
	}
	return w.info["run_id"]
}

func (w *node) informed(text string, at time.Time) {
	w.infoText, w.info, w.infoAt = text, resp.ParseInfo(text), at
	if role := w.info["role"]; role != "" {
		w.health.Role(role != "master", at)
	}
}

// answered records the result of a request to a node.
func (l *loop) answered(m *monitored, r probe.Report) {
	if t, ok := r.Token.(announcementToken); ok {
		t.answered(r.Err)
		return
	}
	sent := r.Token.(callToken)
	if m.answers != sent.by {
		return // the request was sent in an earlier raft term, so its result is obsolete
	}
	var sealed protocol.SealReply
	err := r.Err
	if err == nil && sent.call.Command == protocol.Seal {
		sealed, err = protocol.ParseSealReply(r.Value)
	}
	if m.answers.Answered(sent.call, sealed, r.Value.Int, err, r.At) {
		l.log.Info("A node refused a request, or did not answer it", "node", sent.call.Addr, "request", string(sent.call.Command), "epoch", sent.call.Epoch, "error", err.Error())
	}
}
