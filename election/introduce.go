package election

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/probe"
)

// A node "introduces" itself, that is, asks the sentinels to add it to its group, when no sentinel
// leader has contacted it for some time. That happens if the sentinels do not know its address or have
// dropped it. The request is unauthenticated, since nodes do not know the sentinels' password. These
// rules prevent abuse:
//
//  1. The node must prove that it knows the group ID (acl.Proof), which only authenticated clients of
//     the group's nodes and sentinels can learn.
//  2. The leader connects to the address in the request and authenticates there. If the group has an
//     auth-pass, the node must first prove that it already knows that password, so that the leader
//     never discloses the password to an outsider.
//  3. The leader trusts only what the node replies on that connection. failover.Admit compares the
//     reply with the state in the raft log to decide whether the node is new or has a new address.

// Introduce implements api.Leader. It handles a node's request to join the named group, and records
// the reason if the node is refused.
func (ld leader) Introduce(name string, i *protocol.Introduction) error {
	err := ld.callAndAdmit(name, i)
	if err != nil && !errors.Is(err, consensus.ErrNotLeader) {
		ld.loop.do(func(l *loop) { l.noteRefused(name, i, err) })
	}
	return err
}

// callWait is the timeout for contacting a node that asks to join.
const callWait = 1500 * time.Millisecond

// callAndAdmit handles a node's request to join the named group. It connects to the address in the
// request, verifies that the same process answers there, and adds the node to the group if it may
// join.
func (ld leader) callAndAdmit(name string, i *protocol.Introduction) error {
	var g *group.Group
	var tuning probe.Tuning
	var invitation string
	ld.loop.do(func(l *loop) {
		if g = l.machine.State().Groups[name]; g != nil && l.leads() {
			tuning, invitation = l.tuning(g), ipInvitation(g, i.Addr, l.writableLevel(l.machine.State()))
		} else {
			g = nil
		}
	})
	if g == nil {
		return consensus.ErrNotLeader
	}
	if f := tuning.Fallback; f.Password != "" && api.Proves(i, g, f.Password) && (tuning.Password == "" || !api.Proves(i, g, tuning.Password)) {
		tuning.User, tuning.Password = f.User, f.Password
	}
	tuning.Fallback = probe.Login{} // disable the fallback login, which could disclose a password that the node does not already know
	if !api.Proves(i, g, tuning.Password) {
		return errors.New("WRONGPASS this node does not accept the sentinels' auth-pass: give it the password, the requirepass, or the users, of the group's other nodes")
	}
	tuning.Timeout = callWait
	var hello *protocol.HelloReply
	var err error
	if invitation != "" && api.ProvesIP(i, g, tuning.Password) {
		hello = ld.callAtOwnIP(name, i, tuning)
	}
	if hello == nil {
		host, _, _ := net.SplitHostPort(i.Addr)
		if hello, err = ld.callNode(host, i, tuning); err != nil {
			return fmt.Errorf("%w%s", err, invitation)
		}
	}
	return ld.await(func(l *loop, done func(error)) { l.admit(name, failover.Newcomer{Addr: i.Addr, Hello: *hello}, done) })
}

// callNode connects to the control port at host, and verifies that the process that sent i answers there.
func (ld leader) callNode(host string, i *protocol.Introduction, tuning probe.Tuning) (*protocol.HelloReply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callWait)
	defer cancel()
	announced, _, _ := net.SplitHostPort(i.Addr)
	hello, err := probe.Call(ctx, net.JoinHostPort(host, i.Control), tuning, expecting(announced, ld.loop.s.nodeOptions()))
	switch {
	case err != nil:
		return nil, fmt.Errorf("UNREACHABLE the leading sentinel cannot connect to this node's control port: %w. It used the address that this node announces: "+
			"see replica-announce-ip, bind, control-port and protected-mode", err)
	case hello.RunID != i.RunID || hello.NodeID != i.NodeID:
		return nil, fmt.Errorf("UNREACHABLE another process answers at %s, the address that this node announces: see replica-announce-ip and replica-announce-port", i.Addr)
	}
	return hello, nil
}

// admit adds a node that asked to join to the group, or records the new address of a known node. It
// calls done with the result, which is failover.ErrNotYet while another change is being committed.
func (l *loop) admit(name string, n failover.Newcomer, done func(error)) {
	g, m := l.machine.State().Groups[name], l.groups[name]
	if g == nil || m == nil || m.answers == nil {
		done(consensus.ErrNotLeader)
		return
	}
	now := time.Now()
	n.At = m.newcomer(n.Addr, n.Hello.RunID, now).since
	a := m.answers
	c, err := failover.Admit(g, a, n, now)
	switch {
	case err != nil || c == nil:
		done(err)
		return
	case a.Committing:
		done(fmt.Errorf("%w another change is being committed by the sentinels; the node must ask again to join the group", failover.ErrNotYet))
		return
	}
	l.log.Info("A node asked to join the group", "group", name, "node", n.Addr, "outcome", outcomeOf(c))
	a.Committing = true
	l.commit(name, c, now, func(err error) {
		a.Committing = false
		done(err)
	})
}

func outcomeOf(c group.Command) string {
	if m, ok := c.(*group.Move); ok {
		return "it has moved here from " + m.From
	}
	return "it is new"
}

// newcomer is what the leader remembers of a node that asked to join.
type newcomer struct {
	runID  string
	since  time.Time // when the leader first recorded a join request with this run ID and address
	seen   time.Time // when the node last asked to join
	why    string    // why the node was refused; "" if it was not
	nodeID string    // the persistent ID in the refused request
}

// Limits on the leader's records of nodes that have asked to join a group.
const (
	newcomerMemory = 30 * time.Second // a record expires this long after the node's last request; nodes retry sooner
	maxNewcomers   = 64
)

func (m *monitored) newcomer(addr, runID string, now time.Time) *newcomer {
	maps.DeleteFunc(m.newcomers, func(_ string, c *newcomer) bool { return now.Sub(c.seen) > newcomerMemory })
	c := m.newcomers[addr]
	if c == nil && len(m.newcomers) >= maxNewcomers {
		return &newcomer{runID: runID, since: now, seen: now} // the table is full: handle the request without storing a record
	}
	if c == nil || c.runID != runID {
		c = &newcomer{runID: runID, since: now}
		m.newcomers[addr] = c
	}
	c.seen = now
	return c
}

// noteRefused remembers why a node was refused, for INFO, and logs it once.
func (l *loop) noteRefused(name string, i *protocol.Introduction, why error) {
	m := l.groups[name]
	if m == nil || i.Addr == "" {
		return
	}
	c := m.newcomer(i.Addr, i.RunID, time.Now())
	if text := why.Error(); c.why != text && !errors.Is(why, failover.ErrNotYet) {
		c.why, c.nodeID = text, i.NodeID
		l.log.Warn("A node asked to join the group, and was refused", "group", name, "node", i.Addr, "reason", text)
	}
}

// refusedNewcomers returns the nodes that asked to join and were refused, for INFO. It omits the node of a removed
// machine, which may ask once more before it stops: nobody wants that node to join.
func (m *monitored) refusedNewcomers(g *group.Group, now time.Time) (lines []string) {
	for addr, c := range m.newcomers {
		_, known := g.Nodes[addr]
		if known || g.IsRetired(addr, c.nodeID) {
			continue
		}
		if c.why != "" && now.Sub(c.seen) <= newcomerMemory {
			lines = append(lines, fmt.Sprintf("%s cannot join %s: %s", addr, g.Name, strings.Join(strings.Fields(c.why), " ")))
		}
	}
	slices.Sort(lines)
	return lines
}
