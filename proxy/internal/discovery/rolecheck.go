package discovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/tasks"
)

// RoleCheck proves that a plain Redis master still has its role. Most masters need no proof, because they
// refuse writes once they are demoted. With replica-read-only no, a demoted master keeps acknowledging
// writes, which reach no other node. Only its role, read after it has replied, tells those replies apart.
//
// The methods are safe for concurrent use.
type RoleCheck struct {
	source *Source
	addr   string
	needed atomic.Bool
	asked  chan struct{}

	mu      sync.Mutex
	waiting []func(error)

	// The remaining fields belong to the goroutine of run.
	conn      *dial.Conn // nil while disconnected
	refusedAt time.Time  // when the server last refused CONFIG GET
}

// Intervals between reads of replica-read-only.
const (
	settingPoll        = time.Second
	refusedSettingPoll = 10 * time.Minute // each refusal is an entry in ACL LOG
)

// roleTimeout is above the default busy-reply-threshold, until which a script keeps the server from answering.
const roleTimeout = 10 * time.Second

// roleChecks holds the RoleCheck of each plain Redis that has been the master.
type roleChecks struct {
	life            context.Context
	cancel          context.CancelFunc
	running         sync.WaitGroup
	writableReplica atomic.Bool // a replica has reported that it accepts writes

	mu     sync.Mutex
	byAddr map[string]*RoleCheck
}

func newRoleChecks() *roleChecks {
	life, cancel := context.WithCancel(context.Background())
	return &roleChecks{life: life, cancel: cancel, byAddr: map[string]*RoleCheck{}}
}

func (all *roleChecks) stop() {
	all.mu.Lock()
	all.cancel()
	all.mu.Unlock()
	all.running.Wait()
}

// RoleCheck returns the check for the plain Redis master at addr.
func (s *Source) RoleCheck(addr string) *RoleCheck {
	all := s.roles
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byAddr[addr] == nil && all.life.Err() == nil {
		c := &RoleCheck{source: s, addr: addr, asked: make(chan struct{}, 1)}
		all.byAddr[addr] = c
		all.running.Go(func() { c.run(all.life) })
	}
	return all.byAddr[addr]
}

// NotePoll examines a node's INFO replication, which was requested at the given time.
func (s *Source) NotePoll(addr, info string, asked time.Time) {
	if strings.Contains(info, "\nslave_read_only:0") {
		s.roles.writableReplica.Store(true)
	}
	s.group.redis.NotePoll(addr, info, asked)
}

// Needed reports whether the server would accept writes as a replica. c may be nil.
func (c *RoleCheck) Needed() bool { return c != nil && c.needed.Load() }

// Confirm asks the server for its role, and calls done on another goroutine. If the error is nil, the server
// was a master at some time after the call of Confirm.
func (c *RoleCheck) Confirm(done func(error)) {
	c.mu.Lock()
	c.waiting = append(c.waiting, done)
	c.mu.Unlock()
	tasks.TrySend(c.asked, struct{}{})
}

// run answers the calls of Confirm, and reads the server's setting for as long as it is the master.
func (c *RoleCheck) run(ctx context.Context) {
	defer c.disconnect()
	for ctx.Err() == nil {
		var due <-chan time.Time
		t, changed := c.source.watch.Next()
		if t != nil && t.Master.Addr == c.addr {
			c.readSetting(ctx)
			due = time.After(pace.Until(settingPoll))
		} else {
			c.disconnect()
		}
		for waits := true; waits; {
			select {
			case <-c.asked:
				c.answer(ctx)
			case <-due:
				waits = false
			case <-changed:
				waits = false
			case <-ctx.Done():
				return
			}
		}
	}
}

// readSetting updates Needed. A server that refuses to tell is assumed to be configured like its replicas. One that
// is down, busy or at maxclients is asked again.
func (c *RoleCheck) readSetting(ctx context.Context) {
	needed := c.needed.Load()
	if time.Since(c.refusedAt) > refusedSettingPoll {
		switch v, err := c.do(ctx, "CONFIG", "GET", "replica-read-only"); {
		case len(v.Elems) == 2:
			needed = v.Elems[1].Text == "no"
		case err == nil, isRefusal(err):
			c.refusedAt = time.Now()
		}
	}
	if time.Since(c.refusedAt) <= refusedSettingPoll {
		needed = needed || c.source.roles.writableReplica.Load()
	}
	if !c.needed.Swap(needed) && needed {
		c.source.log.Warn("the master would accept writes as a replica, so each write waits for a check of its role: set replica-read-only yes on every server", "master", c.addr)
	}
}

// answer asks once for all who wait. It uses HELLO, which needs no permission and works during a script.
func (c *RoleCheck) answer(ctx context.Context) {
	c.mu.Lock()
	waiting := c.waiting
	c.waiting = nil
	c.mu.Unlock()
	if len(waiting) == 0 {
		return
	}
	v, err := c.do(ctx, "HELLO", "2")
	if err != nil { // the server may have closed an idle connection
		v, err = c.do(ctx, "HELLO", "2")
	}
	switch {
	case isRefusal(err): // no HELLO, or no login: nothing can be proved, and refusing every write would be worse
		err = nil
	case err != nil:
		err = fmt.Errorf("cannot check that %s is still a master: %w", c.addr, err)
	case v.Pairs()["role"].Text == "replica":
		err = fmt.Errorf("%s is now a replica", c.addr)
	}
	for _, done := range waiting {
		done(err)
	}
}

// isRefusal reports whether err is an error reply that the server would repeat until it is configured otherwise.
func isRefusal(err error) bool {
	reply, replied := errors.AsType[resp.Error](err)
	return replied && !slices.ContainsFunc([]string{"BUSY ", "LOADING ", "ERR max number of clients"}, func(passing string) bool {
		return strings.HasPrefix(string(reply), passing)
	})
}

func (c *RoleCheck) do(ctx context.Context, args ...string) (v resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, roleTimeout)
	defer cancel()
	if c.conn == nil || c.conn.Broken() != nil {
		if c.conn, err = c.source.dialNode(ctx, c.addr); err != nil {
			return v, err
		}
	}
	if v, err = c.conn.Do(ctx, args...); err != nil { // a full server closes the connection after its error reply
		c.disconnect()
	}
	return v, err
}

func (c *RoleCheck) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}
