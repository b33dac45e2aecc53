package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"holdfast/backend/resp"
)

// VerifiedOptions configure a verified load: generated traffic in which the outcome of every write is
// recorded, so that Audit can check the data afterward.
type VerifiedOptions struct {
	Login
	Addrs    []string // host:port of the servers, assigned to the clients round-robin
	Clients  int
	Pipeline int           // requests that a client sends before it waits for replies; 0 means 1
	Interval time.Duration // pause of a client after each batch of requests; 0: none
	Reads    float64       // share of the requests that are reads, 0 … 1
	Prefix   string        // prefix of the keys, which Clean deletes
	Timeout  time.Duration // reply timeout, after which the connection is closed; 0: 60 s

	// PushOnly makes every write a push. Where writes are lost, only pushes are counted exactly: a counter
	// that has fallen back returns its values again, which the audit takes for duplicates.
	PushOnly bool
	// Reconnect makes one attempt to replace a lost connection to addr; nil: dial addr again.
	Reconnect func(ctx context.Context, addr string) (*Conn, error)
}

// Verified is a running load that records the outcome of every write. Call StartVerified, Stop and then Audit.
type Verified struct {
	opts        VerifiedOptions
	clients     []*worker
	writePauses *pauses
	readPauses  *pauses
	running     context.Context // ends when the load is stopped
	stop        context.CancelFunc
	done        sync.WaitGroup
	written     atomic.Int64
}

// VerifiedResult is what the clients saw.
type VerifiedResult struct {
	Writes, Reads int64                   // successful requests
	Errors        map[string]int64        // number of failures of each kind; see Kind
	WorstClient   int64                   // the most errors that one client saw
	WritePause    time.Duration           // the longest time without a successful write of any client
	ReadPause     time.Duration           // the longest time without a successful read; 0 if no reads were sent
	Slowest       time.Duration           // longest wait for the reply to a write, including error replies
	WriteLatency  *hdrhistogram.Histogram // latencies of the successful writes
	ReadLatency   *hdrhistogram.Histogram
}

// StartVerified connects all clients and lets them run until Stop or the end of ctx. It fails if an initial
// connection fails.
func StartVerified(ctx context.Context, o VerifiedOptions) (*Verified, error) {
	if len(o.Addrs) == 0 || o.Clients < 1 {
		return nil, errors.New("load: a verified load needs an address and a client")
	}
	o.Pipeline = max(o.Pipeline, 1)
	if o.Timeout == 0 {
		o.Timeout = time.Minute
	}
	if o.Reconnect == nil {
		o.Reconnect = func(ctx context.Context, addr string) (*Conn, error) { return dialWithin(ctx, addr, o.Login) }
	}
	conns, err := dialAll(ctx, &Options{Addrs: o.Addrs, Login: o.Login, Conns: o.Clients})
	if err != nil {
		return nil, err
	}
	v := &Verified{opts: o, writePauses: newPauses(), readPauses: newPauses()}
	v.running, v.stop = context.WithCancel(ctx)
	for i, conn := range conns {
		c := newWorker(v, i)
		v.clients = append(v.clients, c)
		v.done.Go(func() { c.loop(ctx, conn) })
	}
	return v, nil
}

// Written returns the number of writes acknowledged so far.
func (v *Verified) Written() int64 { return v.written.Load() }

// Stop lets every client finish what it has sent and returns what they saw.
func (v *Verified) Stop() *VerifiedResult {
	v.stop()
	v.done.Wait()
	now := time.Now()
	r := &VerifiedResult{
		Errors:       make(map[string]int64),
		WritePause:   v.writePauses.finish(now),
		WriteLatency: newHistogram(),
		ReadLatency:  newHistogram(),
	}
	if v.opts.Reads > 0 {
		r.ReadPause = v.readPauses.finish(now)
	}
	for _, c := range v.clients {
		r.add(c)
	}
	return r
}

func (r *VerifiedResult) add(c *worker) {
	r.Writes += c.writes.succeeded
	r.Reads += c.reads.succeeded
	r.WriteLatency.Merge(c.writes.latency)
	r.ReadLatency.Merge(c.reads.latency)
	r.Slowest = max(r.Slowest, c.writes.slowest)
	var failed int64
	for _, t := range []*tally{c.writes, c.reads} {
		for kind, n := range t.errors {
			r.Errors[kind] += n
			failed += n
		}
	}
	r.WorstClient = max(r.WorstClient, failed)
}

// verb is the kind of request that a client sends.
type verb byte

const (
	push      verb = iota // RPUSH of a unique element
	increment             // INCR
	set                   // SET of the client's own key to an increasing number
	get                   // GET of the key that the client writes with SET; it must see the latest acknowledged SET
	verbs
)

// request is one request in progress.
type request struct {
	verb   verb
	number int64 // the value sent with RPUSH or SET
}

