package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
)

// predecessor is the process that a proxy takes over from.
type predecessor struct {
	*unixmsg.Conn
	version     int             // version of the handover protocol that both processes support; 0 if they share none
	admin       netio.Inherited // the listener of the previous process's admin HTTP server
	reach       reach
	lastID      int64 // upper bound of the previous process's client IDs
	otherData   bool  // the previous process served another data set, so its clients' replication positions are invalid
	otherKind   bool  // exactly one of the two processes serves a cluster
	sameBackEnd bool  // both processes use the same group or master, or the previous process never found one
}

// TakeOver makes Start inherit the old process's listeners and clients over the given socket. The old
// process calls HandOver.
func (p *Proxy) TakeOver(from *unixmsg.Conn) { p.predecessor = &predecessor{Conn: from} }

// inherit receives the listeners, topology, settings and counters of the previous process during a
// reload.
func (p *Proxy) inherit() error {
	if p.predecessor == nil {
		return nil
	}
	p.masterOnly.otherProcess.Store(true)
	var w welcome
	files, err := p.predecessor.Receive(&w)
	if err != nil {
		return fmt.Errorf("cannot receive the listeners from the previous process: %w", err)
	}
	listeners := map[string]*os.File{}
	for i, addr := range w.Listeners[:min(len(w.Listeners), len(files))] {
		listeners[addr] = files[i]
	}
	if file := listeners[adminAddr]; file != nil {
		p.predecessor.admin.Add(file)
	}
	delete(listeners, adminAddr)
	p.inheritBackEnd(&w)
	p.history.Inherit(w.History)
	if w.PausedMS > 0 {
		p.masterOnly.pausedUntil.Store(p.clock.elapsed() + w.PausedMS)
	}
	resolver.Default.Seed(w.Hosts)
	p.nextID.Store(w.NextID)
	p.predecessor.lastID = w.NextID
	p.settings.add(w.Settings)
	p.counters.store(w.Counters)
	p.scripts.Restore(w.Scripts)
	p.server.Inherit(listeners)
	if w.Version == handoverVersion {
		p.predecessor.version = w.Version
	}
	return nil
}

// inheritBackEnd takes over the topology and the sentinels known to the previous process, unless the
// new configuration names a different group, cluster or master.
func (p *Proxy) inheritBackEnd(w *welcome) {
	sameGroup := p.source.InheritCluster(w.Cluster) || p.source.Inherit(w.Group)
	p.predecessor.otherKind = (w.Cluster != nil) != (len(p.cfg.Cluster) > 0)
	if w.Reach == nil { // the previous process runs an older release that does not report its connectivity; assume that it reaches the master
		p.predecessor.reach = reach{Master: true, LoggedIn: p.cfg.RequirePass != ""}
		return
	}
	p.predecessor.reach = *w.Reach
	foundNone := w.Master == "" && w.Cluster == nil && w.Group.Topology == nil && w.Group.Redis == nil
	p.predecessor.sameBackEnd = sameGroup || foundNone || w.Master != "" && w.Master == p.cfg.Master
	p.predecessor.otherData = !p.predecessor.sameBackEnd
}

// takeClients tells the previous process that this process is ready to serve, then adopts clients in
// the background until the previous process closes the socket.
func (p *Proxy) takeClients() {
	if p.predecessor == nil {
		close(p.established)
		return
	}
	p.spawn(func() {
		<-p.stop
		p.predecessor.Close()
	})
	p.spawn(func() {
		defer close(p.established)
		if p.predecessor.Send(readyToTake{Version: p.predecessor.version, Convoys: true}) == nil {
			p.takeEach()
		}
		p.resumeReplicaReads()
	})
}

func (p *Proxy) takeEach() {
	for n := 0; ; {
		s := new(clientState)
		switch files, err := p.predecessor.Receive(s); {
		case err != nil: // the previous process has exited
			for _, shard := range p.shards {
				p.awaitAdoptedSubscribers(shard)
			}
			p.log.Info("took over the clients of the previous process", "clients", n)
			return
		case s.ID == convoyID:
			n += p.takeConvoy(s.ConvoySize)
		case p.takeClient(s, files):
			n++
		}
	}
}

