// Package addressagent is the only child of `holdfast serve` with CAP_NET_ADMIN and CAP_NET_RAW. It puts the floating
// address on an interface, announces it, and wakes the clients of its former holder.
//
// It does not choose the holder, and has no credentials and no port. The machine's proxy tells it what to do through
// a Client, but only the supervisor chooses the address and the hook. The address has a short lifetime, so the kernel
// removes it if the proxy or the agent stops working.
package addressagent

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/poll"
	"holdfast/election/topology"
)

// Command is the subcommand of holdfast that runs the agent. Its arguments are the address and the hook, and its
// descriptor 3 is the socket from Listen.
const Command = "address-agent"

// ErrNoCapabilities tells the operator how to let the agent hold the address.
var ErrNoCapabilities = errors.New("holdfast serve needs the capabilities CAP_NET_ADMIN and CAP_NET_RAW: under systemd, copy " +
	"/usr/share/holdfast/systemd/floating-address.conf to /etc/systemd/system/holdfast.service.d/, run systemctl daemon-reload, and restart it")

type agent struct {
	addr  netip.Addr
	hook  *hook
	log   *slog.Logger
	tasks sync.WaitGroup

	mu      sync.Mutex
	expires time.Time // when the last renewal runs out; zero if the address is not held
	tenure  *tenure   // nil until this process is asked to hold the address
	hidden  bool      // the address is held, but off its interface; see mustHide
	stopped bool
}

// tenure is the work that ends when the machine gives up the address.
type tenure struct {
	ctx   context.Context
	end   context.CancelFunc
	taken <-chan struct{} // closed when packets for the address arrive here
	at    place
	warn  sync.Once // about a failure to wake
}

// Run serves the calls at ln until ctx is done and the address is not held. When the supervisor dies, all its
// children are told to stop at once, and the proxy still needs the agent to hand the address over.
func Run(ctx context.Context, ln net.Listener, addr netip.Addr, hookPath string, log *slog.Logger) {
	a := &agent{addr: addr, hook: newHook(hookPath, addr, log), log: log}
	if at, _ := locate(addr, true); at.held { // by the previous agent
		a.expires = time.Now().Add(lifetime)
	}
	a.tasks.Go(func() { a.accept(ln) })
	for poll.Sleep(ctx, cmp.Or(a.expire(), lifetime)) {
	}
	for a.expire() > 0 {
		time.Sleep(100 * time.Millisecond)
	}
	ln.Close()
	a.mu.Lock()
	a.stopped = true
	_ = a.release() // a last call may have come in between
	a.mu.Unlock()
	a.tasks.Wait()
	<-a.hook.idle
}

// expire gives up an address that is no longer renewed, and returns for how long it is still held.
func (a *agent) expire() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.expires.IsZero() && time.Now().After(a.expires) {
		a.log.Warn("This machine gives up the floating address, because its proxy has not renewed it", "address", a.addr)
		_ = a.release() // the kernel removes it too
	}
	if a.expires.IsZero() {
		return 0
	}
	return max(time.Until(a.expires), time.Millisecond)
}

func (a *agent) accept(ln net.Listener) {
	for {
		switch conn, err := ln.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of descriptors
			time.Sleep(100 * time.Millisecond)
		default:
			a.tasks.Go(func() { a.serve(conn) })
		}
	}
}

func (a *agent) serve(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(callTimeout))
	var req request
	if checkPeer(conn) != nil || json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&req) != nil {
		return
	}
	var r reply
	var err error
	switch {
	case req.Addr != a.addr:
		err = fmt.Errorf("holdfast serve was started with floating-address %s, not %s: restart it", a.addr, req.Addr)
	case req.Call == "check":
		r.Own, r.Answering, err = a.check()
	case req.Call == "holds":
		a.mu.Lock()
		at, unknown := locate(a.addr, true)
		r.Holds, err = at.held || a.hidden, unknown
		a.mu.Unlock()
	case req.Call == "wake-once":
		r.Gone, r.Open, err = a.wakeOnce(req.Round, req.Again)
	default:
		err = a.act(req, conn)
	}
	if err != nil {
		r.Error = err.Error()
	}
	_ = json.NewEncoder(conn).Encode(r) // the caller may have left
}

// place returns where the address belongs, or why this machine cannot hold it.
func (a *agent) place() (place, error) {
	if !child.CanManageNetwork() {
		return place{}, ErrNoCapabilities
	}
	return locate(a.addr, a.hook.path != "")
}

func (a *agent) check() (own, answering []string, _ error) {
	own, unlisted := hardwareAddrs()
	at, err := a.place()
	if err = cmp.Or(err, unlisted); err != nil {
		return own, nil, err
	}
	if a.hook.path != "" { // a cloud answers every probe
		return own, nil, a.hook.check()
	}
	answering, err = probe(at, own, maxAnswering)
	return own, answering, err
}