// worker is one client of a verified load. It runs on its own goroutine and records the outcome of
// each write in its ledger.
type worker struct {
	*Verified
	ledger
	addr          string
	keys          [verbs]string
	rnd           *rand.Rand
	writes, reads *tally
	batch         []request
	out           []byte
	turn          int
}

func newWorker(v *Verified, i int) *worker {
	c := &worker{Verified: v, addr: v.opts.Addrs[i%len(v.opts.Addrs)], writes: newTally(), reads: newTally(),
		rnd: rand.New(rand.NewPCG(uint64(i), 0))}
	c.client = i
	for verb, kind := range map[verb]string{push: "list", increment: "counter", set: "version", get: "version"} {
		c.keys[verb] = fmt.Sprintf("%s:%d:%s", v.opts.Prefix, i, kind)
	}
	return c
}

// loop sends requests, reconnecting as needed, until the load is stopped.
func (c *worker) loop(ctx context.Context, conn *Conn) {
	for conn != nil {
		release := conn.closeAt(ctx)
		err := c.serve(conn)
		release()
		conn.Close()
		if err == nil {
			return
		}
		conn = retryDial(c.running, func() (*Conn, error) { return c.opts.Reconnect(c.running, c.addr) }, func() { c.writes.errors[KindDial]++ })
	}
}

func (c *worker) serve(conn *Conn) error {
	for ; c.running.Err() == nil; time.Sleep(c.opts.Interval) {
		if err := c.exchange(conn); err != nil {
			return err
		}
	}
	return nil
}

// exchange sends one batch of requests and records their outcomes. If the connection fails, every
// unanswered request has an unknown outcome, because the client cannot tell which of them reached the
// server.
func (c *worker) exchange(conn *Conn) error {
	c.compose()
	start := time.Now()
	conn.SetDeadline(start.Add(c.opts.Timeout))
	_, err := conn.Write(c.out)
	for i, r := range c.batch {
		var reply []byte
		if err == nil {
			reply, err = conn.Reply()
		}
		if err != nil {
			c.unanswered(c.batch[i:], err)
			return err
		}
		c.answered(r, reply, start)
	}
	return nil
}

// compose chooses and encodes the next batch.
func (c *worker) compose() {
	c.batch, c.out = c.batch[:0], c.out[:0]
	for range c.opts.Pipeline {
		r := request{verb: get}
		if c.rnd.Float64() >= c.opts.Reads {
			r.verb = verb(c.turn % int(get))
			if !c.opts.PushOnly {
				c.turn++
			}
		}
		switch key := c.keys[r.verb]; r.verb {
		case push:
			r.number = int64(len(c.elements))
			c.elements = append(c.elements, Unknown)
			c.out = resp.AppendCommand(c.out, "RPUSH", key, strconv.FormatInt(r.number, 10))
		case increment:
			c.out = resp.AppendCommand(c.out, "INCR", key)
		case set:
			c.version.sent++
			r.number = c.version.sent
			c.out = resp.AppendCommand(c.out, "SET", key, strconv.FormatInt(r.number, 10))
		case get:
			c.out = resp.AppendCommand(c.out, "GET", key)
		}
		c.batch = append(c.batch, r)
	}
}

func (c *worker) answered(r request, reply []byte, start time.Time) {
	now := time.Now()
	if r.verb == get {
		if c.reads.reply(reply, now.Sub(start)) {
			c.readPauses.success(now)
			c.versionRead(bulkInt(reply))
		}
		return
	}
	if c.writes.reply(reply, now.Sub(start)) {
		c.writePauses.success(now)
		c.written.Add(1)
	}
	c.note(r, outcomeOf(reply), reply)
}

func (c *worker) unanswered(rest []request, err error) {
	for _, r := range rest {
		if r.verb == get {
			c.reads.errors[lostKind(err)]++
			continue
		}
		c.writes.errors[lostKind(err)]++
		c.note(r, Unknown, nil)
	}
}

// note records the outcome of write r, so that Audit can later check the stored data against it.
func (c *worker) note(r request, o Outcome, reply []byte) {
	switch r.verb {
	case push:
		c.elements[r.number] = o
	case increment:
		c.incremented(o, replyInt(reply))
	case set:
		c.versionSet(o, r.number)
	}
}

// replyInt reads an integer reply; 0 for any other.
func replyInt(reply []byte) int64 {
	v, err := resp.Parse(reply)
	if err != nil || v.Kind != ':' {
		return 0
	}
	return v.Int
}

// bulkInt reads a number in a bulk string; 0 for a null.
func bulkInt(reply []byte) int64 {
	v, err := resp.Parse(reply)
	if err != nil {
		return 0
	}
	n, _ := strconv.ParseInt(v.Text, 10, 64)
	return n
}
