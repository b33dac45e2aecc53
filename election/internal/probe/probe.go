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
	"holdfast/election/internal/pipeline"
)

// Kind is the type of a Report.
type Kind int

// The kinds of Report, each with the fields that it sets.
const (
	Connected Kind = iota // a connection was made; sets Control, IP and Hello (nil for plain Redis, or if AuthRejected is set)
	Lost                  // the dial failed or the connection ended; sets Refused, Broken and Err
	Replied               // the node answered PING; sets Text and Took
	Probed                // the node answered PROBE; sets Took, and Probe or Err
	Informed              // the node answered INFO; sets Text
	Answered              // a request queued with Send has completed; sets Token, Value and Err
	Stopped               // the node has said that it stops on purpose
)

// Report is one thing that a probe has seen of a node.
type Report struct {
	Kind         Kind
	Addr         string // Options.Addr of the probe
	At           time.Time
	RunID        string // the node's run ID; empty for plain Redis
	Hello        *protocol.HelloReply
	AuthRejected string // the error with which the node rejected the credentials, or ""
	Control      string // host:port of the control port
	IP           string // where the host name of a Holdfast node has led; "" if Addr has none
	Refused      bool   // the port is closed, or belongs to another node of this group or of another
	Broken       bool   // the other end closed or reset the connection
	Probe        *protocol.ProbeReply
	Text         string
	Took         time.Duration // from the request to the reply
	Token        any
	Value        resp.Value
	Err          error
}

// Options of a Probe.
type Options struct {
	Addr    string         // host:port of the data port
	Control string         // host:port of the control port, if known
	Client  client.Options // connection options, used for TLS
	Sink    func(Report)   // receives every report; called from the probe's goroutine
	Tuning
}

// Tuning holds the settings that can change while a probe runs.
type Tuning struct {
	Group    string        // expected group ID; a node that reports a different ID is rejected; "" accepts any
	Roster   Roster        // what tells this node from the other nodes of the group
	User     string        // user name with which the probe logs in to the node
	Password string        // password with which the probe logs in; if empty, no AUTH is sent
	Fallback Login         // tried if the node refuses User and Password
	Interval time.Duration // time between two PINGs
	Phase    time.Duration // offset of the PINGs within Interval
	Timeout  time.Duration // limit for each request

	InfoPeriod time.Duration // time between two INFO requests; 0 means 10 seconds
	DownAfter  time.Duration // the group's down-after-milliseconds, which a master applies to its proxies
}

// Login is a user with its password. The zero value sends no AUTH.
type Login struct{ User, Password string }

// Intervals and limits.
const (
	redialFirst         = 100 * time.Millisecond // delay between the first reconnection attempts
	redialLater         = 500 * time.Millisecond
	redialsFast         = 30               // number of dials at the redialFirst interval
	infoPeriod          = 10 * time.Second // sentinel.c, SENTINEL_INFO_PERIOD
	infoPeriodInTrouble = time.Second      // INFO interval while the node is down or its group is not stable
	maxRequests         = 16               // maximum number of queued requests; further requests fail immediately
	maxOpen             = maxRequests + 3  // requests without a reply: the orders, two pings and INFO
)

// errNotConnected is the outcome of a request to a node without a connection.
var errNotConnected = errors.New("probe: not connected to the node, so the request was not sent")

// errLogin closes a connection whose credentials are outdated.
var errLogin = errors.New("probe: the user or the password has changed, so the sentinel reconnects to the node")

// errEnded reports that the node, or its kernel after a crash, closed the connection.
var errEnded = errors.New("probe: the node closed the connection")

// errBusy is the outcome of a request when too many others are waiting.
var errBusy = errors.New("probe: too many requests are waiting for the node")

// Probe watches one node. Its methods are safe for concurrent use.
type Probe struct {
	opt           Options
	requests      chan request
	probeNow      chan struct{}
	inPlaceOfPing atomic.Pointer[protocol.Request] // the request that is sent instead of PING
	tuning        atomic.Pointer[Tuning]
	tuningChanged chan struct{}            // signals a call of Tune or Leave; capacity 1
	formerIPs     atomic.Pointer[[]string] // the argument of Leave, until it is applied
	infoOften     atomic.Bool

	tuningInUse  Tuning       // the probe settings with which the current connection was opened
	authRejected string       // the error with which the node rejected the credentials, or ""
	conn         *client.Conn // only Run's goroutine uses conn and the fields below
	runID        string
	control      string // the newest known address of the control port
	native       bool
	hello        protocol.HelloReply // the node's HELLO reply
	line         *pipeline.Pipeline  // on conn, while watch runs
	lastAsk      *protocol.Request   // the value of inPlaceOfPing in the last ping
	pingDue      bool                // a ping follows the reply to the open one
	refusal      error               // of the last PROBE
	infoOpen     bool
	lastInfo     time.Time
	rechecked    time.Time
}

type request struct {
	r     protocol.Request
	token any
}

// New returns a probe; Run starts it.
func New(opt Options) *Probe {
	p := &Probe{opt: opt, control: opt.Control, requests: make(chan request, maxRequests), probeNow: make(chan struct{}, 1), tuningChanged: make(chan struct{}, 1)}
	p.tuning.Store(&opt.Tuning)
	p.opt.Client.OnPush = func(v resp.Value) {
		if len(v.Elems) > 0 && v.Elems[0].Text == "stopped" {
			p.report(Report{Kind: Stopped})
		}
	}
	return p
}

