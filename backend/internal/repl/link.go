package repl

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/sock"
	"holdfast/backend/protocol"
)

// ackPeriod is how often a replica acknowledges when there is nothing new, and how often it sends a
// newline while it loads a snapshot.
const ackPeriod = time.Second

var errStopped = errors.New("the link was stopped: this node no longer replicates from that master")

// Link follows one master until Stop: it connects, resyncs, applies the stream and acknowledges.
// When the connection breaks, it connects again.
type Link struct {
	cfg    LinkConfig
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended

	// applyLock is a mutex that can be awaited with a deadline. The Link holds it while it installs a
	// snapshot, applies commands or sends an acknowledgement. After ctx has ended, the Link does none
	// of these, even if it acquires the lock.
	applyLock chan struct{}
	ackNow    chan struct{} // signals that an acknowledgement should be sent at once (see AckNow); capacity 1
	reading   chan struct{} // signals that the master should hear of a slow read (see TellReading); capacity 1
	retryNow  chan struct{} // ends the pause before the next attempt (see RetryNow); capacity 1

	consent leaseConsent
	retries retries     // reconnection backoff; used only by the Link's goroutine
	stalled atomic.Bool // status.Stalled, for readers that take no lock

	mu     sync.Mutex
	status LinkStatus
}

// StartLink begins to follow the master at cfg.Addr. The caller stops the link.
func StartLink(cfg LinkConfig) *Link {
	cfg.fill()
	l := &Link{cfg: cfg, done: make(chan struct{}), applyLock: make(chan struct{}, 1), ackNow: make(chan struct{}, 1), reading: make(chan struct{}, 1), retryNow: make(chan struct{}, 1)}
	l.consent.changed = make(chan struct{}, 1)
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.status = LinkStatus{State: LinkConnect, Master: Master{Addr: cfg.Addr}, DownSince: time.Now()}
	l.retries = retries{least: cfg.RetryMin, most: cfg.RetryMax}
	if cfg.After != nil {
		select {
		case <-cfg.After:
		default:
			l.status.State = LinkSync
		}
	}
	go l.run()
	return l
}

// Stop ends replication from the master. Once it has returned nil, the replica applies and
// acknowledges nothing more. If commands are being applied or a snapshot is being installed, Stop
// waits for that operation, so the caller must not hold the engine lock. If ctx ends first, Stop
// returns ctx's error; the operation continues, but no other follows it. Call Stop again to keep
// waiting.
func (l *Link) Stop(ctx context.Context) error {
	l.cancel() // closes the connection, so that no write of an acknowledgement blocks
	select {
	case l.applyLock <- struct{}{}:
		<-l.applyLock
	case <-ctx.Done():
		return ctx.Err()
	}
	// The replica now applies and acknowledges nothing more. Do not wait for a full resync in progress
	// to exit: freeing or loading its data may take long and would delay a failover.
	if l.Status().State == LinkSync {
		return nil
	}
	select {
	case <-l.done:
	case <-ctx.Done():
	}
	return nil
}

// Done returns a channel that is closed when, after Stop, the goroutine of the link has ended.
func (l *Link) Done() <-chan struct{} { return l.done }

// enter calls f with applyLock held, unless the link was stopped.
func (l *Link) enter(f func() error) error {
	l.applyLock <- struct{}{}
	defer func() { <-l.applyLock }()
	if l.ctx.Err() != nil {
		return errStopped
	}
	return f()
}

// AckNow asks for a REPLCONF ACK to be sent to the master at once. It is called when this replica has
// synced more data to disk, and does not block.
func (l *Link) AckNow() {
	select {
	case l.ackNow <- struct{}{}:
	default:
	}
}

// acknowledge sends an acknowledgement after each AckNow until ctx ends. It ignores errors: the
// next read reports a broken connection.
func (l *Link) acknowledge(ctx context.Context, u *upstream) {
	for {
		select {
		case <-l.ackNow:
			_ = l.enter(u.ack)
		case <-ctx.Done():
			return
		}
	}
}

// Status returns the state of the link.
func (l *Link) Status() LinkStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

func (l *Link) set(f func(*LinkStatus)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f(&l.status)
	l.stalled.Store(l.status.Stalled)
}

// Stalled reports whether replication is stuck on stream data that this replica could not apply. It
// takes no lock.
func (l *Link) Stalled() bool { return l.stalled.Load() }

