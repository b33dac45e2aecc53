package proxy

import (
	"context"
	"slices"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
)

// nodeLink is a blocking connection to a node, for background goroutines. It connects on first use and
// reconnects after an error.
type nodeLink struct {
	p    *Proxy
	addr string
	as   credentials
	conn *dial.Conn // nil while disconnected

	hello protocol.HelloReply // the node's HELLO reply; set only for the proxy's own user
}

// do sends one request and returns its reply, all before ctx's deadline.
func (l *nodeLink) do(ctx context.Context, args ...string) (resp.Value, error) {
	if err := l.connect(ctx); err != nil {
		return resp.Value{}, err
	}
	return l.conn.Do(ctx, args...)
}

// connect connects and logs in, unless the link has a connection that works.
func (l *nodeLink) connect(ctx context.Context) error {
	if l.conn != nil && l.conn.Broken() == nil {
		return nil
	}
	l.conn = nil
	c, err := dial.Dial(ctx, l.addr, dial.Options{User: l.as.user, Password: l.as.pass, TLS: l.p.clientTLS})
	if err != nil {
		return err
	}
	if l.as.login && l.as.pass == "" { // Dial skips AUTH for an empty password
		if _, err = c.Do(ctx, l.as.authArgs()...); err != nil {
			c.Close()
			return err
		}
	}
	if err := l.checkGroup(ctx, c); err != nil {
		c.Close()
		return err
	}
	l.conn = c
	return nil
}

// checkGroup returns an error if the address leads to a node of another group. It asks as the proxy's
// own user, since a client's user may lack the right.
func (l *nodeLink) checkGroup(ctx context.Context, c *dial.Conn) error {
	if l.as == l.p.own {
		v, _ := c.Do(ctx, protocol.HelloArgs(true, false)...) // identifying as a proxy in HOLDFAST HELLO also hides this connection's commands from MONITOR
		l.hello, _ = protocol.ParseHelloReply(v)              // empty from a plain Redis
		l.p.version.noteHello(l.hello)
		return l.p.source.CheckNode(l.addr, l.hello)
	}
	if l.p.source.GroupID() == "" {
		return nil
	}
	own := nodeLink{p: l.p, addr: l.addr, as: l.p.own}
	defer own.close()
	if err := own.connect(ctx); discovery.IsOtherGroup(err) {
		return err
	}
	return nil
}

func (l *nodeLink) close() {
	if l.conn != nil {
		l.conn.Close()
	}
}

// nodeLinks holds one goroutine's connections to nodes, by address. They log in as the proxy's own
// user.
type nodeLinks map[string]*nodeLink

// at returns the link to a node, creating it if necessary.
func (all nodeLinks) at(p *Proxy, addr string) *nodeLink {
	if all[addr] == nil {
		all[addr] = &nodeLink{p: p, addr: addr, as: p.own}
	}
	return all[addr]
}

// closeUnneeded closes the connections to nodes that are no longer polled: nodes that have left the
// group, and the master if it has no replicas.
func (all nodeLinks) closeUnneeded(t *topology.Topology) {
	for addr, l := range all {
		asked := t != nil && len(t.Replicas) > 0 && (addr == t.Master.Addr ||
			slices.ContainsFunc(t.Replicas, func(n topology.Node) bool { return n.Addr == addr }))
		if !asked {
			l.close()
			delete(all, addr)
		}
	}
}

func (all nodeLinks) close() {
	for _, l := range all {
		l.close()
	}
}

// Timing of the background connections to nodes and sentinels.
const (
	controlTimeout = 3 * time.Second
	controlRetry   = 250 * time.Millisecond
)
