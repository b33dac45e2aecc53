package backend

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/controlport"
	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/script"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

const (
	controlIdle   = 10 * time.Minute // a silent connection is closed
	controlWrite  = 5 * time.Second
	controlBuffer = 64 << 10 // no request is larger
)

// listenControl opens the control port on every address on which the node serves clients.
func (n *Node) listenControl() (*controlport.Server, error) {
	cfg := n.cfg()
	port := cfg.EffectiveControlPort()
	if port > 65535 {
		return nil, fmt.Errorf("control-port would be %d (port %d + 10000): set control-port to a free port below 65536", port, cfg.Port)
	}
	var addrs []string
	for _, host := range bindable(cfg) {
		addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	return controlport.Listen(addrs, controlport.Config{TLS: n.ports.controlTLS, Refuse: n.protected, Serve: n.serveControl, Log: n.log})
}

// serveControl answers the requests of one connection until the peer closes it, is silent for too long,
// or an error occurs. It takes the engine lock only for commands that change something, so a node that is
// busy with a long command still answers its probes.
func (n *Node) serveControl(conn net.Conn) {
	s := controlSession{node: n, addr: conn.RemoteAddr().String(), user: n.users.Default(), authed: n.users.Open()}
	defer n.group.logins.forget(&s)
	buf := make([]byte, 0, 4096)
	for {
		_ = conn.SetReadDeadline(time.Now().Add(controlIdle))
		if len(buf) == cap(buf) {
			if len(buf) >= controlBuffer {
				return
			}
			buf = append(buf, 0)[:len(buf)]
		}
		got, err := conn.Read(buf[len(buf):cap(buf)])
		if err != nil {
			return
		}
		buf = buf[:len(buf)+got]
		took, out, err := s.answer(buf)
		_ = conn.SetWriteDeadline(time.Now().Add(controlWrite))
		_, werr := conn.Write(out)
		n.restartIfDue()
		if err != nil || werr != nil {
			return
		}
		if s.watches {
			s.watch(conn)
			return
		}
		buf = buf[:copy(buf, buf[took:])]
	}
}

// controlSession is one connection to the control port.
type controlSession struct {
	node    *Node
	parser  resp.Requests
	addr    string
	user    *acl.User
	authed  bool
	login   acl.Login // how the peer has logged in
	out     []byte
	watches bool // the last request was HOLDFAST WATCH

	knowsProgress bool // the peer has declared protocol.CapProgress
}

func (s *controlSession) answer(in []byte) (took int, out []byte, err error) {
	s.out = s.out[:0]
	for {
		args, size, err := s.parser.Next(in[took:])
		if err != nil {
			return took, resp.AppendError(s.out, "ERR "+err.Error()), err
		}
		if size == 0 {
			return took, s.out, nil
		}
		took += size
		if len(args) > 0 {
			s.dispatch(args)
		}
	}
}

func (s *controlSession) dispatch(args [][]byte) {
	name := strings.ToLower(string(args[0]))
	switch {
	case name == "auth" && len(args) <= 3 && len(args) > 1:
		name := []byte(acl.DefaultName)
		if len(args) == 3 {
			name = args[1]
		}
		user := s.node.users.Login(name, args[len(args)-1])
		if user == nil {
			s.noteFailedLogin(args[0], name)
			s.fail(wrongPass)
			return
		}
		s.user, s.authed, s.login = user, true, acl.LoginOf(string(name), string(args[len(args)-1]))
		s.out = resp.AppendSimple(s.out, "OK")
	case !s.authed && !s.node.users.Open():
		s.fail(noAuth)
	case !s.allowed(args):
		s.fail("NOPERM User " + s.user.Name() + " has no permissions to run the '" + name + "' command")
	case name == "ping":
		s.out = resp.AppendSimple(s.out, "PONG")
	case name == "info":
		if n := s.node; n.mu.TryLock() {
			n.takeFiguresFor(args[1:])
			n.mu.Unlock()
		}
		s.out = resp.AppendBulkString(s.out, s.node.info(args[1:]))
	case name == "script" && len(args) == 2 && strings.EqualFold(string(args[1]), "kill"):
		// Unlike on the data port, it works before busy-reply-threshold.
		if problem := s.node.scripts.Kill(script.AnyKind); problem != "" {
			s.fail(problem)
			return
		}
		s.out = resp.AppendSimple(s.out, "OK")
	case name == "holdfast" && len(args) > 1:
		s.holdfast(texts(args[1:]))
	default:
		s.fail("ERR unknown command '" + clip(args[0]) + "' on the control port: it serves PING, INFO, AUTH, SCRIPT KILL and HOLDFAST")
	}
}

// allowed reports whether the user may run a command of the control port. None of these names keys
// or channels.
func (s *controlSession) allowed(args [][]byte) bool {
	c := command.Find(args)
	return c == nil || s.user.Check(c, args).OK()
}

func texts(args [][]byte) []string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = string(a)
	}
	return out
}

func (s *controlSession) fail(text string) { s.out = resp.AppendError(s.out, text) }

