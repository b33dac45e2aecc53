package load

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// Options configures a load test that sends predefined commands.
type Options struct {
	Login
	Addrs    []string      // host:port of the servers, assigned to the connections round-robin
	Conns    int           // connections; at least 1
	Pipeline int           // requests that a connection sends before it waits for replies, if Rate is 0; at least 1
	Requests int64         // maximum number of requests to send; 0: no limit
	Duration time.Duration // stop sending after this time; 0: no limit
	Settle   time.Duration // unmeasured warm-up before Duration starts; requires a Rate of 0
	Rate     float64       // total requests per second, regardless of replies; 0: send when the replies arrive
	Ops      []Op          // commands to send, in round-robin order
	DataSize int           // bytes of a payload
	Keyspace int64         // number of distinct random keys; at least 1
	Skew     float64       // exponent of a Zipf distribution of the keys, above 1; 0: uniform
	Seed     uint64
	Timeout  time.Duration // reply timeout, after which the connection is closed; 0: 60 s
}

func (o *Options) validate() error {
	switch {
	case len(o.Addrs) == 0:
		return errors.New("load: no address to send to")
	case len(o.Ops) == 0:
		return errors.New("load: no command to send")
	case o.Conns < 1 || o.Pipeline < 1:
		return fmt.Errorf("load: %d connections at depth %d; both must be at least 1 (the depth is the number of pipelined requests)", o.Conns, o.Pipeline)
	case o.DataSize < 0 || o.Rate < 0 || o.Requests < 0 || o.Settle < 0:
		return errors.New("load: a size, rate, time or count is negative")
	case o.Skew != 0 && o.Skew <= 1:
		return fmt.Errorf("load: skew %v is neither 0 nor above 1; use 0 for uniformly chosen keys, or a Zipf exponent above 1", o.Skew)
	case o.Settle > 0 && o.Rate > 0:
		return errors.New("load: a warm-up time cannot be combined with a fixed rate")
	}
	if o.Timeout == 0 {
		o.Timeout = time.Minute
	}
	return nil
}

// Run generates load until Requests have been sent or Duration has elapsed, waits for the replies and returns
// the result. If ctx is cancelled, requests in flight are not counted. Run fails only on invalid options or
// if an initial connection fails; later failures are counted in the result.
func Run(ctx context.Context, o Options) (*Result, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	conns, err := dialAll(ctx, &o)
	if err != nil {
		return nil, err
	}
	r := &run{Options: o, pauses: newPauses()}
	r.left.Store(o.Requests)
	if o.Rate > 0 {
		return r.open(ctx, conns), nil
	}
	return r.closed(ctx, conns), nil
}

func dialAll(ctx context.Context, o *Options) ([]*Conn, error) {
	conns := make([]*Conn, o.Conns)
	for i := range conns {
		addr := o.Addrs[i%len(o.Addrs)]
		c, err := dialWithin(ctx, addr, o.Login)
		if err != nil {
			for _, c := range conns[:i] {
				c.Close()
			}
			return nil, fmt.Errorf("connection %d of %d: %w", i+1, o.Conns, err)
		}
		conns[i] = c
	}
	return conns, nil
}

// dialTimeout bounds one attempt to connect.
const dialTimeout = 2 * time.Second

func dialWithin(ctx context.Context, addr string, as Login) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return Dial(ctx, addr, as)
}

// redialPause is the delay between reconnection attempts.
const redialPause = 10 * time.Millisecond

// redial retries until it connects, calling failed for each failure. It returns nil when ctx is done.
func redial(ctx context.Context, addr string, as Login, failed func()) *Conn {
	return retryDial(ctx, func() (*Conn, error) { return dialWithin(ctx, addr, as) }, failed)
}

// retryDial is redial with any way to connect.
func retryDial(ctx context.Context, dial func() (*Conn, error), failed func()) *Conn {
	for ctx.Err() == nil {
		c, err := dial()
		if err == nil {
			return c
		}
		if ctx.Err() == nil {
			failed()
		}
		select {
		case <-ctx.Done():
		case <-time.After(redialPause):
		}
	}
	return nil
}

// closeAt closes c when ctx is done, so that nothing waits on it any longer. The returned function cancels this.
func (c *Conn) closeAt(ctx context.Context) func() bool {
	return context.AfterFunc(ctx, func() { c.Close() })
}

// run holds the state of one running load test.
type run struct {
	Options
	left   atomic.Int64 // remaining request budget
	pauses *pauses
}

// claim reserves up to n of the requests that remain to be sent, and returns how many it reserved. It
// returns 0 once the run has reached its limit of time or requests.
func (r *run) claim(n int) int {
	if r.Duration > 0 && time.Since(r.pauses.start) >= r.Settle+r.Duration {
		return 0
	}
	if r.Requests == 0 {
		return n
	}
	left := r.left.Add(-int64(n)) + int64(n)
	return int(min(max(left, 0), int64(n)))
}

func (r *run) result(tallies []*tally) *Result {
	now := time.Now()
	res := &Result{
		Elapsed: now.Sub(r.pauses.start) - r.Settle,
		Errors:  make(map[string]int64),
		Pause:   r.pauses.finish(now),
		Latency: newHistogram(),
	}
	for _, t := range tallies {
		res.merge(t)
	}
	return res
}
