package proxy

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// A request can crash its master, by using up all memory or by hanging the node until it is killed. If
// the proxy kept resending it, the request would take down one master after another. So the following
// requests are not resent after a lost connection, even though they have changed nothing:
//
//  1. A request that, according to the node's own report, had been executing for more than 100 ms when
//     the connection was lost.
//  2. A request that was in flight at the deaths of two masters. A master that was only paused or cut
//     off does not count, nor does a connection that was lost while the process lived on. A command
//     that has been blocked for a while does nothing, so it cannot have crashed its master.
//
// A request that is not resent because it may crash a master gets a -NOTAPPLIED error. Client
// libraries do not automatically retry after this error code, as many do after LOADING, READONLY or
// TRYAGAIN.

// maxDeadMasters is the number of masters that must die with the same request in flight before the
// proxy stops resending that request.
const maxDeadMasters = 2

// blockedAfter is how long a blocking command must be in flight to count as blocked. A command that
// crashes its node does so sooner, so blocked clients are not blamed when masters fail in quick
// succession.
const blockedAfter = 200 * time.Millisecond

// mayHaveDied reports whether a connection error is consistent with a crash of the peer. A timeout
// indicates a partition instead.
func mayHaveDied(err error) bool { return !errors.Is(err, syscall.ETIMEDOUT) }

// mayKill reports whether a request that was in flight on uc could have crashed its node. This
// excludes commands that were merely blocked, and the proxy's own requests, which are recognized by
// their onReply hook.
func (u *upstream) mayKill(uc *upstreamConn, e *entry) bool {
	x := e.extra
	if x != nil && x.onReply != nil && e.cmd != execCommand {
		return false
	}
	if e.kind != kindBlocking || x == nil {
		return true
	}
	now := u.loop.proxy.clock.now()
	return time.Duration(min(now-x.issuedAt, now-uc.openedAt))*time.Millisecond < blockedAfter
}

// noteInFlight records that the request e was in flight when the upstream lost its connection to the
// master. Whether that master has died is decided later, from the run ID seen on the next connection
// (masterDied).
func (u *upstream) noteInFlight(uc *upstreamConn, e *entry, number uint64, lost *lostConn) {
	u.lost, e.mayHaveKilled = lost, uc.peerMayHaveDied && u.mayKill(uc, e)
	e.setNumber(number)
}

// killedReplica reports whether a read that was in flight at a replica must not be sent to the master,
// since the replica may have crashed because of it. A replica whose connection is lost is assumed to have died.
func (u *upstream) killedReplica(uc *upstreamConn, e *entry, number uint64, lost *lostConn) bool {
	if !uc.peerMayHaveDied || !u.mayKill(uc, e) {
		return false
	}
	e.deadMasters++
	return lost.wasLongRequest(e, number)
}

// masterDied reports whether the master of the lost connection is assumed to have died: its run ID is
// unknown, or differs from the run ID seen on the next connection.
func (lost *lostConn) masterDied(next *upstreamConn) bool {
	return lost.runID == "" || lost.runID != next.hello.RunID
}

// whySuspect returns the reason why the request e is suspected of crashing masters and must not be
// resent, or "" if it may be resent.
func (lost *lostConn) whySuspect(e *entry, next *upstreamConn) string {
	switch {
	case lost.wasLongRequest(e, e.number()) && lost.masterDied(next):
		return lost.longRequestText()
	case e.deadMasters >= maxDeadMasters:
		return "it was in flight when " + lost.addr + " died, and when the master before that did"
	}
	return ""
}

// wasLongRequest reports whether e contains the request that the node reported as long-running. The
// parameter number is the sequence number of the last command in e.
func (lost *lostConn) wasLongRequest(e *entry, number uint64) bool {
	return lost.longRequest <= number && lost.longRequest+e.requests() > number && lost.longRequest > 0
}

func (lost *lostConn) longRequestText() string {
	return "it had been executing for a while when " + lost.addr + " was lost"
}

// A node that has died cannot tell what it was executing. So the proxy keeps a connection to the
// control port of each Holdfast node that it uses, on which the node reports long-running requests
// while they execute (HOLDFAST WATCH). If the data connection is lost with a reported request in
// flight, that request is suspected of having crashed the node.
//
// A request reported as long-running is no longer suspected of a crash once the node replies to it or
// sends a newer report. If the connection to the control port is lost, the request stays suspected
// until the same node process reports again.

// watchLongRequests starts a goroutine that receives reports of long-running requests from the node at
// addr, for as long as the node is in the group. control is the address of the node's control port. It
// is called for every new connection, and does nothing if the node is already watched.
func (p *Proxy) watchLongRequests(addr, control string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watchedNodes[addr] == control {
		return
	}
	p.watchedNodes[addr] = control
	p.spawn(func() { p.runLongRequestWatch(addr, control) })
}