// Tune changes the probe's settings. New credentials cause a reconnect, so that a mistake shows immediately
// and not during the next failover.
func (p *Probe) Tune(t Tuning) {
	p.tuning.Store(&t)
	select {
	case p.tuningChanged <- struct{}{}:
	default:
	}
}

// Send queues a request to the node. The outcome is delivered to Options.Sink as a Report of kind
// Answered, which carries token so that the caller can match it to the request.
func (p *Probe) Send(r protocol.Request, token any) {
	select {
	case p.requests <- request{r: r, token: token}:
	default:
		// Report asynchronously, because the caller is also the consumer of reports. The report
		// has no run ID, which only the probe's own goroutine may read.
		go p.opt.Sink(Report{Kind: Answered, Addr: p.opt.Addr, At: time.Now(), Token: token, Err: errBusy})
	}
}

// SendInPlaceOfPing makes the probe send r instead of PING from now on; nil means PING.
func (p *Probe) SendInPlaceOfPing(r *protocol.Request) { p.inPlaceOfPing.Store(r) }

// ProbeNow makes the probe send its PING or PROBE immediately.
func (p *Probe) ProbeNow() {
	select {
	case p.probeNow <- struct{}{}:
	default:
	}
}

// ReadInfoOften makes the probe read INFO every second, not every ten.
func (p *Probe) ReadInfoOften(on bool) { p.infoOften.Store(on) }

// Run probes the node until ctx ends.
func (p *Probe) Run(ctx context.Context) {
	for dials := 1; ctx.Err() == nil; dials++ {
		err := p.connect(ctx)
		if err == nil {
			dials = 0
			err = p.watch(ctx)
			p.conn = nil
		}
		if ctx.Err() != nil {
			return
		}
		p.report(Report{Kind: Lost, Refused: dials > 0 && notThere(err), Broken: dials == 0 && !timedOut(err) && err != errLogin && err != errMoved, Err: err})
		p.pause(ctx, dials)
	}
}

// notThere reports whether an attempt to connect has shown that the node is not at its address.
func notThere(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, ErrMisdirected) || errors.As(err, new(*protocol.StrangerError))
}

func timedOut(err error) bool {
	var t interface{ Timeout() bool }
	return errors.Is(err, context.DeadlineExceeded) || errors.As(err, &t) && t.Timeout()
}

// pause waits before the next attempt to connect. Requests fail immediately meanwhile.
func (p *Probe) pause(ctx context.Context, dials int) {
	d := redialFirst
	switch {
	case dials == 0:
		d = time.Millisecond // a working connection has just ended, so reconnect at once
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

// watch sends periodic probes and queued requests over the current connection, until it fails or ctx
// ends. It then closes the connection.
func (p *Probe) watch(ctx context.Context) (err error) {
	tick := pace.NewTimer(p.tuningInUse.Interval)
	defer tick.Stop()
	tick.Set(p.tuningInUse.Interval, p.tuningInUse.Phase)
	ended := p.conn.Ended()
	p.line, p.refusal, p.lastInfo = pipeline.New(ctx, p.conn, maxOpen), nil, time.Time{}
	defer p.line.Close()
	p.ping()
	p.info()
	p.lastInfo = time.Time{} // read INFO again at the first tick, because a node that was just found is about to get a role
	for err == nil {
		requests := p.requests
		if p.line.Open() >= maxRequests {
			requests = nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-ended:
			return p.readRest(ctx)
		case r := <-p.line.Replies():
			err = p.takeReply(ctx, r)
		case q := <-requests:
			p.request(q)
		case <-p.probeNow:
			p.ping()
		case <-p.tuningChanged:
			err = p.applyTuning(ctx, tick)
		case <-tick.C:
			tick.Next()
			p.ping()
			p.info()
		}
	}
	return err
}

// takeReply reports a reply, and then does what has waited for it.
func (p *Probe) takeReply(ctx context.Context, r pipeline.Reply) error {
	if err := p.line.Take(r); err != nil {
		return err
	}
	if err := p.retryLogin(ctx); err != nil {
		return err
	}
	if err := p.recheck(ctx); err != nil {
		return err
	}
	if p.pingDue {
		p.ping()
	}
	return nil
}

// readRest reads what the node has sent before the connection ended. A request that times out also ends it.
func (p *Probe) readRest(ctx context.Context) error {
	if err := p.line.Drain(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, p.tuningInUse.Timeout)
	defer cancel()
	_, _ = p.conn.Receive(ctx) // a push frame may precede the end
	return errEnded
}

// applyTuning applies the settings last passed to Tune. It returns an error, which causes a reconnect,
// if the credentials have changed, or the node has moved or is not in the expected group.
func (p *Probe) applyTuning(ctx context.Context, tick *pace.Timer) error {
	t := *p.tuning.Load()
	if t.User != p.tuningInUse.User || t.Password != p.tuningInUse.Password || t.Fallback != p.tuningInUse.Fallback {
		return errLogin
	}
	if p.mustLeave() {
		return errMoved
	}
	outdated := t.DownAfter != p.tuningInUse.DownAfter && p.hello.Can(protocol.CapProgress)
	p.tuningInUse = t
	tick.Set(t.Interval, t.Phase)
	if outdated {
		if err := p.line.Drain(); err != nil {
			return err
		}
		if err := p.declare(ctx); err != nil {
			return err
		}
		p.ping() // one may have waited for the drained replies
	}
	return p.hello.CheckGroup(p.opt.Addr, t.Group)
}

func (p *Probe) report(r Report) {
	r.Addr, r.At = p.opt.Addr, time.Now()
	if r.Kind != Lost && r.RunID == "" {
		r.RunID = p.runID
	}
	p.opt.Sink(r)
}
