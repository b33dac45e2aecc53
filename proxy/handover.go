package proxy

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/aggregate"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/scripts"
	"holdfast/proxy/internal/statuspage"
)

// In a handover, a process with a new binary or configuration replaces this one without disconnecting its
// clients. The two communicate over a Unix socket. The rules:
//
//  1. The next process receives the listeners first, but accepts no client until it can serve
//     (awaitReady). If it fails before that, nothing has changed.
//  2. Only one process uses a connection at a time. A client moves to the new process when it has no
//     unanswered requests, except possibly one blocking command on its own connection to the master.
//     That connection moves too, with its WATCH, subscriptions and tracking; if it uses TLS, the old
//     process relays its traffic. Clients that depend on each other move together (handover_convoy.go).
//  3. The old process keeps a client until the new one confirms that it has taken the client. Without
//     that confirmation, the old process resumes serving it.
//  4. While both have clients, neither knows which writes the other has acknowledged, so the master
//     serves all reads (masterOnly).
//  5. A client that cannot move is closed after its last reply, as in a shutdown. This applies to TLS
//     clients and to state that the next process does not understand.

// handoverVersion is the version of the messages that the old and the new process exchange during a
// reload. A field may be added without changing the version if a process that ignores the field still
// behaves correctly.
const handoverVersion = 2

// welcome is the first message, sent by the old process with the listeners' file descriptors attached.
type welcome struct {
	Version   int
	Listeners []string                // the address of each attached listener, or adminAddr for the admin listener
	NextID    int64                   // the next process assigns client IDs above this
	Group     discovery.State         // the known topology and sentinels; zero if the sender is an earlier release
	Cluster   *discovery.ClusterState // the known layout; nil unless the sender serves a cluster
	Hosts     map[string][]string     // the last good addresses of host names; earlier releases do not send them
	Master    string                  // the master address in the old process's configuration; empty if none is set
	Reach     *reach                  // the sender's connectivity to the master and sentinels; earlier releases do not send it
	PausedMS  uint64                  // remaining duration of a CLIENT PAUSE, in milliseconds

	Settings protocol.EndpointSettings // settings changed by CONFIG SET; earlier releases do not send them
	Counters aggregate.Counts          // the proxy's counters for INFO; see clientCounters
	Scripts  scripts.Snapshot          // earlier releases do not send them
	History  statuspage.Past           // the charts of the status page; earlier releases do not send them
}

// readyToTake is the next process's reply to welcome, sent once it can serve.
type readyToTake struct {
	Version int  // the handoverVersion that both processes support; 0 if there is none
	Convoys bool // the new process can adopt interdependent clients as a batch (see convoy); earlier releases cannot
}

// taken is the message with which the new process accepts or rejects a client that the old process has
// offered.
type taken struct {
	ID      int64
	Refused string // reason for the rejection; empty if accepted
}

const (
	// startLimit is how long the old process waits for the new process to become ready to serve.
	startLimit = 20 * time.Second
	// offerEvery is how often, during a reload, the event loops look for clients that are ready to
	// move to the new process.
	offerEvery = 2 * time.Millisecond
	// maxStopped is how many clients of an event loop may be suspended at once while they wait to move
	// to the new process. Neither process serves a suspended client.
	maxStopped = 32
	// maxMoved is the maximum number of buffered bytes that are passed to the new process with a
	// client. A client with more stays in the old process until its buffers drain.
	maxMoved = 4 << 20
	// maxMovedLate replaces maxMoved after half of the handover's time. An open transaction, or the
	// requests behind a blocked command, may never drain.
	maxMovedLate = 64 << 20
	// idMargin is the number of client IDs reserved for the clients that the old process accepts while
	// the new process is starting.
	idMargin = 1_000_000
)

// HandOver transfers the listeners and clients to the new process, which is at the other end of the
// socket next and calls TakeOver. On success, Proxy.Run returns in this process. After an error, this
// process continues to serve everything that was not transferred.
func (p *Proxy) HandOver(next *unixmsg.Conn) error {
	defer next.Close()
	select {
	case <-p.established:
	case <-p.stop:
	}
	if p.stopping() {
		return net.ErrClosed
	}
	p.handingOver.Store(true)
	p.masterOnly.otherProcess.Store(true)
	if err := p.handOver(next); err != nil {
		p.handingOver.Store(false)
		p.resumeReplicaReads()
		return err
	}
	close(p.replaced)
	<-p.stop // keep the socket open: until it closes, the new process sends all reads to the master
	return nil
}