func (p *Proxy) runLongRequestWatch(addr, control string) {
	ctx, cancel := p.untilStop()
	defer cancel()
	h := longRequestWatch{proxy: p, addr: addr, control: control, heardAt: time.Now()}
	for p.isStillWatched(addr, control) {
		err := h.listen(ctx)
		p.eachLoop(func(l *loop) { l.noteExecutesLong(addr, false) })
		if ctx.Err() != nil {
			return
		}
		// Warn only after unheardLimit. By then a dead node would have been marked as down, so the
		// problem is specific to the control port.
		if time.Since(h.heardAt) > unheardLimit && p.source.SetError("control port "+control, err.Error()) {
			p.log.Warn("cannot connect to node's control port: a request that hangs a master may be sent to the next master as well, because nodes report such requests on that port. Check that the proxy can reach it", "node", addr, "control-port", control, "err", err)
		}
		select {
		case <-time.After(controlRetry):
		case <-ctx.Done():
		}
	}
}

// isStillWatched reports whether the node at addr is still the master or a live replica, and control
// is still the address of its control port. If not, the watch ends, and the next connection to the
// node starts a new one.
func (p *Proxy) isStillWatched(addr, control string) bool {
	t := p.watch.Current()
	isUp := func(n topology.Node) bool { return n.Addr == addr && n.Up }
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watchedNodes[addr] != control {
		return false
	}
	if t.Master.Addr != addr && !slices.ContainsFunc(t.Replicas, isUp) {
		delete(p.watchedNodes, addr)
		return false
	}
	return true
}

// longRequestWatch follows one node's reports of long-running requests.
type longRequestWatch struct {
	proxy   *Proxy
	addr    string
	control string
	runID   string
	last    protocol.LongRequest
	heardAt time.Time // time of the last report
}

// unheardLimit is how long a node's control port may be unreachable before the proxy logs a warning.
const unheardLimit = 10 * time.Second

// listen connects to the node's control port and passes its reports of long-running requests to the
// event loops, until the connection ends.
func (w *longRequestWatch) listen(ctx context.Context) error {
	p := w.proxy
	c, err := dial.Dial(ctx, w.control, dial.Options{User: p.cfg.AuthUser, Password: p.cfg.AuthPass, Timeout: controlTimeout, TLS: p.clientTLS})
	if err != nil {
		return err
	}
	defer c.Close()
	hello, err := c.Do(ctx, protocol.HelloArgs(false, false)...)
	if err != nil {
		return err
	}
	if node, _ := protocol.ParseHelloReply(hello); node.RunID != w.runID {
		w.runID, w.last = node.RunID, protocol.LongRequest{}
	}
	c.Send(protocol.WatchArgs()...)
	for news := true; ; news = false {
		v, err := c.Receive(ctx)
		if err != nil {
			return err
		}
		now, err := protocol.ParseLongRequest(v)
		if err != nil {
			return err
		}
		w.heardAt = time.Now()
		p.source.SetError("control port "+w.control, "")
		if news || now != w.last {
			w.spread(now)
		}
	}
}

// spread passes a node's report of a long-running request to all loops.
func (w *longRequestWatch) spread(now protocol.LongRequest) {
	was := w.last
	w.last = now
	w.proxy.eachLoop(func(l *loop) {
		if was.Link != now.Link {
			l.noteLongRequest(protocol.LongRequest{Link: was.Link})
		}
		l.noteLongRequest(now)
		l.noteExecutesLong(w.addr, now.Link != "")
	})
}

// noteLongRequest records a node's report that a request on the connection r.Link has been running for
// a long time. The connection may already be lost. A report with Number 0 means that the request has
// finished, and clears the record. The record is kept if the node is a master that is being replaced:
// the request finished too late to be acknowledged, and resending it would block the next master for
// just as long.
func (l *loop) noteLongRequest(r protocol.LongRequest) {
	if r.Link == "" {
		return
	}
	for s := range l.pools {
		for _, u := range slices.Concat([]*upstream{s.master}, s.replicas, s.dedicated) {
			stands := func(runID string) bool { return r.Number == 0 && u.leadsToMaster() && u.shard.isReplaced(runID) }
			if uc := u.conn; uc != nil && uc.id == r.Link && !stands(uc.hello.RunID) {
				uc.longRequest = r.Number
			} else if lost := u.lost; lost != nil && lost.id == r.Link && !stands(lost.runID) {
				lost.longRequest = r.Number
			}
		}
	}
}

// controlAddr is the address of the control port of the node at addr.
func controlAddr(addr string, port int) string {
	host, _, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(host, itoa(port))
}
