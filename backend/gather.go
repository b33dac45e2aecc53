package backend

import (
	"net"
	"regexp"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/clients/relay"
	"holdfast/backend/internal/commands"
)

// deadMachineMS is how long a proxy's kernel may leave a question unacknowledged. Without it, a dead machine would delay
// every CLIENT LIST for many minutes.
const deadMachineMS = 5000

// proxyWord matches an ID or a name that is safe in CLIENT LIST and in an error reply.
var proxyWord = regexp.MustCompile(`^[\w.:%+\[\]-]{1,100}$`)

// nativeEnlist implements HOLDFAST ENLIST id name. A token's proxy cannot choose its ID or its host, or it could
// answer in place of a missing proxy.
func nativeEnlist(s *session, x *commands.Ctx) {
	p := &relay.Proxy{ID: string(x.Args[2]), Name: string(x.Args[3]), Send: func(b []byte) { s.send(b, 0, 0) }}
	if !s.native || s.enlisted != nil || !proxyWord.MatchString(p.ID) || !proxyWord.MatchString(p.Name) {
		x.Err("ERR HOLDFAST ENLIST takes an ID and an address, once, after HOLDFAST HELLO 1 PROXY")
		return
	}
	if s.proxy.token != "" {
		host, _, _ := net.SplitHostPort(s.addr)
		_, port, _ := net.SplitHostPort(p.Name)
		p.ID, p.Name = s.conn.Bearer().ProxyID(), net.JoinHostPort(host, port)
	}
	_ = unix.SetsockoptInt(s.conn.Fd(), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, deadMachineMS) // fails on a Unix socket
	s.enlisted = p
	x.Strings([]string{s.node.clients.proxies.Enlist(p), p.ID, p.Name})
}

// nativeGather implements HOLDFAST GATHER key ticket step command [argument …]. It arrives on a link that is logged in
// as the client's user. What a user may do only as a proxy does not count.
func nativeGather(s *session, x *commands.Ctx) {
	request := x.Args[5:]
	h := s.node.commands.lookup(request)
	if h == nil || !h.cmd.ArityOK(len(request)) || !s.user.Check(h.cmd, request).OK() || s.user.OnlyProxy(h.cmd) {
		x.Err("NOPERM User " + s.user.Name() + " may not send this request to the proxies")
	} else if asked, enlisted := s.node.clients.proxies.Ask(string(x.Args[2]), string(x.Args[3]), texts(x.Args[4:])); enlisted {
		x.Strings(asked)
	} else {
		x.Err("NOTENLISTED the master has lost its connection to this proxy")
	}
}

// nativeAnswer implements HOLDFAST ANSWER serial kind text.
func nativeAnswer(s *session, x *commands.Ctx) {
	if s.enlisted == nil {
		x.Err("ERR HOLDFAST ANSWER needs HOLDFAST ENLIST first")
		return
	}
	s.node.clients.proxies.Answer(s.enlisted, string(x.Args[2]), string(x.Args[3]), string(x.Args[4]))
	x.OK()
}