// run connects repeatedly until the link is stopped.
func (l *Link) run() {
	defer close(l.done)
	if l.cfg.After != nil {
		<-l.cfg.After // wait for the previous replication link to end, even if this one was stopped, so that Done implies that all earlier links have ended
	}
	for l.ctx.Err() == nil {
		l.cfg.Log.Info("Connecting to MASTER " + l.cfg.Addr)
		began := time.Now()
		err := l.attempt()
		o := outcome{err: err, took: time.Since(began)}
		if since := l.Status().Since; !since.IsZero() {
			o.streamed = time.Since(since)
		}
		l.set(func(s *LinkStatus) { *s = s.down(err, time.Now()) })
		if l.ctx.Err() != nil {
			return
		}
		pause := l.retries.after(o)
		l.cfg.Log.Warn("Connection with master lost: "+err.Error(), "master", l.cfg.Addr, "retry-in", pause)
		select {
		case <-time.After(pause):
		case <-l.retryNow:
		case <-l.ctx.Done():
		}
	}
}

// down returns the status after err has ended a connection.
func (s LinkStatus) down(err error, now time.Time) LinkStatus {
	next := LinkStatus{State: LinkConnect, Master: Master{Addr: s.Master.Addr}, Offset: s.Offset,
		LastInput: s.LastInput, DownSince: s.DownSince, LastError: err.Error(), Refusal: s.Refusal, Stalled: s.Stalled}
	next.Stranger = errors.As(err, new(*protocol.StrangerError))
	switch refused := refusalIn(err); {
	case refused != nil:
		next.Refusal, next.Stalled = err.Error(), refused.stream
	case errors.Is(err, ErrAskAgain):
		next.Refusal = ""
	}
	if next.DownSince.IsZero() {
		next.DownSince = now
	}
	return next
}

// attempt connects to the master once and follows it until the connection ends.
func (l *Link) attempt() error {
	l.set(func(s *LinkStatus) { s.State = LinkConnecting })
	ctx, cancel := context.WithTimeout(l.ctx, l.cfg.Timeout())
	conn, err := l.cfg.Dial(ctx, l.cfg.Addr)
	cancel()
	if err != nil {
		return err
	}
	if l.cfg.Standby == nil { // a readAhead needs the deadlines of a net.Conn
		if direct := sock.Take(conn); direct != nil {
			conn = direct
		}
	}
	defer conn.Close()
	stop := context.AfterFunc(l.ctx, func() { conn.Close() })
	defer stop()

	u := newUpstream(l, conn)
	defer func() { u.ahead.close() }()
	l.set(func(s *LinkStatus) { s.State, s.LastIO = LinkHandshake, time.Now() })
	if err := u.handshake(); err != nil {
		return err
	}
	l.set(func(s *LinkStatus) { s.Stranger = false })
	full, err := u.psync()
	if err != nil {
		return err
	}
	if full {
		if err := u.receive(); err != nil {
			return u.failCopy(err)
		}
	}
	l.set(func(s *LinkStatus) {
		s.State, s.Master, s.DownSince = LinkConnected, u.master, time.Time{}
		s.Since, s.LocalAddr = time.Now(), conn.LocalAddr().String()
		if !s.Stalled { // if replication is stuck on data that this replica could not apply, reconnecting does not clear the error
			s.Refusal = ""
		}
	})
	ctx, cancel = context.WithCancel(l.ctx)
	var acks sync.WaitGroup
	acks.Go(func() { l.acknowledge(ctx, u) })
	acks.Go(func() { l.reportReading(ctx, u) })
	acks.Go(func() { l.consent.report(ctx, u) })
	if l.cfg.Files != nil && u.master.KnowsFiles() {
		acks.Go(func() { l.cfg.Files.Report().send(ctx, u, "FILES") })
	}
	if l.cfg.Copy != nil && u.master.KnowsFiles() { // a master of 0.4.0 ignores it
		acks.Go(func() { l.cfg.Copy.send(ctx, u, "COPY") })
	}
	if l.cfg.Accesses != nil && u.master.Native {
		acks.Go(u.joinAccesses(ctx, l.cfg.Accesses))
	}
	err = u.follow()
	cancel()
	conn.Close() // ends the write of an acknowledgement that is in progress
	acks.Wait()
	return err
}