// act carries out the calls that change something, one at a time.
func (a *agent) act(req request, caller io.Writer) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	// A caller that has left may have decided otherwise since. The write then fails, and JSON ignores the space.
	if _, err := io.WriteString(caller, " "); err != nil {
		return err
	}
	switch {
	case req.Call == "release":
		return a.release()
	case a.stopped:
		return errors.New("the address agent is stopping")
	case req.Call == "hold":
		return a.hold(req.InDoubt)
	case a.tenure == nil || a.hidden:
		return fmt.Errorf("this machine does not hold %s", a.addr)
	case req.Call == "announce":
		a.announce(a.tenure.at)
		return nil
	case req.Call == "wake":
		a.wakeBlindly(a.tenure, req.Port, req.Clients)
		return nil
	}
	return fmt.Errorf("the address agent "+protocol.PhraseUnknownCall+" %q: restart holdfast serve", req.Call)
}

func (a *agent) hold(inDoubt bool) error {
	at, err := a.place()
	if err != nil {
		return err
	}
	wasHidden := a.hidden
	if a.hidden, err = a.mustHide(at, inDoubt); a.hidden {
		if !wasHidden {
			a.log.Warn("This machine seems to be cut off, and hides the floating address until it hears a neighbor or its group", "address", a.addr)
		}
		a.expires = time.Now().Add(lifetime)
		return cmp.Or(at.remove(), err)
	}
	if err := at.renew(); err != nil {
		return err
	}
	a.expires = time.Now().Add(lifetime)
	if wasHidden {
		if a.log.Info("This machine no longer hides the floating address", "address", a.addr); !inDoubt {
			a.announce(at)
		}
	}
	if a.tenure != nil && (at.held || wasHidden && at.index == a.tenure.at.index) {
		return nil
	}
	if a.tenure != nil { // the address had vanished, perhaps with its interface
		a.tenure.end()
	}
	at.awaitRoute()
	ctx, end := context.WithCancel(context.Background())
	a.tenure = &tenure{ctx: ctx, end: end, at: at, taken: a.hook.take(ctx)}
	a.announce(at) // before any client is woken, which must answer to this machine
	return nil
}

// announce tells the neighbors once that the address is here. Only the proxy knows whether that may be repeated.
func (a *agent) announce(at place) {
	link, err := openNeighbors(at)
	if err == nil {
		_ = link.SetDeadline(time.Now().Add(time.Second))
		err = link.announce()
		a.tasks.Go(func() { link.Close() }) // that takes the kernel many milliseconds
	}
	if err != nil && !errors.Is(err, errNoNeighbors) {
		a.log.Warn("Cannot announce the floating address", "error", err.Error())
	}
}

func (a *agent) release() error {
	if a.expires.IsZero() {
		return nil
	}
	if a.tenure != nil {
		a.tenure.end()
	}
	a.tenure, a.expires, a.hidden = nil, time.Time{}, false
	defer a.hook.release()
	defer abortLocalClients(a.addr)
	at, err := locate(a.addr, true)
	if !at.held {
		return err
	}
	return at.remove()
}

// wakeOnce fails only if it is too early or too late to wake anybody.
func (a *agent) wakeOnce(clients []topology.FloatingClient, again bool) (gone, open []topology.FloatingClient, _ error) {
	a.mu.Lock()
	t, hidden := a.tenure, a.hidden
	a.mu.Unlock()
	if t == nil || hidden {
		return nil, nil, fmt.Errorf("this machine does not hold %s", a.addr)
	}
	select {
	case <-t.taken:
	case <-time.After(time.Second):
		return nil, nil, errors.New("floating-address-hook has not succeeded yet")
	}
	gone, open, err := wake(t.ctx, a.addr, clients, again)
	if err != nil && t.ctx.Err() == nil {
		t.warn.Do(func() {
			a.log.Warn("Cannot wake all clients of the floating address's former holder", "error", err.Error())
		})
	}
	return gone, open, t.ctx.Err()
}

// wakeBlindly sends three rounds for a proxy of 0.3.0. It needs no limit of its own: the sentinels bound their lists.
func (a *agent) wakeBlindly(t *tenure, port uint16, from []netip.AddrPort) {
	var clients []topology.FloatingClient
	for _, c := range from {
		clients = append(clients, topology.FloatingClient{From: c, Port: port})
	}
	a.tasks.Go(func() {
		for rounds := 0; rounds < 3 && t.ctx.Err() == nil; poll.Sleep(t.ctx, 600*time.Millisecond) {
			if _, _, err := a.wakeOnce(clients, rounds > 0); err == nil {
				rounds++
			}
		}
	})
}
