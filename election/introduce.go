package election

import (
	"context"
	"crypto/hmac"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/protocol"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/failover"
	"holdfast/election/internal/group"
	"holdfast/election/internal/probe"
)

// introduction comes from a node that no leading sentinel has contacted for some time: the
// sentinels do not know its address, or have forgotten the node. It comes without a login,
// since nodes do not know the sentinels' password. The rules:
//
//  1. The first proof shows that the node knows the group's id (acl.Proof). Only those learn it
//     who may log in at the group's nodes or sentinels. Without this proof nothing happens.
//  2. The leader connects to the address that the node names, and logs in there. If the group
//     has an auth-pass, another proof must first show that the node knows it: the leader sends
//     the password to nobody who only asks for it.
//  3. What the process at that address answers is what counts. With the committed state of the
//     group it decides whether the node is added or has moved (failover.Admit).
type introduction = protocol.Introduction

var errIntroduction = errors.New("ERR HOLDFAST INTRODUCE node-id run-id host:port control-port proof [proof …]")

func readIntroduction(args []string) (introduction, error) {
	i, ok := protocol.ParseIntroduction(args)
	host, port, err := net.SplitHostPort(i.Addr)
	if !ok || err != nil || host == "" || !isPort(port) || !isPort(i.Control) || i.RunID == "" {
		return i, errIntroduction
	}
	return i, nil
}

func isPort(text string) bool {
	n, err := strconv.Atoi(text)
	return err == nil && 0 < n && n <= 65535
}

// proves reports whether the node has proved that it knows the group's id and the password. An
// empty password needs no proof.
func proves(i *introduction, g *group.Group, password string) bool {
	want := []byte(acl.Proof(g.ID, password, i.Proven()...))
	return slices.ContainsFunc(i.Proofs, func(p string) bool { return hmac.Equal([]byte(p), want) })
}

// introduce is HOLDFAST INTRODUCE: it finds the group, and passes the request on to the leader.
func (c *conn) introduce(args [][]byte) {
	words := stringsOf(args)
	i, err := readIntroduction(words)
	if err != nil {
		c.fail(err.Error())
		return
	}
	state := c.server.s.machine.state.Load()
	for _, name := range state.Names() {
		if proves(&i, state.Groups[name], "") {
			c.throughLeader(append([]string{"INTRODUCE", name}, words...)...)
			return
		}
	}
	c.fail("UNKNOWNGROUP this sentinel watches no group of the id that the node knows")
}

func stringsOf(args [][]byte) []string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = string(a)
	}
	return out
}

// leadIntroduce handles HOLDFAST INTRODUCE at the leader.
func (c *conn) leadIntroduce(name string, words []string) {
	i, err := readIntroduction(words)
	if err == nil {
		err = c.callAndAdmit(name, &i)
	}
	if errors.Is(err, consensus.ErrNotLeader) {
		c.fail(notLeader)
		return
	}
	if err != nil {
		c.inLoop(func(l *loop) { l.noteRefused(name, &i, err) })
		c.fail(coded(err.Error()))
		return
	}
	c.ok()
}

// callWait limits the connection to a node that asks to join.
const callWait = 1500 * time.Millisecond

// callAndAdmit asks the process at the named address who it is, and adds it to the group if it
// may join.
func (c *conn) callAndAdmit(name string, i *introduction) error {
	var g *group.Group
	var tuning probe.Tuning
	c.inLoop(func(l *loop) {
		if g = l.machine.state.Load().Groups[name]; g != nil && l.leads() {
			tuning = l.tuning(g)
		} else {
			g = nil
		}
	})
	switch {
	case g == nil:
		return consensus.ErrNotLeader
	case !proves(i, g, tuning.Password):
		return errors.New("WRONGPASS this node does not accept the sentinels' auth-pass: give it the requirepass, or the users, of the group's other nodes")
	}
	ctx, cancel := context.WithTimeout(context.Background(), callWait)
	defer cancel()
	host, _, _ := net.SplitHostPort(i.Addr)
	tuning.Timeout = callWait
	hello, err := probe.Call(ctx, net.JoinHostPort(host, i.Control), tuning, c.server.s.nodeOptions())
	switch {
	case err != nil:
		return fmt.Errorf("UNREACHABLE the leading sentinel cannot connect to this node's control port: %w. It used the address that this node announces: "+
			"see replica-announce-ip, bind, control-port and protected-mode", err)
	case hello.RunID != i.RunID || hello.NodeID != i.NodeID:
		return fmt.Errorf("UNREACHABLE another process answers at %s, the address that this node announces: see replica-announce-ip and replica-announce-port", i.Addr)
	}
	outcome := make(chan error, 1)
	if !c.inLoop(func(l *loop) {
		l.admit(name, failover.Newcomer{Addr: i.Addr, Hello: *hello}, func(err error) { outcome <- err })
	}) {
		return consensus.ErrNotLeader
	}
	return c.outcome(outcome)
}

