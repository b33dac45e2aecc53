package election

import (
	"context"
	"hash/crc32"
	"reflect"
	"slices"
	"time"

	"holdfast/backend/netio/process"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/probe"
)

// monitored is one group as this sentinel sees it. It belongs to the loop.
type monitored struct {
	name      string
	nodes     map[string]*node
	answers   *failover.Answers // what this leader has heard; nil while this sentinel does not lead
	shortcuts shortcuts
	newcomers map[string]*newcomer // nodes that asked this leader to join, by address
	strangers protocol.Strangers   // nodes of other groups at the addresses of this one's
}

// node is one node as this sentinel sees it.
type node struct {
	addr         string
	probe        *probe.Probe
	tuning       probe.Tuning // of the probe
	cancel       context.CancelFunc
	probeRequest protocol.Request // what the probe sends in place of PING; zero: PING
	health       health.Node
	down         bool      // SDOWN, at the last judgement
	since        time.Time // since when

	connected    bool
	lost         bool // a connection was lost, or could not be made
	hello        *protocol.HelloReply
	authRejected string // the error by which the node refuses this sentinel's user
	control      string

	sentinelsTold   string    // the list of sentinels that this process was told, and its run id
	sentinelsToldAt time.Time // when that was last tried

	info     map[string]string // of INFO
	infoText string            // of INFO
	infoAt   time.Time
	pongAt   time.Time // when it last replied to anything
}

// observe has the nodes in the state probed, and INFO read often from those in trouble.
func (l *loop) observe(state *group.State) {
	if now := (observed{state, l.cfg}); l.observed != now {
		l.observed = now
		l.startProbes(state)
		l.connectPeers(state)
	}
	for name, g := range state.Groups {
		for _, w := range l.groups[name].nodes {
			w.probe.ReadInfoOften(g.Phase != group.Stable || w.down)
		}
	}
}

// observed has the state and the configuration that the probes were started for. Neither is changed in place, so a turn
// that finds both again need not look at hundreds of groups.
type observed struct {
	state *group.State
	cfg   *conf.SentinelConfig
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
		m.nodes = nil // answers on their way find nobody
		delete(l.groups, name)
	}
	for name, g := range state.Groups {
		m := l.groups[name]
		if m == nil {
			m = &monitored{name: name, nodes: map[string]*node{}, newcomers: map[string]*newcomer{}}
			l.groups[name] = m
		}
		tuning := l.tuning(g)
		for addr, n := range g.Nodes {
			if m.nodes[addr] == nil {
				m.nodes[addr] = l.watch(m, n, tuning)
			}
			m.nodes[addr].tune(tuning)
		}
		for addr, w := range m.nodes {
			if _, known := g.Nodes[addr]; !known {
				w.cancel()
				delete(m.nodes, addr)
			}
		}
	}
}

// reached are the addresses of the nodes that are connected and not down, sorted.
func (m *monitored) reached() (addrs []string) {
	for addr, w := range m.nodes {
		if w.connected && !w.down {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return addrs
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
		Sink:   func(r probe.Report) { l.enqueue(func() { l.takeReportOf(m, w, r) }) },
	})
	ctx, cancel := context.WithCancel(l.ctx)
	w.cancel = cancel
	l.wg.Add(1)
	go func() { defer l.wg.Done(); w.probe.Run(ctx) }()
	return w
}

// tuning says how the nodes of a group are probed: by the committed settings or, where those
// say nothing, by the file.
func (l *loop) tuning(g *group.Group) probe.Tuning {
	file, downAfter := l.monitorOf(g.Name), g.Settings.DownAfter
	interval := min(maxPing, max(minPing, downAfter/4))
	return probe.Tuning{
		User: valueOr(g.Settings.AuthUser, file.AuthUser), Password: valueOr(g.Settings.AuthPass, file.AuthPass),
		Group: settledID(g), Interval: interval, Phase: l.phase(g.Name, interval),
		Timeout: min(maxWait, max(minWait, downAfter/2)),
	}
}

// manyGroups is how many have their probes spread.
const manyGroups = 20

