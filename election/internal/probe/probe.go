package probe

import (
	"context"
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Kind says what a Report reports.
type Kind int

// The kinds.
const (
	Connected Kind = iota // Hello (nil: a plain Redis, or Barred says why it says nothing), Control
	Lost                  // Refused, Broken, Err: no connection, or none any more
	Replied               // Text: the reply to PING
	Probed                // Probe, or Err: the reply to PROBE
	Informed              // Text: the reply to INFO
	Answered              // Token, Value, Err: the outcome of Send
)

// Report is one thing that a probe has seen of a node.
type Report struct {
	Kind         Kind
	Addr         string // of the node, as Options has it
	At           time.Time
	RunID        string // of the process at the other end; "" of a plain Redis
	Hello        *protocol.HelloReply
	AuthRejected string // the error by which the node refuses this sentinel's user; "": it does not
	Control      string // host:port of the control port
	Refused      bool   // the host is up, and nothing listens on the port, or a node of another group
	Broken       bool   // the other end closed or reset the connection
	Probe        *protocol.ProbeReply
	Text         string
	Token        any
	Value        resp.Value
	Err          error
}

// Options of a Probe.
type Options struct {
	Addr    string         // host:port of the data port
	Control string         // of the control port where it is known, else ""
	Client  client.Options // TLS
	Sink    func(Report)   // called from the probe's goroutine
	Tuning
}

// Tuning is what may change while a probe runs.
type Tuning struct {
	Group    string        // the id that the node must have, if it has one; "": any
	User     string        // for AUTH, with Password
	Password string        // "": no AUTH
	Interval time.Duration // between two PINGs
	Phase    time.Duration // of the PINGs within it
	Timeout  time.Duration // of one request
}

// Pauses and bounds.
const (
	redialFirst         = 100 * time.Millisecond // two refusals are thus at least this far apart
	redialLater         = 500 * time.Millisecond
	redialsFast         = 30               // dials at the first pace
	infoPeriod          = 10 * time.Second // sentinel.c, SENTINEL_INFO_PERIOD
	infoPeriodInTrouble = time.Second      // while something is wrong
	maxRequests         = 16               // requests waiting; more fail at once
)

// errNotConnected is the outcome of a request to a node without a connection.
var errNotConnected = errors.New("probe: not connected")

// errLogin ends a connection that was made as another user.
var errLogin = errors.New("probe: the user or the password has changed")

// errEnded ends a connection that the node has closed, or the kernel for a node that has died.
var errEnded = errors.New("probe: the node closed the connection")

// errBusy is the outcome of a request when too many others are waiting.
var errBusy = errors.New("probe: too many requests are waiting for the node")

// Probe watches one node. Its methods are safe for concurrent use.
type Probe struct {
	opt           Options
	requests      chan request
	probeNow      chan struct{}
	inPlaceOfPing atomic.Pointer[protocol.Request] // the request that is sent in place of PING
	tuning        atomic.Pointer[Tuning]
	tuningChanged chan struct{} // has room for one element
	infoOften     atomic.Bool

	tuningInUse  Tuning       // by which conn was made
	authRejected string       // the error by which the node refused that user
	conn         *client.Conn // this and what follows belongs to the goroutine of Run
	runID        string
	control      string // the newest known address of the control port
	native       bool
	hello        protocol.HelloReply // the node's answer to HELLO
	lastInfo     time.Time
	rechecked    time.Time
}

type request struct {
	r     protocol.Request
	token any
}

// New makes a probe; Run starts it.
func New(opt Options) *Probe {
	p := &Probe{opt: opt, control: opt.Control, requests: make(chan request, maxRequests), probeNow: make(chan struct{}, 1), tuningChanged: make(chan struct{}, 1)}
	p.tuning.Store(&opt.Tuning)
	return p
}

// Tune gives the probe another tuning. For another user or password the probe makes a new
// connection, so that a wrong one shows now and not in the next failover.
func (p *Probe) Tune(t Tuning) {
	p.tuning.Store(&t)
	select {
	case p.tuningChanged <- struct{}{}:
	default:
	}
}

// Send queues a request; its outcome is an Answered report with the token.
func (p *Probe) Send(r protocol.Request, token any) {
	select {
	case p.requests <- request{r: r, token: token}:
	default:
		// From a goroutine of its own: the caller is the one who reads reports.
		go p.report(Report{Kind: Answered, Token: token, Err: errBusy})
	}
}

// SendInPlaceOfPing has the probe send r in place of PING from now on; nil: PING.
func (p *Probe) SendInPlaceOfPing(r *protocol.Request) { p.inPlaceOfPing.Store(r) }

// ProbeNow has the probe send its PING or PROBE at once.
func (p *Probe) ProbeNow() {
	select {
	case p.probeNow <- struct{}{}:
	default:
	}
}

// ReadInfoOften has the probe read INFO every second, not every ten.
func (p *Probe) ReadInfoOften(on bool) { p.infoOften.Store(on) }

// Run probes the node until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	for dials := 1; ctx.Err() == nil; dials++ {
		err := p.connect(ctx)
		if err == nil {
			dials = 0
			err = p.watch(ctx)
			p.conn.Close()
			p.conn = nil
		}
		if ctx.Err() != nil {
			return
		}
		p.report(Report{Kind: Lost, Refused: dials > 0 && notThere(err), Broken: dials == 0 && !timedOut(err) && err != errLogin, Err: err})
		p.pause(ctx, dials)
	}
}

// notThere reports whether an attempt to connect has shown that the node is not at its address.
func notThere(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, new(*protocol.StrangerError))
}

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &t) && t.Timeout()
}

// pause waits before the next attempt to connect. Requests fail at once meanwhile.
func (p *Probe) pause(ctx context.Context, dials int) {
	d := redialFirst
	switch {
	case dials == 0:
		d = time.Millisecond // the connection was fine a moment ago
	case dials > redialsFast:
		d = redialLater
	}
	t := time.NewTimer(d)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.C:
			return
		case q := <-p.requests:
			p.report(Report{Kind: Answered, Token: q.token, Err: errNotConnected})
		}
	}
}

// watch uses a connection until it breaks.
func (p *Probe) watch(ctx context.Context) error {
	tick := pace.NewTimer(p.tuningInUse.Interval)
	defer tick.Stop()
	tick.Set(p.tuningInUse.Interval, p.tuningInUse.Phase)
	p.lastInfo = time.Time{}
	ended := p.conn.Ended()
	if err := p.ping(ctx); err != nil {
		return err
	}
	for {
		var err error
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ended:
			return errEnded
		case q := <-p.requests:
			err = p.request(ctx, q)
		case <-p.probeNow:
			err = p.ping(ctx)
		case <-p.tuningChanged:
			err = p.applyTuning(tick)
		case <-tick.C:
			tick.Next()
			if err = p.ping(ctx); err == nil {
				err = p.info(ctx)
			}
		}
		if err != nil {
			return err
		}
	}
}

// applyTuning takes the new tuning, unless that needs another connection.
func (p *Probe) applyTuning(tick *pace.Timer) error {
	t := *p.tuning.Load()
	if t.User != p.tuningInUse.User || t.Password != p.tuningInUse.Password {
		return errLogin
	}
	p.tuningInUse = t
	tick.Set(t.Interval, t.Phase)
	return p.hello.CheckGroup(p.opt.Addr, t.Group)
}

func (p *Probe) report(r Report) {
	r.Addr, r.At = p.opt.Addr, time.Now()
	if r.Kind != Lost && r.RunID == "" {
		r.RunID = p.runID
	}
	p.opt.Sink(r)
}
