package up

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// probeKey is the key that is written, read and deleted to check that a proxy serves requests.
const probeKey = "holdfast:up:probe"

// awaitReady waits until every proxy serves a write and a read. It fails if a component exits first,
// for example because of an invalid setting.
func (s *Supervisor) awaitReady(ctx context.Context) error {
	nodes, err := (&State{GroupCA: s.opts.groupCA()}).Access(s.opts.Dir)
	if err != nil {
		return err
	}
	nodes.Nodes.Password = s.opts.clientPassword()
	ctx, cancel := context.WithCancel(view.WithPassword(ctx, nodes.Nodes.Password))
	var watch sync.WaitGroup
	defer watch.Wait()
	defer cancel()
	watch.Go(func() {
		s.awaitIdle(view.WithAccess(ctx, nodes), readyWait)
		cancel()
	})
	for _, r := range s.parts {
		if r.Kind != conf.Proxy {
			continue
		}
		for {
			err := serves(ctx, r.Addr)
			if problem := s.checkEnded(ctx); problem != nil {
				return problem
			}
			if err == nil {
				break
			}
			if !poll.Sleep(ctx, 50*time.Millisecond) {
				return fmt.Errorf("%s did not serve within %v: %w; see the logs below %s", r.Addr, readyWait, err, s.opts.Dir)
			}
		}
	}
	return nil
}

// awaitIdle returns when no node has been loading data for the duration limit, or when ctx is done. It
// serves as the startup timeout. Loading restarts the timeout, because gigabytes of data take longer
// than any reasonable fixed limit.
func (s *Supervisor) awaitIdle(ctx context.Context, limit time.Duration) {
	notify := sync.OnceFunc(func() { fmt.Fprintln(s.out, "waiting for the nodes to load their data") })
	for active := time.Now(); time.Since(active) < limit && poll.Sleep(ctx, limit/20); {
		if slices.ContainsFunc(s.parts, func(r *running) bool { return r.Kind == conf.Node && isLoading(ctx, r.Addr) }) {
			notify()
			active = time.Now()
		}
	}
}

// isLoading reports whether a node is loading its files or its master's snapshot.
func isLoading(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, view.Patience)
	defer cancel()
	c, err := view.Dial(ctx, addr)
	if err != nil {
		return false
	}
	defer c.Close()
	info, err := view.InfoOf(ctx, c, "INFO")
	return err == nil && (info["loading"] == "1" || info["master_sync_in_progress"] == "1")
}

// checkEnded returns an error if a component's process has exited. As an exception, it restarts a
// component that failed because its port was in use, if that port is free again.
func (s *Supervisor) checkEnded(ctx context.Context) error {
	for _, r := range s.parts {
		p := r.Current()
		if p == nil || p.Running() {
			continue
		}
		problem := fmt.Errorf("%s ended before the group was ready (%s); the last lines of %s:\n%s",
			r.Name, supervise.HowEnded(p), r.logFile(), r.logTail())
		if !r.lostPort() || listeners([]Part{r.Part}, false).AwaitFree(ctx, 0, s.out) != nil {
			return problem
		}
		if err := r.start(); err != nil {
			return err
		}
	}
	return nil
}

// serves checks that the proxy at addr works by writing, reading and deleting a key. The proxy may
// delay the write until there is a master, so one call may take as long as hold-timeout.
func serves(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, readyWait)
	defer cancel()
	c, err := view.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, command := range [][]string{{"SET", probeKey, addr, "PX", "60000"}, {"GET", probeKey}, {"DEL", probeKey}} {
		v, err := c.Do(ctx, command...)
		if strings.HasPrefix(v.Text, "READONLY ") { // from a standby's master: a proxy passes on no replica's refusal
			return nil
		}
		if err != nil {
			return err
		}
		if command[0] == "GET" && v.Text != addr {
			return fmt.Errorf("the proxy at %s did not read back what was written to a test key", addr)
		}
	}
	return nil
}