// phase spreads the probes of many groups over the interval. Those of a few all leave at once, so that
// an idle machine wakes seldom.
func (l *loop) phase(group string, interval time.Duration) time.Duration {
	if len(l.machine.state.Load().Groups) < manyGroups {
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

// Limits of a probe's pace: often enough to notice a silence within down-after, seldom enough
// to cost nothing.
const (
	minPing = 20 * time.Millisecond
	maxPing = 500 * time.Millisecond
	minWait = time.Second // a slow disk under a SEAL must not cost the connection
	maxWait = 5 * time.Second
)

// probeNodes has the leader's probes send PROBE with the committed state. The master's probe
// also grants its lease, if it needs one.
func (m *monitored) probeNodes(g *group.Group, term uint64) {
	lease, leased := m.answers.Grant(g)
	for addr, w := range m.nodes {
		r := protocol.Request{
			Command: protocol.Probe, Group: g.ID, Term: term, Epoch: g.Epoch, HoldersVersion: g.Holders.Version, Founding: g.Founding,
		}
		switch {
		case leased && addr == lease.Addr:
			r.Lease = &protocol.Lease{Nonce: lease.Nonce, For: lease.For}
		case m.answers.WantsProof(g, addr):
			r.ProveDisk = true
		}
		w.probeWith(r)
	}
}

// probeWith has the probe send r from now on, and at once if r is new.
func (w *node) probeWith(r protocol.Request) {
	if reflect.DeepEqual(r, w.probeRequest) {
		return
	}
	w.probeRequest = r
	w.probe.SendInPlaceOfPing(&r)
	w.probe.ProbeNow()
}

// pingOnly has the probe send PING again.
func (w *node) pingOnly() {
	w.probeRequest = protocol.Request{}
	w.probe.SendInPlaceOfPing(nil)
}

// takeReportOf takes the report of a node's probe. Most say only that the node lives, which needs no
// turn of the loop.
func (l *loop) takeReportOf(m *monitored, w *node, r probe.Report) {
	if m.nodes[w.addr] != w {
		return
	}
	a := m.answers
	g := l.machine.state.Load().Groups[m.name]
	news := w.down || g == nil || g.Phase != group.Stable || w.runIDOf(r) != w.health.RunID() || r.Kind != probe.Replied && r.Kind != probe.Probed
	switch r.Kind {
	case probe.Connected:
		l.noteStranger(m, w.addr, nil)
		w.connected, w.lost, w.hello, w.control = true, false, r.Hello, r.Control
		if w.authRejected != r.AuthRejected && r.AuthRejected != "" {
			l.log.Warn("A node refuses this sentinel's login: check auth-user and auth-pass", "node", w.addr, "error", r.AuthRejected)
		}
		w.authRejected = r.AuthRejected
		if r.Hello != nil {
			w.replied(r.RunID, r.At)
		}
		if a != nil {
			a.Connected(w.addr, r.Control, r.Hello)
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
		w.pongAt = r.At
		if health.ValidReply(r.Text) {
			w.replied(w.runIDOf(r), r.At)
		}
	case probe.Probed:
		w.replied(r.RunID, r.At)
		if r.Probe != nil {
			w.health.Role(r.Probe.Role != protocol.RoleMaster, r.At)
		}
		if a != nil {
			news = a.Probed(w.addr, r.Probe, r.Err, r.At) || news
		}
	case probe.Informed:
		w.informed(r.Text, r.At)
	case probe.Answered:
		l.answered(m, r)
	}
	l.due = l.due || news
}

// checkProcess finds out whether the process that last answered has exited. Only a sentinel on
// the same machine can tell.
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
	w.pongAt = at
	w.health.Replied(runID, at)
}

// runIDOf is the run id of the process that a report is about. That of a plain Redis is known
// from its INFO.
func (w *node) runIDOf(r probe.Report) string {
	if r.RunID != "" {
		return r.RunID
	}
	return w.info["run_id"]
}

func (w *node) informed(text string, at time.Time) {
	w.infoText, w.info, w.infoAt = text, parseInfo(text), at
	if role := w.info["role"]; role != "" {
		w.health.Role(role != "master", at)
	}
}

// answered takes the outcome of a request that act has sent.
func (l *loop) answered(m *monitored, r probe.Report) {
	if t, ok := r.Token.(sentinelsToken); ok {
		t.answered(r.Err)
		return
	}
	sent := r.Token.(callToken)
	if m.answers != sent.by {
		return // of an earlier term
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
