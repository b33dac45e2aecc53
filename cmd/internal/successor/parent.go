package successor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime/debug"
	"slices"
	"syscall"

	"holdfast/backend/netio/unixmsg"
	"holdfast/cmd/internal/reload"
)

// parent supervises the process that serves clients and, during a reload, the new process that
// replaces it.
type parent struct {
	server  Server
	log     *slog.Logger
	reports chan message  // messages from the serving process and the new process
	orders  chan *os.File // reload requests from a parent process of an earlier release; each is a socket over which to hand over the clients
	ended   chan struct{}

	serving  *process
	next     *process         // the new process of the reload in progress; nil between reloads
	rejected error            // why the serving process abandoned the handover to the new process
	warnings []string         // from the new process
	current  []reload.Request // requests that get the outcome of the reload in progress
	queued   []reload.Request // requests for another reload, since the current one may have read an older configuration
}

func runParent(ctx context.Context, s Server, log *slog.Logger) error {
	_, _ = Program() // cache the program's path before an upgrade changes a symbolic link
	requests, stop := reload.Listen(log)
	defer stop()
	p := &parent{server: s, log: log, reports: make(chan message), orders: make(chan *os.File), ended: make(chan struct{})}
	defer close(p.ended)
	if Started() {
		go takeOrders(func(socket *os.File, _ int) { p.orders <- socket }) // the goroutine runs until the process exits
	}
	p.serving = runHere(ctx, s, p.report, log)
	err := p.run(ctx, requests)
	for _, answer := range slices.Concat(p.current, p.queued) {
		answer(cmp.Or(err, reload.ErrStopping))
	}
	return err
}

func (p *parent) report(m message) {
	select {
	case p.reports <- m:
	case <-p.ended:
	}
}

func (p *parent) run(ctx context.Context, requests <-chan reload.Request) error {
	for stop := ctx.Done(); ; {
		if p.next == nil && len(p.queued) > 0 && ctx.Err() == nil {
			p.begin()
		}
		orders, nextDone := p.orders, chan struct{}(nil)
		if p.next != nil {
			orders, nextDone = nil, p.next.done
		}
		select {
		case r := <-requests:
			p.enqueue(r)
		case m := <-p.reports:
			p.takeReport(m)
		case socket := <-orders:
			p.serving.handOver(socket, 0)
		case <-stop:
			stop = nil
			p.signal(syscall.SIGTERM)
		case <-nextDone:
			p.fail()
		case <-p.serving.done:
			if p.next == nil {
				return p.serving.err
			}
			if ctx.Err() != nil {
				if stop != nil {
					p.next.signal(syscall.SIGTERM)
				}
				p.awaitNext()
				return p.serving.err
			}
			outcome := cmp.Or(p.serving.err, p.rejected)
			p.serving = p.next
			restart, notes := p.server.Unapplied()
			notes = slices.Compact(slices.Sorted(slices.Values(append(notes, p.warnings...))))
			p.finish(cmp.Or(outcome, reload.Succeeded(restart, notes)))
			debug.FreeOSMemory()
		}
	}
}

// awaitNext waits for the new process of a reload that a stop has interrupted, since it may have clients to
// drain. Its exit status does not count, because the signal kills it if it is still starting.
func (p *parent) awaitNext() {
	for {
		select {
		case m := <-p.reports:
			p.takeReport(m)
		case <-p.next.done:
			return
		}
	}
}

func (p *parent) signal(sig syscall.Signal) {
	p.serving.signal(sig)
	if p.next != nil {
		p.next.signal(sig)
	}
}

func (p *parent) enqueue(r reload.Request) {
	if p.next != nil {
		p.log.Info("A reload is in progress; another one is queued")
	}
	p.queued = append(p.queued, r)
}

func (p *parent) takeReport(m message) {
	switch {
	case m.Warnings != nil:
		p.warnings = m.Warnings
	case m.Replace:
		p.enqueue(reload.Unattended)
	case m.Rejected != "" && p.next != nil && m.Next == p.next.pid:
		p.rejected = errors.New(m.Rejected)
		p.next.signal(syscall.SIGKILL) // kill the new process after a failed handover: it may hang while holding the listening sockets
	}
}

// begin starts a reload for the queued requests.
func (p *parent) begin() {
	p.current, p.queued = p.queued, nil
	if err := p.startNext(); err != nil {
		p.log.Warn("Cannot start the new process: " + err.Error())
		p.finish(fmt.Errorf("the old process continues, because the new one cannot start: %w", err))
	}
}

func (p *parent) startNext() error {
	ours, theirs, err := unixmsg.Pair()
	if err != nil {
		return err
	}
	defer theirs.Close()
	if p.next, err = startChild(theirs, p.report); err != nil {
		return errors.Join(err, ours.Close())
	}
	p.log.Info("Started the new process for the handover of this proxy's client connections", "pid", p.next.pid)
	p.serving.handOver(ours, p.next.pid)
	return nil
}

// fail ends a reload whose new process has exited.
func (p *parent) fail() {
	reason := cmp.Or(p.next.err, errors.New("exit status 0"))
	if p.rejected != nil && errors.As(reason, new(*exec.ExitError)) { // the new process reported no reason, only an exit status
		reason = fmt.Errorf("%w (%w)", p.rejected, reason)
	}
	p.log.Warn("The new process exited before it took over: " + reason.Error())
	p.finish(fmt.Errorf("the old process continues, because the new one failed: %w", reason))
}

func (p *parent) finish(outcome error) {
	for _, answer := range p.current {
		answer(outcome)
	}
	p.next, p.rejected, p.current, p.warnings = nil, nil, nil, nil
}
