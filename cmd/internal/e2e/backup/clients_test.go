package backup

import (
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
)

var writerPause = flag.Duration("backup.pause", 120*time.Millisecond, "longest pause of a client between two writes")

const (
	writers      = 3
	writeTimeout = 3 * time.Minute
)

// clients write through the proxy and record the history. All stop at the first error, so that few writes have an
// unknown outcome. The history may be read only while they are stopped.
type clients struct {
	t       *testing.T
	proxy   string
	random  *rand.Rand
	history *history

	running sync.WaitGroup
	halted  atomic.Bool
	acked   atomic.Int64
	turn    sync.RWMutex // held during a write; shared by concurrent ones

	mu   sync.Mutex
	open []*write // not in the history yet
	err  error
}

func newClients(t *testing.T, proxy string, seed uint64) *clients {
	c := &clients{t: t, proxy: proxy, random: rand.New(rand.NewPCG(seed, 1)), history: newHistory()}
	t.Cleanup(c.halt)
	return c
}

func (c *clients) dial() *client.Conn {
	conn, err := client.Dial(c.t.Context(), c.proxy, client.Options{})
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

// start starts the writers, and returns when the group has acknowledged some writes.
func (c *clients) start() {
	c.halted.Store(false)
	for range writers {
		conn, r := c.dial(), rand.New(rand.NewPCG(c.random.Uint64(), 0))
		c.running.Go(func() {
			defer conn.Close()
			for !c.halted.Load() {
				c.do(conn, newWrite(r))
				time.Sleep(time.Duration(r.Int64N(int64(*writerPause))))
			}
		})
	}
	c.awaitWrites()
}

// subscribe listens to the clients' messages until the proxy ends, so that they are part of the stream.
func (c *clients) subscribe() {
	conn := c.dial()
	var reading sync.WaitGroup
	c.t.Cleanup(func() { conn.Close(); reading.Wait() })
	conn.Send("SUBSCRIBE", channel)
	reading.Go(func() {
		ctx, cancel := context.WithTimeout(c.t.Context(), 24*time.Hour)
		defer cancel()
		for conn.Broken() == nil && ctx.Err() == nil {
			conn.Receive(ctx)
		}
	})
}

func (c *clients) flush() {
	conn := c.dial()
	defer conn.Close()
	c.do(conn, newFlush(c.random))
}

func (c *clients) do(conn *client.Conn, w *write) {
	if w.concurrent() {
		c.turn.RLock()
		defer c.turn.RUnlock()
	} else {
		c.turn.Lock()
		defer c.turn.Unlock()
	}
	if c.halted.Load() {
		return
	}
	if !w.concurrent() {
		c.closeOpen()
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), writeTimeout)
	defer cancel()
	c.record(w, w.send(ctx, conn))
}

func (c *clients) record(w *write, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil:
		c.halted.Store(true)
		c.open, c.err = append(c.open, w), errors.Join(c.err, err)
		return
	case w.concurrent():
		c.open = append(c.open, w)
	default:
		c.history.add(w)
	}
	c.acked.Add(1)
}

// closeOpen moves the concurrent writes to the history. No write may be in flight.
func (c *clients) closeOpen() {
	if err := c.history.addConcurrent(c.open); err != nil {
		c.halted.Store(true)
		c.t.Error(err)
	}
	c.open = nil
}

func (c *clients) awaitWrites() {
	c.t.Helper()
	enough := c.acked.Load() + 2*writers
	harness.Await(c.t, time.Minute, "the group acknowledges writes", func() error {
		if c.acked.Load() < enough && !c.halted.Load() {
			return errors.New("it does not")
		}
		return nil
	})
}

func (c *clients) halt() {
	c.halted.Store(true)
	c.running.Wait()
}

// stop stops the writers, and requires that every write has succeeded.
func (c *clients) stop() {
	c.t.Helper()
	if c.halt(); c.err != nil {
		c.t.Fatalf("a write failed: %v", c.err)
	}
	c.closeOpen()
}

// reconcile takes the place of stop after a crash, in which writes may fail or be lost. found is the group's state.
func (c *clients) reconcile(found state) {
	c.t.Helper()
	if err := c.history.reconcile(c.open, found); err != nil {
		c.t.Fatal(err)
	}
	c.open, c.err = nil, nil
}

// writeFor runs the writers for at least the given time.
func (c *clients) writeFor(d time.Duration) {
	c.t.Helper()
	c.start()
	time.Sleep(d)
	c.awaitWrites()
	c.stop()
}
