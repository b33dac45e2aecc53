package backend

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/group/controlport"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/script"
	"holdfast/backend/netio/admission"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

const (
	controlIdle   = 10 * time.Minute // time after which an idle connection is closed
	controlWrite  = 5 * time.Second
	controlBuffer = 128 << 10 // maximum request size, in bytes; HOLDFAST TOKENS can be the largest
)

// listenControl opens the control port on every address on which the node serves clients.
func (n *Node) listenControl() (*controlport.Server, error) {
	cfg := n.Config()
	port := cfg.EffectiveControlPort()
	if port > 65535 {
		return nil, fmt.Errorf("control-port would be %d (port %d + 10000): set control-port to a free port below 65536", port, cfg.Port)
	}
	var addrs []string
	for _, host := range bindable(cfg) {
		addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	return controlport.Listen(addrs, controlport.Config{TLS: n.ports.controlTLS, Refuse: n.refusesControl, Slots: &n.ports.slots, Serve: n.serveControl, Log: n.Log})
}

// refusesControl reports whether the control port turns a peer away. At a node that serves only TLS, a plain control
// port would let other hosts bypass the encryption and the check of their certificates.
func (n *Node) refusesControl(peer net.Addr) bool {
	cfg := n.Config()
	bypassesTLS := cfg.Port == 0 && cfg.TLS.Port != 0 && n.ports.controlTLS() == nil
	return n.protected(peer) || bypassesTLS && !local(peer)
}

// serveControl answers the requests on one connection to the control port until the peer closes it, is
// silent for too long, or an error occurs. It waits for the engine lock only for commands that change
// something, so a node that is busy with a long command still answers the sentinels' health probes.
func (n *Node) serveControl(conn net.Conn, slot *admission.Slot) {
	s := controlSession{node: n, slot: slot, addr: conn.RemoteAddr().String(), local: conn.LocalAddr().String(), user: n.users.Default(), authed: n.users.Open()}
	defer n.logins.forget(&s)
	defer s.declare(false)
	defer n.roles.SoleSentinel.Closed(&s)
	defer n.shutdown.farewell.remove(conn)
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
		if s.knowsDamage && s.downAfter > 0 { // a sentinel of 0.5.0 or later
			n.shutdown.farewell.add(conn)
		}
		_ = conn.SetWriteDeadline(time.Now().Add(controlWrite))
		_, werr := conn.Write(out)
		if n.watchdog.RestartDue() { // only now, so that the restart cannot truncate the reply
			n.life.fail(ErrRestart)
		}
		if err != nil || werr != nil {
			return
		}
		if s.watches {
			s.watch(conn, "")
			return
		}
		buf = buf[:copy(buf, buf[took:])]
	}
}

// controlSession is one connection to the control port.
type controlSession struct {
	node    *Node
	slot    *admission.Slot
	parser  resp.Requests
	addr    string
	local   string // the address at which the peer has reached this node
	user    *acl.User
	authed  bool
	login   acl.Login // credentials with which the peer has authenticated
	out     []byte
	watches bool // the last request was HOLDFAST WATCH

	knowsProgress bool // the peer announced the capability protocol.CapProgress in HOLDFAST HELLO
	knowsMachines bool // the same for protocol.CapMachines
	knowsZones    bool // the same for protocol.CapZones
	knowsDamage   bool // the same for protocol.CapRelease050

	downAfter time.Duration // the down-after-milliseconds that a sentinel has named in HOLDFAST HELLO, or 0
}

