package proxy

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio"
	"holdfast/backend/netio/unixmsg"
)

// A proxy is replaced by another process, with a new program or a new file, and its clients notice
// nothing. The two processes have a unix socket in common. The rules:
//
//  1. The next process gets the listeners first, and says when it serves. Until then nothing has
//     changed, and if it fails, this process goes on.
//  2. One process uses a connection at any time. A client moves while nothing of it is in flight,
//     except for one request that blocks on a connection of the client's own. That connection
//     moves with it, as do WATCH, subscriptions and tracking.
//  3. This process keeps a client until the next one has confirmed that it has it, and goes on
//     serving it if that does not happen.
//  4. As long as both have clients, neither knows what the other has answered. So the master
//     alone answers reads (masterSees).
//  5. A client that cannot move is closed after its last reply, as by a proxy that stops: one
//     with TLS, one whose invalidations another client gets, and any client if the next process
//     does not know this version of the messages.

// handoverVersion is the version of the messages below. A field may be added without a new version
// if a process that does not know it does the right thing.
const handoverVersion = 2

// welcome is the first message, from the process that hands over. The files of the listeners come
// with it.
type welcome struct {
	Version   int
	Listeners []string   // as netio names them, and adminAddr
	NextID    int64      // of clients
	Group     knownGroup // zero from an earlier release
}

// readyToTake is the answer: the next process serves.
type readyToTake struct {
	Version int // of the clients' states that it understands
}

// taken says that the next process has a client, or cannot have it.
type taken struct {
	ID      int64
	Refused string // why; empty: it has it
}

const (
	// startLimit is how long the next process may take until it serves.
	startLimit = time.Minute
	// offerEvery is how often the loops look for clients that can move now.
	offerEvery = 2 * time.Millisecond
	// maxStopped is how many clients of a loop may be waiting to move. Nobody serves a client
	// while it waits.
	maxStopped = 32
	// maxMoved is how many bytes may move with a client. One with more goes on here until it has read or
	// sent them.
	maxMoved = 4 << 20
	// idMargin keeps the ids of clients that are being accepted out of the next process's.
	idMargin = 1000
)

// HandOver passes the listeners and the clients on to the process at the other end of next, which
// calls TakeOver. After that Run returns. After an error this process has kept what the other one
// does not have, and goes on.
func (p *Proxy) HandOver(next *unixmsg.Conn) error {
	defer next.Close()
	p.masterSees.otherProcess.Store(true)
	version, err := p.introduce(next)
	if err != nil {
		p.learnAnswered()
		return fmt.Errorf("the next process did not begin to serve, and has said why where this one logs or on stderr: %w", err)
	}
	addrs := listenAddrs(p.cfg)
	if err := p.server.Listen(nil); err != nil {
		return err
	}
	if version == handoverVersion {
		if err := newHandover(p, next).run(); err != nil {
			p.learnAnswered()
			return errors.Join(err, p.server.Listen(addrs))
		}
	}
	close(p.replaced)
	<-p.stop // until then the next process has the master answer all reads
	return nil
}

// introduce passes the listeners on, and waits until the next process serves.
func (p *Proxy) introduce(next *unixmsg.Conn) (version int, err error) {
	addrs, fds, err := p.server.ShareListeners()
	if err != nil {
		return 0, err
	}
	if p.admin != nil {
		fd, err := netio.ShareListener(p.admin)
		if err == nil {
			addrs, fds = append(addrs, adminAddr), append(fds, fd)
		}
	}
	err = next.Send(welcome{Version: handoverVersion, Listeners: addrs, NextID: p.nextID.Load() + idMargin, Group: p.group.known()}, fds...)
	closeAll(fds)
	if err != nil {
		return 0, err
	}
	if err := next.SetReceiveLimit(time.Now().Add(startLimit)); err != nil {
		return 0, err
	}
	var r readyToTake
	if _, err := next.Receive(&r); err != nil {
		return 0, err
	}
	return r.Version, next.SetReceiveLimit(time.Time{})
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}

// handover moves the clients.
type handover struct {
	p      *Proxy
	next   *unixmsg.Conn
	offers chan *offer   // from the loops to send
	gone   chan struct{} // closed when no more confirmations come

	mu      sync.Mutex
	offered map[int64]*offer // by client; those that are not confirmed yet
}

// offer is a client that the next process may have.
type offer struct {
	client *client
	state  *clientState
	fds    []int // of the client and, if it has one, of its own connection to the master
}

func newHandover(p *Proxy, next *unixmsg.Conn) *handover {
	return &handover{p: p, next: next, offers: make(chan *offer, maxStopped*len(p.allLoops())), gone: make(chan struct{}), offered: map[int64]*offer{}}
}

// run offers clients until there are none left that can move, or those that are left have had their time.
// An error says that the next process has ended.
func (h *handover) run() error {
	var both sync.WaitGroup
	both.Go(h.send)
	both.Go(h.receive)
	err := h.offerAll()
	close(h.offers) // no loop offers any more
	_ = h.next.StopReceiving()
	both.Wait()
	return err
}

func (h *handover) offerAll() error {
	enough := time.NewTimer(max(h.p.cfg.DrainTimeout, h.p.cfg.HoldTimeout)) // a request may wait for a master
	defer enough.Stop()
	over, offer := false, func(l *loop) int { return l.offerClients(h) }
	for h.p.sumLoops(offer) > 0 {
		select {
		case <-h.gone:
			h.p.sumLoops((*loop).keepClients)
			return errNextEnded
		case <-enough.C:
			if enough.Reset(startLimit); over { // it confirms nothing any more
				_ = h.next.StopReceiving()
			}
			over, offer = true, (*loop).offerNoMore
		case <-h.p.stop:
			return nil
		case <-time.After(offerEvery):
		}
	}
	return nil
}

var errNextEnded = errors.New("the next process has ended")

// send passes offers on.
func (h *handover) send() {
	for o := range h.offers {
		h.mu.Lock()
		h.offered[o.state.ID] = o
		h.mu.Unlock()
		switch err := h.next.Send(o.state, o.fds...); {
		case errors.Is(err, unixmsg.ErrTooLarge):
			h.answered(taken{o.state.ID, err.Error()})
		case err != nil:
			_ = h.next.StopReceiving() // then receive ends after what was confirmed
		}
		closeAll(o.fds)
	}
}

// receive has the loops close what the next process has. It reads all confirmations, also after an error of
// send: a client that was confirmed is the next process's.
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

// answered has the client's loop give it up, or keep it.
func (h *handover) answered(t taken) {
	h.mu.Lock()
	o := h.offered[t.ID]
	delete(h.offered, t.ID)
	h.mu.Unlock()
	if o == nil {
		return
	}
	o.client.loop.io.Post(func() {
		if t.Refused == "" {
			o.client.movedAway()
			return
		}
		h.p.log.Warn("the next process cannot take a client over", "client", t.ID, "err", t.Refused)
		o.client.staysForGood()
	})
}
