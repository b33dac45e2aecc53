package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/controlport"
	"holdfast/backend/netio"
	"holdfast/backend/netio/admin"
	"holdfast/backend/netio/admission"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// ports holds the listeners of the node.
type ports struct {
	*engine.State

	server  *netio.Server // for clients and replicas
	control *controlport.Server
	admin   *admin.Server   // HTTP server for /metrics and /healthz
	slots   admission.Table // enforces the connection limit, which the data and control ports share
	group   *netio.GroupTLS // nil without tls-group-ca
	tls     atomic.Pointer[tlsContexts]

	unwatchTLS func() // ends the watch on the files of tls; guarded by the engine lock
}

// listen opens the control port before the data port, so that the sentinels can control every node
// that clients can reach.
func (n *Node) listen(cfg *conf.NodeConfig) error {
	addrs := listenAddrs(cfg)
	if len(addrs) == 0 {
		return errors.New("Configured to not listen anywhere, exiting.")
	}
	if err := n.ports.loadTLS(cfg); err != nil {
		return fmt.Errorf("Failed to configure TLS. Check logs for more info: %w", err)
	}
	n.ports.server = netio.NewServer(netio.Options{
		Addrs: addrs, UnixPerm: os.FileMode(cfg.UnixPerm), TLS: n.ports.serverTLS,
		Group: n.ports.group, Accept: n.accept, KeepAlive: cfg.TCPKeepalive, Log: n.Log,
		Loops: loopCount(cfg.EventLoops, runtime.GOMAXPROCS(0)),
	})
	err := n.startAdmin()
	if err != nil {
		return err
	}
	if n.ports.control, err = n.listenControl(); err != nil {
		n.ports.admin.Close()
		return err
	}
	if err = n.ports.server.Start(); err != nil {
		n.Log.Warn(fmt.Sprintf("Failed listening on port %d (tcp), aborting.", cfg.Port))
		n.ports.control.Close()
		n.ports.admin.Close()
	}
	return err
}

// loopCount returns the number of event loops. The default takes a quarter of the cores: a proxy on the same machine
// takes half, and replication and the files need the rest. More than four loops would wait for the engine lock.
func loopCount(configured, cores int) int { return cmp.Or(configured, min(max(cores/4, 1), 4)) }

// fitClients makes sure that there are file descriptors for maxclients clients. If there are not,
// it lowers the setting.
func (p *ports) fitClients(maxclients int) error {
	fit, err := netio.FitFileLimit(maxclients, 0, p.Log)
	if err != nil || fit == maxclients {
		return err
	}
	return p.Settings.Put(conf.Pair{Name: "maxclients", Value: strconv.Itoa(fit)})
}

// fitMoreClients makes sure that there are enough file descriptors when CONFIG SET raises maxclients.
// Unlike fitClients, it returns an error instead of lowering the setting.
func (p *ports) fitMoreClients(maxclients int) error {
	if maxclients <= p.Config().MaxClients {
		return nil
	}
	fit, err := netio.FitFileLimit(maxclients, 0, p.Log)
	if err == nil && fit < maxclients {
		err = fmt.Errorf("The operating system is not able to handle the specified number of clients, try with %d", fit)
	}
	if err != nil {
		return &conf.SetError{Name: "maxclients", Err: err}
	}
	return nil
}

// Errors of CONFIG SET port, bind and tls-*, worded as in Redis.
var (
	errPort = errors.New("Unable to listen on this port. Check server logs.")
	errBind = errors.New("Failed to bind to specified addresses.")
	errTLS  = errors.New("Unable to update TLS configuration. Check server logs.")
)

// rebind changes the addresses of the data port while the node runs. The control port stays
// where it is, because the sentinels would not find it elsewhere.
func (p *ports) rebind(next *conf.NodeConfig, changed []string) error {
	name, refusal := "bind", errBind
	for _, port := range []string{"port", "tls-port"} {
		if slices.Contains(changed, port) {
			name, refusal = port, errPort
		}
	}
	if name == "bind" && !slices.Contains(changed, name) || p.server == nil {
		return nil
	}
	if err := p.server.Listen(listenAddrs(next)); err != nil {
		p.Log.Warn(err.Error())
		return &conf.SetError{Name: name, Err: refusal}
	}
	return nil
}

// close closes all ports and all connections. It may be called again.
func (p *ports) close() error {
	p.admin.Close()
	if p.control != nil {
		p.control.Close()
	}
	if p.server == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return errors.Join(p.server.Stop(ctx), p.server.Wait())
}