// admit adds a node that asked to join, or notes its new address, if that can be done now.
func (l *loop) admit(name string, n failover.Newcomer, done func(error)) {
	g, m := l.machine.state.Load().Groups[name], l.groups[name]
	if !l.leads() || g == nil || m == nil || m.answers == nil {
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
		done(fmt.Errorf("%w another change is being committed", failover.ErrNotYet))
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
	runID string
	since time.Time // since when it has answered the leader
	seen  time.Time // when it last asked to join
	why   string    // why it was refused; "": it was not
}

// Limits of what a leader remembers of nodes that are not in the group.
const (
	newcomerMemory = 30 * time.Second // after the last request: nodes repeat theirs sooner
	maxNewcomers   = 64
)

func (m *monitored) newcomer(addr, runID string, now time.Time) *newcomer {
	maps.DeleteFunc(m.newcomers, func(_ string, c *newcomer) bool { return now.Sub(c.seen) > newcomerMemory })
	c := m.newcomers[addr]
	if c == nil && len(m.newcomers) >= maxNewcomers {
		return &newcomer{runID: runID, since: now, seen: now} // it is let in or refused all the same
	}
	if c == nil || c.runID != runID {
		c = &newcomer{runID: runID, since: now}
		m.newcomers[addr] = c
	}
	c.seen = now
	return c
}

// noteRefused remembers why a node was refused, for INFO, and logs it once.
func (l *loop) noteRefused(name string, i *introduction, why error) {
	m := l.groups[name]
	if m == nil || i.Addr == "" {
		return
	}
	c := m.newcomer(i.Addr, i.RunID, time.Now())
	if text := why.Error(); c.why != text && !errors.Is(why, failover.ErrNotYet) {
		c.why = text
		l.log.Warn("A node asked to join the group, and was refused", "group", name, "node", i.Addr, "reason", text)
	}
}

// refusedNewcomers are the nodes that asked to join and were refused, for INFO.
func (m *monitored) refusedNewcomers(g *group.Group, now time.Time) (lines []string) {
	for addr, c := range m.newcomers {
		if _, known := g.Nodes[addr]; !known && c.why != "" && now.Sub(c.seen) <= newcomerMemory {
			lines = append(lines, fmt.Sprintf("%s is not let into %s: %s", addr, g.Name, strings.Join(strings.Fields(c.why), " ")))
		}
	}
	slices.Sort(lines)
	return lines
}

// announceSentinels tells the nodes where the group's sentinels are. A node that the sentinels
// have forgotten, or that gets another address, can then introduce itself. Sentinels that have
// not begun an epoch announce nothing: the nodes may still obey others.
func (l *loop) announceSentinels(state *group.State, g *group.Group, m *monitored, now time.Time) {
	if g.Epoch == 0 {
		return
	}
	r := protocol.Request{Command: protocol.Sentinels, Group: g.ID, Name: g.Name, Addrs: state.SentinelAddrs(), Founding: g.Founding}
	list := strings.Join(r.Args(protocol.HelloReply{}), " ")
	for _, w := range m.nodes {
		if !w.connected || w.hello == nil || !w.hello.Can(protocol.CapSentinels) || w.sentinelsTold == list+w.hello.RunID || now.Sub(w.sentinelsToldAt) < announcePause {
			continue
		}
		w.sentinelsToldAt = now
		w.probe.Send(r, sentinelsToken{w, list + w.hello.RunID})
	}
}

// sentinelsToken goes with a request of announceSentinels.
type sentinelsToken struct {
	to   *node
	list string
}

func (t sentinelsToken) answered(err error) {
	if err == nil {
		t.to.sentinelsTold = t.list
	}
}

const announcePause = 500 * time.Millisecond // between two attempts to tell a node