func (p *Proxy) takeClient(s *clientState, files []*os.File) bool {
	conns, err := connsOf(files, 1+s.Upstream.connections())
	if !p.predecessor.confirm(s.ID, err) {
		closeConns(conns)
		return false
	}
	if p.predecessor.otherKind && s.restartBlocked() {
		closeConns(conns[1:])
	}
	m := &netio.Moved{Conn: conns[0], Unread: s.Unread, Unsent: s.Unsent, Session: func(nc *netio.Conn) netio.Session { return p.adopt(nc, s, conns[1:]) }}
	if err = p.server.Adopt(m); err != nil {
		p.log.Warn("cannot adopt a client of the previous process: its connection could not be transferred during the reload", "client", s.ID, "err", err)
		closeConns(conns)
	}
	return err == nil
}

// confirm replies to the previous process's offer of the client with the given id: it accepts if
// refusal is nil, and rejects otherwise. It reports whether this process now owns the client.
func (p *predecessor) confirm(id int64, refusal error) bool {
	answer := taken{ID: id}
	if refusal != nil {
		answer.Refused = refusal.Error()
	}
	return p.Send(answer) == nil && refusal == nil
}

// connsOf converts received file descriptors into connections, and closes the files. It fails if fewer
// than want descriptors have arrived.
func connsOf(files []*os.File, want int) (conns []net.Conn, err error) {
	defer unixmsg.CloseAll(files)
	if len(files) < want { // the kernel drops received descriptors that exceed the open file limit
		return nil, syscall.EMFILE
	}
	for _, f := range files {
		c, err := net.FileConn(f)
		if err != nil {
			closeConns(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// connections returns how many file descriptors are sent along with s. s may be nil.
func (s *upstreamState) connections() int {
	if s == nil || s.Connection == nil {
		return 0
	}
	return 1
}

func closeConns(all []net.Conn) {
	for _, c := range all {
		c.Close()
	}
}

// resumeReplicaReads allows reads from replicas again, once no other proxy process serves clients at
// this address. This process does not know which writes the other process answered, but the master has
// them all. So a replica must reach the master's current replication position before it serves reads.
func (p *Proxy) resumeReplicaReads() {
	loops := p.allLoops()
	if len(loops) == 0 || p.shards[0].fresh == nil {
		p.masterOnly.otherProcess.Store(false)
		return
	}
	if len(p.cfg.Cluster) > 0 { // its nodes report no positions, so every key counts as just written
		p.shards[0].fresh.NoteWrite(freshness.AnyKey, p.clock.elapsed())
		p.masterOnly.otherProcess.Store(p.handingOver.Load())
		return
	}
	loops[0].io.Post(func() { loops[0].anyShard().resumeReplicaReads() })
}

func (sh *shard) resumeReplicaReads() {
	l, a := sh.loop, sh.fresh
	again := func() { l.io.After(positionRetry, sh.resumeReplicaReads) }
	x := &extra{onFail: again, onReply: func(frame []byte) ([]byte, bool) {
		v, _ := resp.Parse(frame)
		at, ok := protocol.ParseEpochReply(v)
		if !ok && sh.masterIsNative() { // the master did not report its replication position, for example because it is busy
			again()
			return nil, true
		}
		if ok {
			a.Raise(freshness.AnyKey, at)
		}
		a.NoteWrite(freshness.AnyKey, l.proxy.clock.elapsed())
		l.proxy.masterOnly.otherProcess.Store(l.proxy.handingOver.Load())
		return nil, true
	}}
	sh.ownPool().master.push(entry{repliesLeft: 1, kind: kindOwn, extra: x}, epochRequest)
}

// reach describes a proxy process's connectivity to the nodes and sentinels. During a reload, the new
// process takes no client until its connectivity is as good as the old process's.
type reach struct {
	Master   bool // the proxy can reach the master
	LoggedIn bool // the master requires no password, or the proxy has one
	Sentinel bool // the proxy is connected to at least one sentinel
}

const (
	probeTimeout = 2 * time.Second
	probeRetry   = 20 * time.Millisecond
	minReadyWait = 2 * discovery.MajorityWait
	maxReadyWait = 10 * time.Second
)

// successorWait returns how long the new process in a reload may take to reach the master and
// sentinels, or to confirm that it has taken over a client connection. This is hold-timeout, clamped
// between minReadyWait and maxReadyWait.
func (p *Proxy) successorWait() time.Duration {
	return min(max(p.cfg.HoldTimeout, minReadyWait), maxReadyWait)
}

// ownReach tests whether this proxy can reach the master and the sentinels. A failed test connection
// marks the master as unreachable only if it timed out, because a master that refuses new connections
// may still serve existing ones.
func (p *Proxy) ownReach() *reach {
	err := p.probeMaster(p.own)
	var netErr net.Error
	silent := errors.As(err, &netErr) && netErr.Timeout()
	return &reach{Master: p.health() == nil && !silent, LoggedIn: err == nil, Sentinel: len(p.source.Connected()) > 0}
}

// awaitReady returns nil once this process can replace the previous one, or the reason why it cannot.
func (p *Proxy) awaitReady() error {
	if p.predecessor == nil {
		return nil
	}
	need, wait := p.predecessor.reach, p.successorWait()
	if !need.Master && p.predecessor.sameBackEnd {
		wait = minReadyWait
	}
	for deadline := time.Now().Add(wait); ; time.Sleep(probeRetry) {
		err, late := p.probeMaster(p.own), time.Now().After(deadline)
		switch {
		case hasCode(err, "NOAUTH") && !need.LoggedIn && len(p.cfg.Cluster) == 0: // the proxy needs no password of its own, because each client logs in with its own
			err = nil
		case refusesLogin(err):
			return fmt.Errorf("the master refuses the proxy's login: check auth-user and auth-pass: %w", err)
		case late && p.sharesOutage():
			err = nil
		}
		if err == nil && need.Sentinel && len(p.cfg.Sentinels) > 0 && len(p.source.Connected()) == 0 {
			err = errors.New("no sentinel reports the topology (the addresses of the master and replicas)" + p.source.ErrorSummary())
		}
		if err == nil {
			return nil
		}
		if late {
			return fmt.Errorf("the new proxy process is not ready to serve after %v: %w", wait, err)
		}
	}
}

// sharesOutage reports whether the previous process cannot use the master either. The lack of a master
// is then no reason to fail the reload.
func (p *Proxy) sharesOutage() bool {
	t := p.watch.Current()
	return p.predecessor.sameBackEnd && (!p.predecessor.reach.Master || t != nil && !t.Serves())
}

// probeMaster returns nil if a new connection with these credentials reaches a master.
func (p *Proxy) probeMaster(as credentials) error {
	if len(p.cfg.Cluster) > 0 {
		return p.probeCluster(as)
	}
	t := p.watch.Current()
	if t == nil || !t.Serves() {
		return p.health()
	}
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	link := nodeLink{p: p, addr: t.Master.Addr, as: as}
	defer link.close()
	v, err := link.do(ctx, "ROLE")
	switch {
	case hasCode(err, "NOPERM", "BUSY", "ERR unknown command"): // ROLE was refused, but these errors show that the node answers and has accepted the login
		return nil
	case err != nil:
		return fmt.Errorf("master %s: %w", link.addr, err)
	case len(v.Elems) > 0 && v.Elems[0].Text != "master":
		return fmt.Errorf("%s is not a master", link.addr)
	}
	return nil
}

func refusesLogin(err error) bool { return hasCode(err, "NOAUTH", "WRONGPASS") }

// hasCode reports whether err is an error reply that begins with one of the codes.
func hasCode(err error, codes ...string) bool {
	var reply resp.Error
	for _, code := range codes {
		if errors.As(err, &reply) && strings.HasPrefix(string(reply), code) {
			return true
		}
	}
	return false
}
