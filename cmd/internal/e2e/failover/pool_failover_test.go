package failover

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// TestPoolsSeeOneServerThroughFailovers has hundreds of connections count and read, each request
// on the connection that comes next, while masters die and hand over. Each INCR must answer one
// more than the last, and no read may show less than was answered before it began.
func TestPoolsSeeOneServerThroughFailovers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := harness.StartCluster(t, harness.Fast+"--proxy.event-loops 2")
	for range *harness.ChaosRuns {
		c.AwaitHealthy()
		counting := startCounting(t, c.Proxy(), 300, 100)
		counting.awaitMore(1000)
		e := c.Epoch()
		c.Kill(c.Master())
		e = c.AwaitEpochPast(e)
		counting.awaitMore(1000)
		c.AwaitHealthy()
		c.BeginSwitchover()
		c.AwaitEpochPast(e)
		counting.awaitMore(1000)
		counting.verify()
	}
}

// counting are workers that share a pool of connections. Each worker increments a counter of its own
// and reads those of the others.
type counting struct {
	t       *testing.T
	prefix  string
	idle    chan *client.Conn // the pool: the connection that was unused longest comes first
	known   []atomic.Int64    // per worker: the highest value in any reply
	reads   atomic.Int64
	running context.Context
	stop    context.CancelFunc
	workers sync.WaitGroup
}

func startCounting(t *testing.T, addr string, connections, workers int) *counting {
	t.Helper()
	c := &counting{t: t, prefix: fmt.Sprintf("counting:%d:", harness.LoadID.Add(1)),
		idle: make(chan *client.Conn, connections), known: make([]atomic.Int64, workers)}
	c.running, c.stop = context.WithCancel(t.Context())
	t.Cleanup(c.close)
	for range connections {
		conn, err := client.Dial(t.Context(), addr, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		c.idle <- conn
	}
	for own := range workers {
		c.workers.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(own)))
			for c.running.Err() == nil && c.increment(own) && c.read(random.IntN(workers)) {
				time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
			}
		})
	}
	return c
}

func (c *counting) close() {
	c.stop()
	c.workers.Wait()
	for len(c.idle) > 0 {
		(<-c.idle).Close()
	}
}

func (c *counting) increment(own int) bool {
	want := c.known[own].Load() + 1
	got, err := c.ask("INCR", own)
	if err != nil || got != want {
		c.t.Errorf("INCR of counter %d answers %d, %v; want %d", own, got, err, want)
		return false
	}
	c.answered(own, want)
	return true
}

func (c *counting) read(counter int) bool {
	least := c.known[counter].Load()
	got, err := c.ask("GET", counter)
	if err != nil || got < least {
		c.t.Errorf("GET of counter %d answers %d, %v; %d was answered before", counter, got, err, least)
		return false
	}
	c.answered(counter, got)
	c.reads.Add(1)
	return true
}

// answered records a value from a reply. A read may return before the INCR that it observed.
func (c *counting) answered(counter int, value int64) {
	known := &c.known[counter]
	for before := known.Load(); before < value && !known.CompareAndSwap(before, value); {
		before = known.Load()
	}
}

// ask sends a request about a counter on the next connection of the pool.
func (c *counting) ask(command string, counter int) (int64, error) {
	conn := <-c.idle
	defer func() { c.idle <- conn }()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	v, err := conn.Do(ctx, command, c.prefix+strconv.Itoa(counter))
	if err != nil || v.Kind == ':' || v.Null {
		return v.Int, err
	}
	return strconv.ParseInt(v.Text, 10, 64)
}

// awaitMore waits for the given number of further reads.
func (c *counting) awaitMore(reads int64) {
	c.t.Helper()
	want := c.reads.Load() + reads
	harness.Await(c.t, time.Minute, "the counters are read", func() error {
		if c.t.Failed() || c.reads.Load() >= want {
			return nil
		}
		return errors.New("too few reads were answered")
	})
}

// verify stops the workers and reads each counter once more.
func (c *counting) verify() {
	c.t.Helper()
	c.stop()
	c.workers.Wait()
	total := int64(0)
	for i := range c.known {
		want := c.known[i].Load()
		if got, err := c.ask("GET", i); err != nil || got != want {
			c.t.Errorf("counter %d is at %d, %v, after %d answered increments", i, got, err, want)
		}
		total += want
	}
	c.t.Logf("%d increments and %d reads on %d connections", total, c.reads.Load(), cap(c.idle))
}