// listenAddrs converts bind, the ports and unixsocket to netio's addresses.
func listenAddrs(cfg *conf.NodeConfig) []string {
	var out []string
	scheme := "tcp://"
	if cfg.TLS.GroupCA != "" {
		scheme = "group://"
	}
	for _, host := range bindable(cfg) {
		if cfg.Port != 0 {
			out = append(out, scheme+net.JoinHostPort(host, strconv.Itoa(cfg.Port)))
		}
		if cfg.TLS.Port != 0 {
			out = append(out, "tls://"+net.JoinHostPort(host, strconv.Itoa(cfg.TLS.Port)))
		}
	}
	if cfg.UnixSocket != "" {
		out = append(out, "unix://"+cfg.UnixSocket)
	}
	return out
}

// bindable returns the addresses in the bind directive, except optional ones (prefixed with "-") that
// this machine does not have.
func bindable(cfg *conf.NodeConfig) []string {
	var out []string
	for _, a := range cfg.BindAddrs() {
		if a.Optional {
			ln, err := netio.ListenTCP(a.Join(0), 0)
			if err != nil {
				continue
			}
			ln.Close()
		}
		out = append(out, a.Host)
	}
	return out
}

// accept creates the session of a new client.
func (n *Node) accept(c *netio.Conn) netio.Session {
	n.Mu.LockDuringScript()
	defer n.Mu.Unlock()
	cfg := n.Config()
	n.Counters.Connections++
	if n.protected(c.RemoteAddr()) {
		n.Counters.Rejected++
		c.Write([]byte(protectedText))
		return nil
	}
	rights := rightsOf(c.Bearer())
	if isRevoked(n, rights.token) { // no error reply: the proxy must try again if this node has yet to learn of its token
		n.Counters.Rejected++
		return nil
	}
	if l := c.Loop(); l.OnTurnEnd == nil {
		l.OnFlush = n.aof.Durable.CatchUp
		l.OnTurnEnd = func() { loopState(l).endTurn(n, l) }
	}
	now := time.Now().UnixMilli()
	s := &session{
		node: n, conn: c, id: n.clients.nextID(), proto: 2, created: now, lastActive: now,
		addr: c.RemoteAddr().String(), localAddr: c.LocalAddr().String(), proxy: rights,
	}
	s.slot = n.ports.slots.Admit(cfg.MaxClients, func() { c.Loop().Post(s.reject) })
	s.logOut()
	logInByCertificate(s)
	n.clients.all.Put(s.id, s)
	s.countMemory()
	return s
}

const protectedText = "-DENIED Redis is running in protected mode because protected mode is enabled and no password is set for the default user. " +
	"In this mode connections are only accepted from the loopback interface. " +
	"Set requirepass, HOLDFAST_PASSWORD or a password of the default user, or protected-mode no where the network is trusted.\r\n"

// protected reports whether protected mode refuses a peer.
func (n *Node) protected(peer net.Addr) bool {
	return n.Config().ProtectedMode && n.users.Default().NoPass() && !local(peer)
}

func local(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}

// opening classifies a peer by the first requests on its connection.
type opening uint8

const (
	openingIncomplete opening = iota
	openingComponent          // the requests may come from a sentinel, a replica or a proxy
	openingClient
)

// classifyOpening decides whether a connection that arrived after maxclients was reached is from an
// ordinary client, or may be from a sentinel, replica or proxy. These components may send AUTH on its
// own, but send PING only together with HOLDFAST or REPLCONF.
func classifyOpening(in []byte) opening {
	var parser resp.Requests
	verdict := openingComponent
	for rest := in; len(rest) > 0; {
		args, size, err := parser.Next(rest)
		if err == nil && size == 0 && len(in) < resp.MaxInline {
			return openingIncomplete
		}
		if len(args) == 0 {
			return openingClient
		}
		switch strings.ToLower(string(args[0])) {
		case "holdfast", "replconf":
			return openingComponent
		case "auth":
		case "ping":
			verdict = openingClient
		default:
			return openingClient
		}
		rest = rest[size:]
	}
	return verdict
}

// screen reports whether to execute the input of a connection that arrived after maxclients was
// reached. If the input shows that the peer is an ordinary client, the connection is rejected unless
// there is now room for it.
func (s *session) screen(in []byte) bool {
	verdict := classifyOpening(in)
	if verdict != openingClient {
		return verdict != openingIncomplete
	}
	s.node.Mu.LockDuringScript()
	admitted := !s.closing && s.becomeClient()
	s.node.Mu.Unlock()
	if !admitted {
		s.reject()
	}
	return admitted
}

// reject closes a connection that exceeds the node's connection limit. It runs on the connection's event
// loop.
func (s *session) reject() {
	n := s.node
	n.Mu.LockDuringScript()
	defer n.Mu.Unlock()
	switch {
	case s.slot.Class() != admission.Unidentified:
		n.Log.Warn("Out of file descriptors: closing a connection to keep the group connected (nodes and sentinels need descriptors to reach each other). Increase 'ulimit -n'", "addr", s.addr)
		s.conn.Close()
	case !s.closing:
		n.Counters.Rejected++
		s.sendHere(resp.AppendError(nil, admission.Full), 0, 0)
		s.closeAfterReplies()
	}
	s.forget()
}
