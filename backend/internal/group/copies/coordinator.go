package copies

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/internal/format/keyhash"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

const (
	// settleTime is how long the same nodes must have been connected, so that a restart of all causes one comparison.
	settleTime = 5 * time.Second
	// restFactor times the length of a comparison must pass before a node can cause the next one. Otherwise a command
	// that keeps failing at a replica would keep all nodes hashing.
	restFactor  = 10
	keptResults = 8
)

var errNotMaster = errors.New("the master has changed, or does not serve")

// Coordinator decides when a group's master runs a comparison. The engine lock guards it.
type Coordinator struct {
	Own *Copy

	running *comparison
	asked   []*comparison // the latest ones that operators have asked for

	present, compared string    // the participants now, and those of the last verdict
	presentAt         time.Time // when they last changed
	endedAt           time.Time
	took              time.Duration
}

func (m *Coordinator) leads() bool {
	c := m.Own
	return c.Role.Managed && c.Unit.Leads && c.Role.Serving && !c.Stopped && !c.Tasks.Canceled() && c.Members() != nil
}

// participants returns the master, and the members that replicate from it and have the same hash.
func (m *Coordinator) participants() []node {
	c := m.Own
	nodes := []node{{id: c.NodeID(), runID: c.RunID, report: c.told}}
	for _, r := range c.Feeds.Replicas() {
		n := node{id: r.NodeID, runID: r.RunID, conn: r.Client, report: parseReport(r.Copy)}
		if !slices.Contains(c.Members(), n.Addr) {
			n.Addr = r.Addr()
		}
		twin := slices.ContainsFunc(nodes, func(o node) bool { return o.id == n.id || o.Addr == n.Addr })
		if isAlive(r) && n.Version == keyhash.Version && slices.Contains(c.Members(), n.Addr) && c.IsPeer(r) && !twin {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func isAlive(r repl.ReplicaInfo) bool { return r.State == repl.FeedOnline && r.Lag < settleTime }

// Tick is called every second. It may append to the stream.
func (m *Coordinator) Tick() {
	if m.running != nil || m.startAsked() {
		return
	}
	if !m.leads() {
		m.present, m.compared = "", ""
		return
	}
	c, nodes := m.Own, m.participants()
	present := fmt.Sprint(c.Role.Epoch, len(c.Members()), runIDs(nodes))
	if present != m.present {
		m.present, m.presentAt = present, time.Now()
	}
	switch v, interval := c.Verdict, c.Config().CompareInterval; {
	case interval == 0 && v.alarming():
		m.send(order{Step: stepVerdict, Verdict: verdict{Round: newRound(), LastEqual: v.LastEqual}})
	case (v.Round != "" || interval == 0) && slices.ContainsFunc(nodes, func(n node) bool { return n.Verdict != v.Round }):
		m.send(order{Step: stepVerdict, Verdict: v})
	case interval > 0 && (len(nodes) > 1 || v.alarming()) && m.isDue(nodes, interval):
		m.start(&comparison{})
	}
}

func (m *Coordinator) isDue(nodes []node, interval time.Duration) bool {
	if time.Since(m.presentAt) < min(interval, settleTime) || time.Since(m.endedAt) < min(interval, max(settleTime, restFactor*m.took)) {
		return false
	}
	v := m.Own.Verdict
	return time.Since(v.At).Abs() >= interval || !v.settled() && m.present != m.compared || slices.ContainsFunc(nodes, func(n node) bool { return n.Wants })
}

// Ask has a comparison begin, after the one that is running. With repair, every replica that differs then copies the
// master's data. The ticket is for Result.
func (m *Coordinator) Ask(repair bool) (ticket string, err error) {
	if !m.leads() {
		return "", errors.New("only the serving master of a group compares the copies")
	}
	if len(m.asked) == keptResults {
		if m.asked[0].result.Progress != "" {
			return "", errors.New("too many comparisons are waiting; try again when they have ended")
		}
		m.asked = slices.Delete(m.asked, 0, 1)
	}
	k := &comparison{ticket: newRound(), forced: repair, epoch: m.Own.Role.Epoch}
	k.result.Progress = "waiting for an earlier comparison or repair"
	if m.asked = append(m.asked, k); m.running == nil {
		m.startAsked()
	}
	return k.ticket, nil
}

// Result returns the state of a comparison. The caller must not change it.
func (m *Coordinator) Result(ticket string) (_ protocol.Comparison, known bool) {
	for _, k := range m.asked {
		if k.ticket == ticket {
			return k.result, true
		}
	}
	return protocol.Comparison{}, false
}

func (m *Coordinator) startAsked() bool {
	i := slices.IndexFunc(m.asked, func(k *comparison) bool { return k.m == nil })
	if i >= 0 {
		m.start(m.asked[i])
	}
	return i >= 0
}

func (m *Coordinator) start(k *comparison) {
	c, present := m.Own, m.present
	k.result.Progress = "starting"
	if m.running, k.m = k, m; k.ticket == "" {
		k.epoch = c.Role.Epoch
	}
	c.Tasks.Go(func() {
		err := k.run()
		c.Mu.Lock()
		defer c.Mu.Unlock()
		if m.running, m.endedAt, m.took = nil, time.Now(), k.took; err == nil {
			m.compared = present
			return
		}
		k.result = protocol.Comparison{Error: err.Error()}
		c.Log.Info("The comparison of the copies has no result, and is repeated when it is due", "err", err)
		if m.leads() { // ends the round
			m.send(order{Step: stepVerdict, Verdict: c.Verdict})
		} else if c.round != nil && c.round.epoch == k.epoch {
			c.endRound()
		}
	})
}

// send appends an order to the stream, and has the master obey it too.
func (m *Coordinator) send(o order) {
	c := m.Own
	o.Epoch = c.Role.Epoch
	content := []byte(encode(o))
	c.Unit.Record(func() bool { return c.Stream.AnnounceComparison(content) })
	c.Obey(content)
	c.Publish()
}

func newRound() string { return repl.NewID()[:12] }

func runIDs(nodes []node) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.runID)
	}
	return ids
}
