package proxy

import (
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

const (
	// majorityWait is how long a proxy that starts waits for a majority of its sentinels.
	majorityWait = time.Second
	// unconfirmedFor is how long a connection to a sentinel lasts while its group is not confirmed to be
	// the proxy's. It would otherwise outlast the stale DNS record by which it was made.
	unconfirmedFor = 2 * time.Second
)

// errConnectAgain ends a connection to a sentinel after unconfirmedFor.
var errConnectAgain = errors.New("the group is not confirmed")

func isStranger(err error) bool { return errors.As(err, new(*protocol.StrangerError)) }

func (p *Proxy) awaitMajority() {
	select {
	case <-time.After(majorityWait):
		p.group.endWait()
	case <-p.stop:
	}
}

// groupID returns the id of the group that the proxy serves; "" if it knows none.
func (p *Proxy) groupID() string {
	if t := p.watch.Current(); t != nil {
		return t.GroupID
	}
	return ""
}

// checkNode returns an error if the node at addr belongs to another group.
func (p *Proxy) checkNode(addr string, hello protocol.HelloReply) error {
	return p.noteStranger(addr, hello.CheckGroup(addr, p.groupID()))
}

// checkGroup returns an error unless the reply to HELLO is that of a node of the proxy's group. A server
// without a group has none of its data either. A reply that refuses the user tells nothing.
func (uc *upstreamConn) checkGroup(v resp.Value, hello protocol.HelloReply) error {
	p := uc.upstream.loop.proxy
	switch {
	case p.groupID() == "" || isAboutUser(v):
		return nil
	case v.Err() != nil:
		return fmt.Errorf("it does not identify itself as a node of the group: %w", v.Err())
	case hello.Group == "":
		return errors.New("it does not belong to any group")
	}
	return p.checkNode(uc.addr, hello)
}

// noteStranger records the outcome of checking the group at addr, and returns it.
func (p *Proxy) noteStranger(addr string, err error) error {
	if p.strangers.Note(addr, err, time.Now()) {
		p.log.Warn("refused a component of another group", "err", err)
	}
	return err
}

// noteTopology logs the topology that follows last, and changes the group if it overturns a
// provisional choice.
func (p *Proxy) noteTopology(last, t *topology.Topology) {
	p.log.Info("topology", "epoch", t.Epoch, "version", t.Version, "phase", t.Phase, "master", t.Master.Addr, "reason", t.Reason)
	if last != nil && (t.Epoch < last.Epoch || last.GroupID != "" && t.GroupID != last.GroupID) {
		p.changeGroup(t)
	}
}

// changeGroup moves the proxy to the group of t. It closes all clients and forgets what they have
// seen, since positions, cached keys and transactions mean nothing in another group.
func (p *Proxy) changeGroup(t *topology.Topology) {
	p.masterSees.otherProcess.Store(true) // until learnAnswered has the new master's position
	closed := p.sumLoops(func(l *loop) int {
		n := len(l.clients)
		for _, c := range l.clients {
			c.conn.Close()
		}
		l.setTopology(t)
		return n
	})
	if p.answered != nil {
		p.answered.positions.Store(nil)
	}
	p.learnAnswered()
	p.log.Warn("a majority of the sentinels reports another group than the provisional one: serving that group now", "id", t.GroupID, "closed-clients", closed)
}