// AwaitRelays waits until the TLS connections to nodes that were handed over in a reload have closed.
// This process relays their traffic for the new process, and must therefore keep running after Run has
// returned.
func (p *Proxy) AwaitRelays() { p.server.AwaitRelays() }

func (p *Proxy) handOver(next *unixmsg.Conn) error {
	addrs, fds, err := p.server.ShareListeners()
	if err != nil {
		return err
	}
	spare := map[string]*os.File{} // copies of the listeners, which keep the ports open if the new process dies
	for i, addr := range addrs {
		spare[addr] = os.NewFile(uintptr(fds[i]), addr)
		defer spare[addr].Close()
	}
	ready, err := p.introduce(next, addrs, fds)
	if err != nil {
		return fmt.Errorf("the next process did not become ready: %w", err)
	}
	p.server.StopListening()
	if ready.Version != handoverVersion {
		return nil
	}
	if err := newHandover(p, next, ready).run(); err != nil {
		p.server.Inherit(spare)
		return errors.Join(err, p.server.Listen(addrs))
	}
	return nil
}

// welcome builds the first message of a handover, with the state that the new process inherits.
func (p *Proxy) welcome() welcome {
	reach := p.ownReach() // done first because it may be slow, which would make the values below stale
	w := welcome{Version: handoverVersion, NextID: p.nextID.Load() + idMargin, Group: p.source.State(), Hosts: resolver.Default.Known(),
		Settings: p.settings.current().overrides, Counters: p.counters.load(), Scripts: p.scripts.Snapshot(), History: p.history.Past()}
	w.Master, w.Cluster, w.Reach = p.cfg.Master, p.source.ClusterState(), reach
	if until, now := p.masterOnly.pausedUntil.Load(), p.clock.elapsed(); until > now {
		w.PausedMS = until - now
	}
	return w
}

