package netio

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
	errorx "github.com/panjf2000/gnet/v2/pkg/errors"
	"github.com/panjf2000/gnet/v2/pkg/netpoll"
	"github.com/panjf2000/gnet/v2/pkg/queue"
	"golang.org/x/sys/unix"

	"holdfast/backend/internal/sock"
)

// poller replaces gnet's polling loop. It runs as a gnet task that does not return until shutdown.
//
// gnet has no hook that runs once per event loop iteration (turn). Emulating one with a task costs
// three system calls per iteration (an eventfd write, the epoll_wait that reports it, and a
// non-blocking epoll_wait) and usually wakes another thread. With two requests per iteration, that is
// a fifth of all system calls. In the poller, an iteration calls epoll_wait once, handles its events,
// runs the queued tasks and then calls the end hook.
type poller struct {
	gnetPoller
	conns   []polledConn        // indexed by descriptor
	input   []byte              // shared read buffer, valid during a handler
	begin   func(now time.Time) // called at the start of each event loop iteration
	end     func()
	busy    busyPoll
	quiet   quiet
	watches watches
	blocker sock.Blocker
}

// polledConn is a connection and gnet's handler of its events.
type polledConn struct {
	gnet   gnet.Conn
	handle netpoll.PollEventHandler // gnet's event handler; nil if no connection uses this descriptor
}

// inputSize is the size of an ordinary socket read in bytes.
const inputSize = 64 << 10

// Limits on the number of epoll events and of tasks that one loop iteration handles.
const (
	turnEvents = 512
	turnTasks  = 256 // applies to low-priority tasks only; all urgent tasks run
)

// replacePoller replaces gnet's polling in the event loop that owns g. The begin and end callbacks run
// at the start and at the end of each loop iteration.
func replacePoller(g gnet.Conn, begin func(now time.Time), end func()) *poller {
	own := &poller{
		gnetPoller: gnetPollerOf(g),
		busy:       newBusyPoll(),
		begin:      begin,
		end:        end,
		input:      make([]byte, mediumRead),
	}
	_ = own.Trigger(queue.HighPriority, func(any) error { return own.run() }, nil)
	return own
}

// add registers a new connection for event handling.
func (p *poller) add(g gnet.Conn) {
	at := pollAttachmentOf(g)
	if missing := at.FD + 1 - len(p.conns); missing > 0 {
		p.conns = append(p.conns, make([]polledConn, missing)...)
	}
	p.conns[at.FD] = polledConn{g, at.Callback}
}

// remove is called for a connection whose descriptor is about to be closed.
func (p *poller) remove(fd int) { p.conns[fd] = polledConn{} }

// run runs the event loop until gnet's engine shuts down, and returns the shutdown error.
func (p *poller) run() error {
	events := make([]unix.EpollEvent, turnEvents)
	defer p.quiet.close()
	defer p.blocker.SetActive(false)
	for {
		n, err := p.wait(events)
		if err != nil {
			return err
		}
		now := time.Now()
		p.quiet.turn(now)
		p.blocker.SetActive(!p.quiet.holds())
		p.begin(now)
		for i := range n {
			if err := p.handle(&events[i]); err != nil {
				return err
			}
		}
		if err := p.runTasks(); err != nil {
			return err
		}
		p.end()
		p.blocker.Yield(now)
	}
}

// wait blocks until epoll reports an event or another goroutine queues a task. No wake-up is lost: a task
// queued before isAwake is cleared is found in the queue, and a later one writes the eventfd.
func (p *poller) wait(events []unix.EpollEvent) (n int, err error) {
	atomic.StoreInt32(p.isAwake, 0)
	timeout := -1
	if !p.urgent.IsEmpty() || !p.relaxed.IsEmpty() {
		timeout = 0
	}
	ok := false
	if timeout < 0 && p.quiet.holds() {
		n, ok, err = p.quiet.wait(p.fd, events)
	} else if timeout < 0 {
		n = p.busy.poll(p.fd, events)
		ok = n > 0
	}
	if !ok {
		n, err = unix.EpollWait(p.fd, events, timeout)
	}
	atomic.StoreInt32(p.isAwake, 1)
	if err == unix.EINTR {
		return 0, nil
	}
	if err != nil { // the epoll descriptor is invalid, so the loop cannot continue
		err = fmt.Errorf("%w: epoll_wait: %w", errorx.ErrEngineShutdown, err)
	}
	return n, err
}

// handle writes to and reads from a connection. It passes errors and the end of the
// input to gnet's handler, which closes the connection.
func (p *poller) handle(ev *unix.EpollEvent) error {
	fd := int(ev.Fd)
	switch {
	case fd == p.wakeFd: // the eventfd that wakes the loop; it is edge-triggered, so it need not be read
		return nil
	case fd < 0:
		p.watches.notify(ev.Fd)
		return nil
	case fd >= len(p.conns) || p.conns[fd].handle == nil: // the connection was closed earlier in this loop iteration
		_ = p.Delete(fd) // stop further epoll events for fd; usually it has been removed from epoll already
		return nil
	}
	w, events := p.conns[fd], ev.Events
	c, ours := w.gnet.Context().(*Conn)
	if !ours || events&netpoll.ErrEvents != 0 {
		return onlyShutdown(w.handle(fd, events, 0))
	}
	if events&netpoll.WriteEvents != 0 {
		c.writeQueued()
	}
	if c.closed || events&netpoll.ReadEvents == 0 || p.read(c) {
		return nil
	}
	return onlyShutdown(w.handle(fd, netpoll.ReadEvents, 0))
}

// runTasks runs what other goroutines, and gnet, have queued.
func (p *poller) runTasks() error {
	for t := p.urgent.Dequeue(); t != nil; t = p.urgent.Dequeue() {
		if err := runTask(t); err != nil {
			return err
		}
	}
	for range turnTasks {
		t := p.relaxed.Dequeue()
		if t == nil {
			break
		}
		if err := runTask(t); err != nil {
			return err
		}
	}
	return nil
}

func runTask(t *queue.Task) error {
	err := onlyShutdown(t.Exec(t.Param))
	queue.PutTask(t)
	return err
}

// onlyShutdown returns err if it is gnet's shutdown error, and nil otherwise. Other errors concern a
// single connection, which gnet has already closed, and must not stop the loop.
func onlyShutdown(err error) error {
	if err != nil && errors.Is(err, errorx.ErrEngineShutdown) {
		return err
	}
	return nil
}