// holdfast carries out one native command. The package documentation describes them.
func (s *controlSession) holdfast(args []string) {
	switch name := strings.ToLower(args[0]); {
	case name == "hello" && len(args) > 1:
		s.knowsProgress = protocol.Declares(args[1:], protocol.CapProgress)
		s.out = s.node.helloReply().AppendTo(s.out)
	case name == "watch" && len(args) == 1:
		s.watches = true
		s.node.group.logins.note(s)
	case name == "by" && len(args) > 2:
		s.holdfastBy(args)
	case name == "hello" || name == "watch" || name == "by":
		s.fail("ERR wrong number of arguments for 'holdfast|" + name + "' command")
	default:
		s.request(args, member.Order{})
	}
}

// holdfastBy carries out a command on behalf of a founding of sentinels: HOLDFAST BY founding [FORCE]
// command argument…
func (s *controlSession) holdfastBy(args []string) {
	founding, force, args := protocol.CutFounding(args)
	name := strings.ToLower(args[0])
	switch inner := [][]byte{[]byte("holdfast"), []byte(name)}; {
	case name == "by" || name == "hello":
		s.fail("ERR HOLDFAST " + strings.ToUpper(name) + " is not done on behalf of anybody")
	case !s.allowed(inner):
		s.fail("NOPERM User " + s.user.Name() + " has no permissions to run the 'holdfast|" + name + "' command")
	case name == "watch":
		s.holdfast(args)
	default:
		s.request(args, member.Order{Founding: founding, Force: force})
	}
}

// request carries out a sentinel's request.
func (s *controlSession) request(args []string, order member.Order) {
	r, err := protocol.ParseRequest(args)
	if err == nil {
		r.KnowsProgress = s.knowsProgress
		order.Epoch, order.Changes = r.Epoch, r.Command != protocol.Probe && r.Command != protocol.Retain
		err = s.obey(&r, order)
	}
	if err != nil {
		s.fail(err.Error())
	}
}

// obey checks that the node may carry out a request, and does so.
func (s *controlSession) obey(r *protocol.Request, order member.Order) error {
	n := s.node
	p := n.roleSnapshot.Load().Promise
	if p.Group != "" && p.Group != r.Group {
		return fmt.Errorf("%w: %s", errWrongGroup, p.Group)
	}
	if err := n.group.founding.Admit(order, p, time.Now()); err != nil {
		return err
	}
	n.group.seeking.hear()
	promises := r.Command == protocol.Seal || r.Command == protocol.Promote || r.Command == protocol.Follow
	if (r.Command == protocol.Sentinels || promises && r.Epoch > p.Epoch) && n.disk.Hangs() {
		return errDiskHangs
	}
	switch r.Command {
	case protocol.Probe:
		n.group.logins.note(s)
		s.out = n.probe(r).AppendTo(s.out)
		return nil
	case protocol.Sentinels:
		n.group.takeSentinels(r.Group, r.Name, r.Addrs)
		return s.ok(nil)
	case protocol.Retain:
		n.stream.Backlog().Retain(r.Needs)
		return s.ok(nil)
	case protocol.EndScript:
		return s.ok(n.endScript(r.Epoch))
	}
	return s.changeRole(r)
}

// changeRole carries out the requests that need the engine.
func (s *controlSession) changeRole(r *protocol.Request) error {
	n := s.node
	if err := n.freeEngine(r.Command); err != nil {
		return err
	}
	if !n.fitness.obeysWhileLoading(r.Command) && n.loading.Load() {
		if r.Command == protocol.Seal && r.Epoch > n.roleSnapshot.Load().Epoch {
			n.cancelRewind(r.Epoch)
		}
		// The position of the data is not known yet. The leader must not take it for an empty node.
		return errLoading
	}
	holders := repl.Holders{Version: r.HoldersVersion, N: r.N, Members: r.Members}
	switch r.Command {
	case protocol.Seal:
		return s.seal(r)
	case protocol.Promote:
		return s.ok(n.promote(r.Group, r.Epoch, r.RunID, holders))
	case protocol.Follow:
		return s.ok(n.follow(r.Group, r.Epoch, r.Host, r.Port))
	case protocol.Holders:
		return s.ok(n.changeHolders(r.Group, r.Epoch, holders))
	}
	offset, err := n.drain(r.Group, r.Epoch)
	if err == nil {
		s.out = resp.AppendInt(s.out, int64(offset))
	}
	return err
}

func (s *controlSession) seal(r *protocol.Request) error {
	n := s.node
	err := n.seal(r.Group, r.Epoch)
	if n.endless.restarts.Load() {
		return errRestarts // the position counts data that the node gives up
	}
	if err != nil {
		return err
	}
	reply := n.sealReply()
	if err := sealForReleased(reply); err != nil && !r.KnowsProgress {
		return err
	}
	if r.Rename {
		n.takeNewNames("another node has sealed under this incarnation")
		reply.Incarnation = n.group.incarnation()
	}
	if r.KnowsProgress {
		reply.Predecessors = n.group.predecessors()
	}
	s.out = reply.AppendTo(s.out)
	return nil
}

// ok replies OK if a request was carried out.
func (s *controlSession) ok(err error) error {
	if err == nil {
		s.out = resp.AppendSimple(s.out, "OK")
	}
	return err
}
