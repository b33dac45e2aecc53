package days

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

// clients are the group's applications. They remember every write that was acknowledged to them.
type clients struct {
	day      *day
	loads    []*load.Verified // of the current event; only the last may still run
	halt     func()           // stops that load
	slowRead []string

	receipts []string // the keys that single writes have set since the day began
	written  int      // number of single writes, acknowledged or not

	mayLose   bool // the event may lose writes, if the sentinels announce that
	announced int  // number of such announcements before the event
}

// start moves the load to these machines' endpoints.
func (c *clients) start(machines []*machine) {
	d := c.day
	c.stop()
	v, err := load.StartVerified(d.Context(), load.VerifiedOptions{
		Login: load.Login{Password: d.password}, Addrs: addrs(machines, proxyPort), Clients: len(machines), Reads: 0.3,
		Interval: 20 * time.Millisecond, Timeout: 20 * time.Second, Prefix: fmt.Sprint("load", harness.LoadID.Add(1)),
	})
	d.must(v, err)
	c.loads = append(c.loads, v)
	if c.slowRead == nil {
		c.slowRead = d.slowRead(200 * time.Millisecond)
	}
	ctx, cancel := context.WithCancel(d.Context())
	var reader sync.WaitGroup
	options := client.Options{Password: d.password}
	endpoints := addrs(machines, proxyPort)
	reader.Go(func() { readSlowly(ctx, endpoints, options, c.slowRead) })
	c.halt = func() {
		cancel()
		reader.Wait()
		v.Stop()
	}
}

// readSlowly sends a request to one endpoint after the other, with pauses, until ctx is done.
func readSlowly(ctx context.Context, endpoints []string, options client.Options, request []string) {
	for turn := 0; ; turn++ {
		select {
		case <-ctx.Done():
			return
		case <-time.After(3 * time.Second):
		}
		if conn, err := client.Dial(ctx, endpoints[turn%len(endpoints)], options); err == nil {
			conn.Do(ctx, request...) // its purpose is to occupy a node
			conn.Close()
		}
	}
}

func (c *clients) stop() {
	if c.halt != nil {
		c.halt()
	}
	c.halt = nil
}

// write sets a new key through a machine's endpoint.
func (c *clients) write(m *machine, limit time.Duration) error {
	c.written++
	key := fmt.Sprint("receipt", c.written)
	_, err := m.do(proxyPort, limit, "SET", key, "1")
	if err == nil {
		c.receipts = append(c.receipts, key)
	}
	return err
}

// awaitService waits until the endpoint of one of these machines acknowledges a write.
func (c *clients) awaitService(why string, machines ...*machine) {
	c.day.Helper()
	turn := 0
	c.day.await("a write succeeds, since "+why, func() error {
		turn++
		return c.write(machines[turn%len(machines)], 3*time.Second)
	})
}

// allowAnnouncedLoss marks an event that destroys more copies than the group promises to survive.
func (c *clients) allowAnnouncedLoss() { c.mayLose, c.announced = true, c.announcements() }

func (c *clients) announcements() (n int) {
	for _, m := range c.day.machines {
		n += strings.Count(m.read(m.log), "+possible-loss")
	}
	return n
}

// verify ends the load, and checks that every endpoint serves and has all acknowledged writes.
func (c *clients) verify() {
	d := c.day
	c.stop()
	lossAnnounced := c.mayLose && c.announcements() > c.announced
	for _, m := range d.members {
		c.awaitService("the group is whole", m)
		if other := pick(d, d.members); d.settings["consistency"] == "" {
			c.checkVisible(other, c.receipts[len(c.receipts)-1])
		}
	}
	for _, v := range c.loads {
		ctx, cancel := context.WithTimeout(d.Context(), time.Minute)
		audit, err := v.AuditAt(ctx, d.members[0].ip+proxyPort)
		cancel()
		d.must(audit, err)
		d.tally["~ acknowledged writes that were read back"] += int(audit.Acknowledged)
		if lossAnnounced {
			audit.Lost, audit.Doubled, audit.Stale = 0, 0, 0 // after a loss, INCR repeats earlier values
		}
		if !audit.Clean() {
			d.Fatalf("a promise was broken: %v", audit)
		}
	}
	if lossAnnounced {
		d.count("~ a possible loss was announced")
		c.receipts = slices.DeleteFunc(c.receipts, func(key string) bool { return c.missing(d.master(), key) != nil })
	}
	for _, m := range d.members {
		d.await("the endpoint has every acknowledged write", func() error { return c.missing(m, c.receipts...) })
	}
	c.loads, c.mayLose = nil, false
}

// checkVisible fails if the first read that an endpoint answers misses an acknowledged write.
func (c *clients) checkVisible(m *machine, key string) {
	c.day.await("the endpoint answers", func() error {
		v, err := m.do(proxyPort, 20*time.Second, "EXISTS", key)
		if err == nil && v.Int == 0 {
			c.day.Fatalf("a read at %s misses %s, which another machine has acknowledged", m, key)
		}
		return err
	})
}

func (c *clients) missing(m *machine, keys ...string) error {
	v, err := m.do(proxyPort, 20*time.Second, append([]string{"EXISTS"}, keys...)...)
	if err == nil && int(v.Int) != len(keys) {
		err = fmt.Errorf("%s has %d of %d", m, v.Int, len(keys))
	}
	return err
}