// introduce sends the welcome message and the listeners to the new process, and waits until that
// process is ready to serve.
func (p *Proxy) introduce(next *unixmsg.Conn, addrs []string, fds []int) (r readyToTake, err error) {
	if p.admin != nil {
		if fd, err := netio.ShareListener(p.admin); err == nil {
			defer unix.Close(fd)
			addrs, fds = append(addrs, adminAddr), append(fds, fd)
		}
	}
	w := p.welcome()
	w.Listeners = addrs
	if err := next.Send(w, fds...); err != nil {
		return r, err
	}
	if err := next.SetReceiveLimit(time.Now().Add(startLimit)); err != nil {
		return r, err
	}
	if _, err := next.Receive(&r); err != nil {
		return r, err
	}
	return r, next.SetReceiveLimit(time.Time{})
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

// handover is the old process's side of a reload: it offers its clients to the new process and
// collects the confirmations.
type handover struct {
	p      *Proxy
	next   *unixmsg.Conn
	convoy *convoy       // the clients that must move together; nil if the new process does not support that
	offers chan *offer   // offers waiting to be sent to the new process; large enough that queueing never blocks
	gone   chan struct{} // closed when this process has stopped reading the new process's confirmations
	lateAt time.Time     // when maxMovedLate begins to apply

	mu          sync.Mutex
	unconfirmed map[int64]*offer
	progressAt  time.Time // when the new process last answered an offer, or when the current wait for an answer began
}

// offer holds clients that the old process asks the new process to take over during a reload. The new
// process accepts or rejects it as a whole. It contains a single client, or several clients that
// depend on each other.
type offer struct {
	id      int64
	parcels []parcel
	settle  func(moved bool) // called once, on any goroutine, with whether the new process has taken over the offered clients
}

// parcel is a message for the new process with the file descriptors to attach to it. The parcel owns
// the descriptors.
type parcel struct {
	message any
	fds     []int
}

func (o *offer) close() {
	for _, p := range o.parcels {
		closeAll(p.fds)
	}
}

// maxUnconfirmed is the maximum number of offered clients that the new process has not yet accepted or
// rejected.
const maxUnconfirmed = 256

func newHandover(p *Proxy, next *unixmsg.Conn, ready readyToTake) *handover {
	h := &handover{p: p, next: next, offers: make(chan *offer, maxUnconfirmed), gone: make(chan struct{}), unconfirmed: map[int64]*offer{}}
	h.lateAt = time.Now().Add(h.timeout() / 2)
	if ready.Convoys {
		h.convoy = &convoy{stale: p.staleLogins()}
	}
	return h
}

// run transfers to the new process all clients that become ready to move before the timeout. After an
// error, this process resumes serving the clients that the new process has not confirmed.
func (h *handover) run() error {
	h.p.clientsMove.Store(true)
	defer h.p.clientsMove.Store(false)
	var both sync.WaitGroup
	both.Go(h.send)
	both.Go(h.receive)
	err := h.moveAll()
	close(h.offers) // safe, because the event loops have stopped making offers
	_ = h.next.StopReceiving()
	<-h.gone
	if err != nil {
		h.next.Close() // unblocks the h.send goroutine if it is stuck in a write
	}
	both.Wait()
	if err != nil {
		for _, o := range h.unconfirmed {
			o.settle(false)
		}
		h.p.sumLoops((*loop).keepClients)
	}
	return err
}

func (h *handover) moveAll() error {
	deadline := time.Now().Add(h.timeout())
	if err := h.repeat(deadline, func(l *loop) int { return l.offerClients(h) }); err != nil {
		return err
	}
	if time.Now().After(deadline) { // timed out; otherwise the remaining clients move together in moveConvoy
		h.p.sumLoops(func(l *loop) int { return l.offerNoMore(h) })
	}
	if err := h.awaitConfirmations(); err != nil || h.convoy == nil {
		return err
	}
	if err := h.moveConvoy(); err != nil {
		return err
	}
	return h.awaitConfirmations()
}

// timeout returns how long clients get during a reload to finish their pending requests. It is at
// least hold-timeout, because the requests may be waiting for a master.
func (h *handover) timeout() time.Duration { return max(h.p.cfg.DrainTimeout, h.p.cfg.HoldTimeout) }

// repeat calls the function step on every event loop, again and again, until all calls return 0 or the
// deadline has passed.
func (h *handover) repeat(deadline time.Time, step func(*loop) int) error {
	return h.poll(func() bool { return h.p.sumLoops(step) == 0 || time.Now().After(deadline) })
}

func (h *handover) awaitConfirmations() error {
	return h.poll(func() bool { return h.waitingSince().IsZero() })
}

// poll waits until done reports true or the proxy stops. It fails if the next process exits or hangs.
func (h *handover) poll(done func() bool) error {
	for !done() {
		if since := h.waitingSince(); !since.IsZero() && time.Since(since) > h.p.successorWait() {
			return fmt.Errorf("the next process has not answered for %v while taking over clients in the reload: see its log", h.p.successorWait())
		}
		select {
		case <-h.gone:
			return errors.New("the next process has ended before taking over all clients in the reload: see its log")
		case <-h.p.stop:
			return nil
		case <-time.After(offerEvery):
		}
	}
	return nil
}

// waitingSince returns when this process began waiting for the new process to accept or reject the
// clients sent to it. It returns the zero time if no answer is outstanding.
func (h *handover) waitingSince() time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.unconfirmed) == 0 {
		return time.Time{}
	}
	return h.progressAt
}

// offer queues o to be sent to the new process. If too many earlier offers are still unanswered, it
// closes o's file descriptors instead and returns false.
func (h *handover) offer(o *offer) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch len(h.unconfirmed) {
	case maxUnconfirmed:
		o.close()
		return false
	case 0:
		h.progressAt = time.Now()
	}
	h.unconfirmed[o.id] = o
	h.offers <- o
	return true
}

func (h *handover) send() {
	for o := range h.offers {
		var err error
		for i := 0; i < len(o.parcels) && err == nil; i++ {
			err = h.next.Send(o.parcels[i].message, o.parcels[i].fds...)
		}
		if errors.Is(err, unixmsg.ErrTooLarge) {
			h.answered(taken{o.id, err.Error()})
		} else if err != nil {
			_ = h.next.StopReceiving() // makes h.receive return once it has read the confirmations already sent
		}
		o.close()
	}
}

// receive reads the new process's confirmations until the socket ends. It continues even after sending
// has failed, because a confirmed client belongs to the new process and must no longer be served here.
func (h *handover) receive() {
	defer close(h.gone)
	for {
		var t taken
		if _, err := h.next.Receive(&t); err != nil {
			return
		}
		h.answered(t)
	}
}

func (h *handover) answered(t taken) {
	if t.Refused != "" {
		h.p.log.Warn("the next process rejected a client during the handover: the client does not move to the reloaded proxy", "client", t.ID, "err", t.Refused)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if o := h.unconfirmed[t.ID]; o != nil {
		o.settle(t.Refused == "")
		delete(h.unconfirmed, t.ID)
		h.progressAt = time.Now()
	}
}
