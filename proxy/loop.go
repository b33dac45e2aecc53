package proxy

import (
	"strconv"
	"strings"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// loop is everything that one event loop owns: its clients, its upstreams, and its view of the
// group. No other goroutine touches it.
type loop struct {
	proxy          *Proxy
	io             *netio.Loop
	topology       *topology.Topology // nil until one is known
	resubscription *resubscription    // keeps requests that may publish until the subscribers have moved; nil: they have

	clients         map[int64]*client
	halfClosed      map[*client]struct{} // the clients that have closed their sending side (halfclose.go)
	upstreamSets    map[sessionKey]*upstreamSet
	nodes           []*node
	toSettle        []*upstream // upstreams whose settle runs when the handler ends
	toSend          []*upstream // upstreams whose send runs when the turn ends
	toResume        []*client   // clients that stopped in their input and can go on when the handler ends
	overflow        []*client   // clients whose next request does not fit into the hold
	awaitingReplica []*client   // clients whose next read waits for a replica
	urgentQuestions []*question // those that their clients can do without after a while, oldest first
	replicaWatch    replicaWatch
	waitingHeads    map[*upstream]uint // at the last call of stalledUpstreams
	overflowTimer   *netio.Timer
	dedicated       int // upstreams that belong to one client each, idle ones too
	ownSubscribers  int // of these, how many deliver messages

	stats   stats
	scratch []byte        // for frames that are composed here
	parser  resp.Requests // for requests that are read again when their reply comes
	slots   []keySlot     // of the keys of such a request
}

func newLoop(p *Proxy, io *netio.Loop) *loop {
	l := &loop{proxy: p, io: io, clients: make(map[int64]*client), halfClosed: make(map[*client]struct{}), upstreamSets: make(map[sessionKey]*upstreamSet)}
	io.Local, l.replicaWatch.loop = l, l
	p.clock.beginTurn(time.Now())
	io.OnTurnBegin = p.clock.beginTurn
	io.OnHandled = l.settle
	io.OnTurnEnd = l.sendQueued
	l.setTopology(p.watch.Current())
	l.closeIdle()
	return l
}

// settle does what the handler that ends has left to do. One thing leads to another, so it goes
// on until nothing is left.
func (l *loop) settle() {
	for len(l.toSettle) > 0 || len(l.toResume) > 0 {
		for i := 0; i < len(l.toSettle); i++ {
			l.toSettle[i].settle()
		}
		clear(l.toSettle)
		l.toSettle = l.toSettle[:0]
		for i := 0; i < len(l.toResume); i++ {
			l.toResume[i].resume()
		}
		clear(l.toResume)
		l.toResume = l.toResume[:0]
	}
}

// sendQueued sends what the clients of this turn have queued.
func (l *loop) sendQueued() {
	for i := 0; i < len(l.toSend); i++ {
		u := l.toSend[i]
		u.willSend = false
		u.send()
	}
	clear(l.toSend)
	l.toSend = l.toSend[:0]
}

// wake has a client that has stopped in its input go on when the handler ends.
func (l *loop) wake(c *client) {
	if !c.willResume {
		c.willResume = true
		l.toResume = append(l.toResume, c)
	}
}

// masterServes reports whether the group has a master that takes requests.
func (l *loop) masterServes() bool {
	return l.topology != nil && l.topology.Serves()
}

// masterIsNative reports whether the master is known to be a native node.
func (l *loop) masterIsNative() bool {
	return l.topology != nil && l.nodeAt(l.topology.Master.Addr).native
}

// busyMaster returns the master if it has been executing one request for long, or answered its
// last PING with -BUSY; else nil.
func (l *loop) busyMaster() *node {
	if !l.masterServes() {
		return nil
	}
	if n := l.nodeAt(l.topology.Master.Addr); n.executesLong || n.answersBusy {
		return n
	}
	return nil
}

// isMaster reports whether a connection leads to the process that the topology names as master.
// The same address with another run id is a restarted node, which is not the master any more.
func (l *loop) isMaster(uc *upstreamConn) bool {
	if l.topology == nil || uc.addr != l.topology.Master.Addr {
		return false
	}
	return l.topology.Master.RunID == "" || uc.node.runID == "" || uc.node.runID == l.topology.Master.RunID
}

// setTopology makes t the loop's view, and has every upstream follow it.
func (l *loop) setTopology(t *topology.Topology) {
	if t == nil {
		return
	}
	l.topology = t
	for _, s := range l.upstreamSets {
		s.follow(t)
	}
}

func itoa(n int) string { return strconv.Itoa(n) }

func upper(s string) string { return strings.ToUpper(s) }
