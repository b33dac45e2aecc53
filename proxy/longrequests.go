package proxy

import (
	"context"
	"net"
	"slices"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// A process that has died cannot tell what it was executing. So the proxy keeps a connection to
// the control port of each native node that it uses, on which the node reports while a request
// executes for long (HOLDFAST WATCH). If the connection to the node is lost with that request
// in flight, the request is a suspect (suspect.go).
//
// The node's next message clears the request, and so does the reply to it. The end of the
// control connection clears nothing, unless the same process is heard again.

// watchLongRequests listens to the node at addr, whose control port is at control, for as long
// as the group has it. Every connection that opens to a node calls it.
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
		p.eachLoop(func(l *loop) { l.nodeAt(addr).executesLong = false })
		if ctx.Err() != nil {
			return
		}
		// The group drops a node that is down within that time.
		if time.Since(h.heardAt) > unheardLimit && p.setTrouble("control port "+control, err.Error()) {
			p.log.Warn("cannot connect to node's control port: a request that hangs a master may be sent to the next master as well", "node", addr, "control-port", control, "err", err)
		}
		select {
		case <-time.After(sentinelRetry):
		case <-ctx.Done():
		}
	}
}

// isStillWatched reports whether a node still belongs to the group and has its control port
// there. If not, the next connection to it has it watched anew.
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

// longRequestWatch is what a node has reported so far.
type longRequestWatch struct {
	proxy   *Proxy
	addr    string
	control string
	runID   string
	last    protocol.LongRequest
	heardAt time.Time // when it last said something
}

// unheardLimit is how long a node of the group may say nothing before the proxy logs that.
const unheardLimit = 10 * time.Second

// listen passes on what the node reports until the connection ends.
func (w *longRequestWatch) listen(ctx context.Context) error {
	p := w.proxy
	c, err := dial.Dial(ctx, w.control, dial.Options{User: p.cfg.AuthUser, Password: p.cfg.AuthPass, Timeout: sentinelSilence, TLS: p.outward})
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
		p.setTrouble("control port "+w.control, "")
		if news || now != w.last {
			w.spread(now)
		}
	}
}

// spread tells the loops what the node has been executing for long.
func (w *longRequestWatch) spread(now protocol.LongRequest) {
	was := w.last
	w.last = now
	w.proxy.eachLoop(func(l *loop) {
		if was.Link != now.Link {
			l.noteLongRequest(protocol.LongRequest{Link: was.Link})
		}
		l.noteLongRequest(now)
		l.nodeAt(w.addr).executesLong = now.Link != ""
	})
}

// noteLongRequest notes which request of a connection executes for long; number 0: none does.
// The connection may be lost by now. A master that is being replaced clears no request: one that ends
// just too late to be acknowledged would hold the next master as long.
func (l *loop) noteLongRequest(r protocol.LongRequest) {
	if r.Link == "" {
		return
	}
	for _, s := range l.upstreamSets {
		for _, u := range slices.Concat([]*upstream{s.master}, s.replicas, s.dedicated) {
			stands := func(runID string) bool { return r.Number == 0 && u.leadsToMaster() && l.isReplaced(runID) }
			if uc := u.conn; uc != nil && uc.id == r.Link && !stands(uc.hello.RunID) {
				uc.longRequest = r.Number
			} else if lost := u.lost; lost != nil && lost.id == r.Link && !stands(lost.runID) {
				lost.longRequest = r.Number
			}
		}
	}
}

// isReplaced reports whether the sentinels have taken the role of master from a process.
func (l *loop) isReplaced(runID string) bool {
	t := l.topology
	return t != nil && (t.Phase == topology.Failover || t.Master.RunID != "" && t.Master.RunID != runID)
}

// controlAddr is the address of the control port of the node at addr.
func controlAddr(addr string, port int) string {
	host, _, _ := net.SplitHostPort(addr)
	return net.JoinHostPort(host, itoa(port))
}