func (s *controlSession) answer(in []byte) (took int, out []byte, err error) {
	s.out = s.out[:0]
	for {
		s.parser.Unauthenticated = !s.authed && !s.node.users.Open()
		args, size, err := s.parser.Next(in[took:])
		if err != nil {
			return took, resp.AppendError(s.out, "ERR "+err.Error()), err
		}
		if size == 0 {
			return took, s.out, nil
		}
		took += size
		switch {
		case len(args) == 0:
		case resp.IsHTTP(args[0]):
			return took, s.out, resp.ProtocolError("HTTP request")
		default:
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
		s.user, s.authed, s.login = user, true, acl.LoginOf(user.Name(), string(args[len(args)-1]))
		s.out = resp.AppendSimple(s.out, "OK")
	case !s.authed && !s.node.users.Open():
		s.fail(noAuth)
	case !s.allowed(args):
		s.fail("NOPERM User " + s.user.Name() + " has no permissions to run the '" + name + "' command")
	case name == "ping":
		s.out = resp.AppendSimple(s.out, "PONG")
	case name == "info":
		if n := s.node; n.Mu.TryLock() {
			n.collectStatsFor(args[1:])
			n.Mu.Unlock()
		}
		s.out = resp.AppendBulkString(s.out, s.node.info(s.user, args[1:]))
	case name == "script" && len(args) == 2 && strings.EqualFold(string(args[1]), "kill"):
		// On the control port, SCRIPT KILL works even before the script has exceeded
		// busy-reply-threshold.
		if problem := s.node.scripts.Kill(script.AnyKind); problem != "" {
			s.fail(problem)
			return
		}
		s.out = resp.AppendSimple(s.out, "OK")
	case name == "holdfast" && len(args) > 1:
		s.slot.Identify(admission.Member)
		s.holdfast(texts(args[1:]))
	default:
		s.fail("ERR unknown command '" + clip(args[0]) + "' on the control port: it serves PING, INFO, AUTH, SCRIPT KILL and HOLDFAST")
	}
}

// allowed reports whether the session's ACL user may run a command. No command of the control port
// takes keys or channels.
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

// holdfast executes a HOLDFAST subcommand. docs/internals/protocol.md describes them.
func (s *controlSession) holdfast(args []string) {
	switch name := strings.ToLower(args[0]); {
	case name == "hello" && len(args) > 1:
		s.declare(protocol.Declares(args[1:], protocol.CapProgress))
		s.knowsMachines = protocol.Declares(args[1:], protocol.CapMachines)
		s.knowsZones = protocol.Declares(args[1:], protocol.CapZones)
		s.knowsDamage = protocol.Declares(args[1:], protocol.CapRelease050)
		s.downAfter = protocol.DeclaredDownAfter(args[1:])
		hello := s.node.helloReply()
		if s.knowsMachines {
			hello.Announced = s.node.joiner.AnnouncedAddr()
		}
		s.out = hello.AppendTo(s.out)
	case name == "watch" && len(args) == 1:
		s.watches = true
		s.slot.Identify(admission.Proxy)
		s.node.logins.note(s, neededByProxies)
	case name == "by" && len(args) > 2:
		s.holdfastBy(args)
	case name == "hello" || name == "watch" || name == "by":
		s.fail("ERR wrong number of arguments for 'holdfast|" + name + "' command")
	default:
		s.request(args, datadir.Order{})
	}
}

// declare records whether the peer has the capability protocol.CapProgress, and keeps count of the
// connections that do.
func (s *controlSession) declare(knowsProgress bool) {
	switch count := &s.node.shutdown.departure.sentinels; {
	case knowsProgress && !s.knowsProgress:
		count.Add(1)
	case !knowsProgress && s.knowsProgress:
		count.Add(-1)
	}
	s.knowsProgress = knowsProgress
}

// holdfastBy implements HOLDFAST BY founding [FORCE] command [argument ...], with which a sentinel sends a command. The
// node checks the founding by the rules of datadir.Founding.
func (s *controlSession) holdfastBy(args []string) {
	founding, force, args := protocol.CutFounding(args)
	name := strings.ToLower(args[0])
	switch inner := [][]byte{[]byte("holdfast"), []byte(name)}; {
	case name == "by" || name == "hello":
		s.fail("ERR HOLDFAST " + strings.ToUpper(name) + " cannot be used with HOLDFAST BY")
	case !s.allowed(inner):
		s.fail("NOPERM User " + s.user.Name() + " has no permissions to run the 'holdfast|" + name + "' command")
	case name == "watch":
		s.holdfast(args)
	default:
		s.request(args, datadir.Order{Founding: founding, Force: force})
	}
}

// advisory lists the requests with which other sentinels cannot take the node over.
var advisory = []protocol.Command{protocol.Probe, protocol.Retain, protocol.Nodes, protocol.Resyncs, protocol.Release, protocol.Features}

// request executes a sentinel's request.
func (s *controlSession) request(args []string, order datadir.Order) {
	r, err := protocol.ParseRequest(args)
	if err == nil {
		r.KnowsProgress, r.KnowsMachines, r.KnowsZones = s.knowsProgress, s.knowsMachines, s.knowsZones
		order.Epoch, order.Changes = r.Epoch, !slices.Contains(advisory, r.Command)
		err = s.obey(&r, order)
	}
	if err != nil {
		s.fail(err.Error())
	}
}

// obey executes a sentinel's request, after checking that the sentinel belongs to this node's group
// and that the node may accept the request.
func (s *controlSession) obey(r *protocol.Request, order datadir.Order) error {
	n := s.node
	p := n.SharedRole.Load().Promise
	if p.Group != "" && p.Group != r.Group {
		return fmt.Errorf("%w: %s", role.ErrWrongGroup, p.Group)
	}
	if err := n.roles.Founding.Admit(order, p, time.Now()); err != nil {
		return err
	}
	if p.Founding != "" && order.Founding == p.Founding && !order.Force && r.Command != protocol.Release {
		if err := n.roles.SoleSentinel.Admit(s, len(n.joiner.Sentinels().Addrs), time.Now()); err != nil {
			return err
		}
	}
	n.joiner.NoteContact()
	promises := r.Command == protocol.Seal || r.Command == protocol.Promote || r.Command == protocol.Follow
	if (r.Command == protocol.Sentinels || r.Command == protocol.Release || promises && r.Epoch > p.Epoch) && n.disk.Hangs() {
		return errDiskHangs
	}
	switch r.Command {
	case protocol.Probe:
		n.logins.note(s, neededBySentinels)
		if s.downAfter > 0 { // only now is the sender known to lead this node's sentinels
			n.links.dead.SetLimit(s.downAfter)
			n.readLease.setDownAfter(s.downAfter)
		}
		s.out = n.probe(r).AppendTo(s.out)
		return nil
	case protocol.Sentinels:
		n.joiner.SetSentinels(r.Group, r.Name, r.Addrs)
		if n.tokens.Founding() != order.Founding { // these sentinels could not revoke the tokens
			learnTokens(n, datadir.TokenList{})
		}
		return s.ok(nil)
	case protocol.Tokens:
		learnTokens(n, datadir.TokenList{Founding: order.Founding, Version: r.TokensVersion, IDs: r.Tokens})
		return s.ok(nil)
	case protocol.Nodes:
		n.joiner.SetNodes(r.Addrs, s.local)
		return s.ok(nil)
	case protocol.Resyncs:
		n.Feeds.LimitResyncs(r.Limit)
		return s.ok(nil)
	case protocol.Features:
		n.features.Learn(r.Features)
		return s.ok(nil)
	case protocol.Release:
		if n.tokens.Founding() == order.Founding {
			learnTokens(n, datadir.TokenList{})
		}
		return s.ok(n.roles.Release(order.Founding))
	case protocol.Retain:
		n.Stream.Backlog().Retain(r.Needs)
		n.observer.ready.catchUp.Report(r.Needs)
		return s.ok(nil)
	case protocol.EndScript:
		if r.Stuck {
			return s.ok(n.watchdog.EndCommand(r.Epoch))
		}
		return s.ok(n.watchdog.EndScript(r.Epoch))
	}
	return s.awaitRoleChange(r)
}

// awaitRoleChange runs changeRole, but stops waiting for it when slow reads delay it. The change may
// outlive this call, so it writes its reply to a session of its own.
func (s *controlSession) awaitRoleChange(r *protocol.Request) error {
	n, own := s.node, &controlSession{node: s.node, knowsDamage: s.knowsDamage}
	if err := n.watchdog.FreeEngine(); err != nil {
		n.observer.vitals.Waiters.NoteRefusal()
		return err
	}
	err := n.observer.vitals.Waiters.Obey(func() error { return own.changeRole(r) }, n.Tasks.Go, n.observer.vitals.Delays)
	if err == nil {
		s.out = append(s.out, own.out...)
	}
	return err
}

// changeRole executes the sentinel requests that need the engine lock: SEAL, PROMOTE, FOLLOW, HOLDERS
// and DRAIN.
func (s *controlSession) changeRole(r *protocol.Request) error {
	n := s.node
	if err := n.features.BeginOrder(r.Command); err != nil {
		return err
	}
	defer n.features.EndOrder()
	if !n.Fitness.ObeysWhileLoading(r.Command) && n.Loading.Load() {
		if r.Command == protocol.Seal && r.Epoch > n.SharedRole.Load().Epoch {
			n.cancelRewind(r.Epoch)
		}
		// The node does not know its replication position until it has loaded its data. It returns an
		// error so that the sentinel leader does not mistake it for an empty node.
		return errLoading
	}
	holders := repl.Holders{Version: r.HoldersVersion, N: r.N, Members: r.Members}
	switch r.Command {
	case protocol.Seal:
		return s.seal(r)
	case protocol.Promote:
		if n.shutdown.begun() && n.SharedRole.Load().Kind != role.Master {
			return fmt.Errorf("%s %w", protocol.NotMaster, errEnding)
		}
		return s.ok(n.roles.Promote(r.Group, r.Epoch, r.RunID, holders))
	case protocol.Follow:
		return s.ok(n.roles.Follow(r.Group, r.Epoch, r.Host, r.Port))
	case protocol.Holders:
		return s.ok(n.roles.ChangeHolders(r.Group, r.Epoch, holders))
	}
	offset, err := n.roles.Drain(r.Group, r.Epoch)
	if err == nil {
		n.readLease.awaitRecall()
		s.out = resp.AppendInt(s.out, int64(offset))
	}
	return err
}

func (s *controlSession) seal(r *protocol.Request) error {
	n := s.node
	err := n.roles.Seal(r.Group, r.Epoch)
	if n.watchdog.RestartDue() {
		return health.ErrRestarting // the node is about to restart and lose its in-memory data, so it must not report that data's replication position
	}
	if err != nil {
		return err
	}
	n.readLease.awaitRecall()
	reply := n.roles.SealReply()
	reply.Differs = n.copy.Status().Differs
	if err := sealForReleased(reply); err != nil && (!r.KnowsProgress || reply.Damaged && !s.knowsDamage) {
		return err
	}
	if r.Rename {
		n.roles.RenewIdentity("another node answered SEAL with the same incarnation (data ID), possibly because a data directory was copied")
		reply.Incarnation = n.identity.Incarnation()
	}
	if r.KnowsProgress {
		reply.Predecessors, reply.Alone = n.identity.Predecessors(), n.alone.Inherited()
		reply.Cutoff, reply.LastRoleEpoch = n.roles.InheritedCutoff, n.roles.LastRoleEpoch()
		reply.Stopping, reply.Restarted = n.shutdown.begun(), !n.upstream.Joined.Load()
		reply.Quiet = n.upstream.Quiet(n.Started)
	}
	if r.KnowsMachines {
		reply.Data = n.lastCopy.forSeal()
	}
	if r.KnowsZones {
		reply.Zone = n.Config().Zone
	}
	s.out = reply.AppendTo(s.out)
	return nil
}

// ok replies OK if err is nil, and returns err.
func (s *controlSession) ok(err error) error {
	if err == nil {
		s.out = resp.AppendSimple(s.out, "OK")
	}
	return err
}

var errDiskHangs = errors.New("ERR cannot persist state: the disk does not answer; check the storage that holds this node's dir")
