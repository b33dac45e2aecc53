package netio

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
	errorx "github.com/panjf2000/gnet/v2/pkg/errors"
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
	conns     []*Conn             // indexed by descriptor
	count     int                 // of those
	input     []byte              // shared read buffer, valid during a handler
	begin     func(now time.Time) // called at the start of each event loop iteration
	end       func()
	worked    func(time.Duration) // see Loop.OnWorked; may be nil
	busy      busyPoll
	quiet     quiet
	watches   watches
	blocker   sock.Blocker
	scheduler *Scheduler    // counts the events; may be nil
	stopped   chan struct{} // closed when the loop has ended
}

// inputSize is the size of an ordinary socket read in bytes.
const inputSize = 64 << 10

// turnEvents is the most epoll events that one loop iteration handles.
const turnEvents = 512

// replacePoller replaces gnet's polling in the event loop g. The begin and end callbacks run
// at the start and at the end of each loop iteration.
func replacePoller(g gnet.EventLoop, scheduler *Scheduler, begin func(now time.Time), end func()) *poller {
	own := &poller{
		gnetPoller: gnetPollerOf(g),
		busy:       newBusyPoll(),
		scheduler:  scheduler,
		begin:      begin,
		end:        end,
		input:      make([]byte, mediumRead),
		stopped:    make(chan struct{}),
	}
	own.queue(func(any) error {
		err := own.run()
		own.stop() // not deferred: during a panic, a session could wait forever for a lock that its handler holds
		return err
	})
	return own
}

// queue adds a task, and wakes the loop if it sleeps. It may be called from any goroutine. All tasks have the
// same priority, so they share one of gnet's queues and keep their order.
func (p *poller) queue(task queue.Func) { _ = p.Trigger(queue.HighPriority, task, nil) }

// add registers a new connection for event handling.
func (p *poller) add(c *Conn) error {
	if err := p.register(unix.EPOLL_CTL_ADD, c); err != nil {
		return os.NewSyscallError("epoll_ctl", err)
	}
	if missing := c.fd + 1 - len(p.conns); missing > 0 {
		p.conns = append(p.conns, make([]*Conn, missing)...)
	}
	p.conns[c.fd] = c
	p.count++
	return nil
}

// remove is called for a connection whose descriptor is about to be closed. Closing does not remove a socket
// from epoll while a duplicate of its descriptor exists.
func (p *poller) remove(c *Conn) {
	p.conns[c.fd] = nil
	p.count--
	_ = p.register(unix.EPOLL_CTL_DEL, c)
}

// register passes the events that c waits for to epoll_ctl.
func (p *poller) register(op int, c *Conn) error {
	return unix.EpollCtl(p.fd, op, c.fd, &unix.EpollEvent{Events: c.events, Fd: int32(c.fd)})
}

// stop closes all connections.
func (p *poller) stop() {
	for _, c := range p.conns {
		if c != nil {
			if _, is := c.session.(*Bundle); is { // the last iteration has no end
				c.writeBuffer()
			}
			c.end(nil)
		}
	}
	close(p.stopped)
}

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
		p.scheduler.countReady(n)
		p.begin(now)
		for i := range n {
			p.handle(&events[i])
		}
		if err := p.runTasks(); err != nil {
			return err
		}
		p.end()
		if p.worked != nil {
			p.worked(time.Since(now))
		}
		p.blocker.Yield(now)
	}
}

// wait blocks until epoll reports an event or another goroutine queues a task. No wake-up is lost: a task
// queued before isAwake is cleared is found in the queue, and a later one writes the eventfd.
func (p *poller) wait(events []unix.EpollEvent) (n int, err error) {
	atomic.StoreInt32(p.isAwake, 0)
	timeout := -1
	if !p.tasks.IsEmpty() {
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

// handle dispatches one event.
func (p *poller) handle(ev *unix.EpollEvent) {
	switch fd := int(ev.Fd); {
	case fd == p.wakeFd: // the eventfd that wakes the loop; it is edge-triggered, so it need not be read
	case fd < 0:
		p.watches.notify(ev.Fd)
	case p.conns[fd] != nil: // nil if the connection was closed earlier in this loop iteration
		p.conns[fd].handle(ev.Events, p.input)
	}
}

// runTasks runs the tasks that are queued now. Those that arrive meanwhile wait for the next iteration.
// Otherwise work that continues by posting a task would keep the loop from polling and flushing until it ends.
func (p *poller) runTasks() error {
	for range p.tasks.Length() { // a task is counted only after it is queued, so Dequeue finds one
		t := p.tasks.Dequeue()
		err := t.Exec(t.Param)
		if queue.PutTask(t); err != nil { // only gnet's request to shut down has an error
			return err
		}
	}
	return nil
}
