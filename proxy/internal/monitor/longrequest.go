package monitor

import (
	"context"
	"slices"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// A node that has died cannot tell what it was executing. So the proxy keeps a connection to the
// control port of each Holdfast node that it uses, on which the node reports long-running requests
// while they execute (HOLDFAST WATCH). If the data connection is lost with a reported request in
// flight, that request is suspected of having crashed the node.

// LongRequest is a change in what the node at Addr reports. A report without a Link means that no request runs
// long. Both are empty when the connection to the control port is lost.
type LongRequest struct {
	Addr     string
	Was, Now protocol.LongRequest
}

// WatchLongRequests starts a goroutine that receives reports of long-running requests from the node at
// addr, for as long as the node is in the group. It does nothing if the node is already watched.
func (m *Monitor) WatchLongRequests(addr string, controlPort int) {
	control := m.source.ControlAddr(addr, controlPort)
	if m.cfg.AuthUser == protocol.TokenUser { // the control port refuses a token's certificate
		control = addr
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watched[addr] == control {
		return
	}
	m.watched[addr] = control
	m.tasks.Go(func(ctx context.Context) { m.runLongRequestWatch(ctx, addr, control) })
}

func (m *Monitor) runLongRequestWatch(ctx context.Context, addr, control string) {
	h := longRequestWatch{m: m, addr: addr, control: control, heardAt: time.Now()}
	for m.isStillWatched(addr, control) {
		err := h.listen(ctx)
		m.loops.NoteLongRequest(LongRequest{Addr: addr})
		if ctx.Err() != nil {
			return
		}
		// Warn only after unheardLimit. By then a dead node would have been marked as down, so the
		// problem is specific to the control port.
		if time.Since(h.heardAt) > unheardLimit && m.source.SetError("control port "+control, err.Error()) {
			m.log.Warn("cannot connect to node's control port: a request that hangs a master may be sent to the next master as well, because nodes report such requests on that port. Check that the proxy can reach it", "node", addr, "control-port", control, "err", err)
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
func (m *Monitor) isStillWatched(addr, control string) bool {
	t := m.group.Current()
	isUp := func(n topology.Node) bool { return n.Addr == addr && n.Up }
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watched[addr] != control {
		return false
	}
	if t.Master.Addr != addr && !slices.ContainsFunc(t.Replicas, isUp) {
		delete(m.watched, addr)
		return false
	}
	return true
}

// longRequestWatch follows one node's reports of long-running requests.
type longRequestWatch struct {
	m       *Monitor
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
	m := w.m
	c, err := client.Dial(ctx, w.control, client.Options{User: m.cfg.AuthUser, Password: m.cfg.AuthPass, Timeout: controlTimeout, TLS: m.nodes.TLS})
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
		m.source.SetError("control port "+w.control, "")
		if news || now != w.last {
			m.loops.NoteLongRequest(LongRequest{w.addr, w.last, now})
			w.last = now
		}
	}
}
