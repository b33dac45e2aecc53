//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package api

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/health"
	"holdfast/election/internal/scriptqueue"
)

// timings holds the values of SENTINEL DEBUG.
type timings struct {
	mu      sync.Mutex
	changed *health.Timings // nil while the defaults apply
}

var defaultTimings = sync.OnceValue(func() health.Timings {
	m := conf.NewMonitor("", "")
	return health.Timings{
		InfoPeriod: health.InfoPeriod, PingPeriod: health.MaxPingPeriod, TiltTrigger: health.TiltTrigger, TiltPeriod: health.TiltPeriod,
		DownAfter: m.DownAfter, FailoverTimeout: m.FailoverTimeout,
	}
})

// ignoredTimings lists the parameters of Redis's SENTINEL DEBUG that Holdfast accepts without effect.
var ignoredTimings = []string{"ask-period", "publish-period", "slave-reconf-timeout", "min-link-reconnect-period",
	"election-timeout", "script-max-runtime", "script-retry-delay"}

// Timings returns the current values of SENTINEL DEBUG.
func (s *Server) Timings() health.Timings {
	s.timings.mu.Lock()
	defer s.timings.mu.Unlock()
	return s.timings.current()
}

func (t *timings) current() health.Timings {
	if t.changed == nil {
		return defaultTimings()
	}
	return *t.changed
}

// set applies all pairs of names and milliseconds, or none. It returns the names that have no effect.
func (t *timings) set(args []string) (ignored []string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := t.current()
	fields := map[string]*time.Duration{
		"info-period": &next.InfoPeriod, "ping-period": &next.PingPeriod, "tilt-trigger": &next.TiltTrigger, "tilt-period": &next.TiltPeriod,
		"default-down-after": &next.DownAfter, "default-failover-timeout": &next.FailoverTimeout,
	}
	for pair := range slices.Chunk(args, 2) {
		name := strings.ToLower(pair[0])
		if len(pair) < 2 || fields[name] == nil && !slices.Contains(ignoredTimings, name) {
			return nil, fmt.Errorf("Unknown option or number of arguments for SENTINEL DEBUG '%s'", pair[0])
		}
		switch ms, err := strconv.ParseInt(pair[1], 10, 32); {
		case err != nil || ms <= 0:
			return nil, fmt.Errorf("Invalid argument '%s' for SENTINEL DEBUG '%s'", pair[1], pair[0])
		case fields[name] == nil:
			ignored = append(ignored, name)
		default:
			*fields[name] = time.Duration(ms) * time.Millisecond
		}
	}
	next.PingPeriod = min(next.PingPeriod, health.MaxPingPeriod) // probes also renew the master's lease
	t.changed = &next
	return ignored, nil
}

// debug handles SENTINEL DEBUG [name milliseconds …].
func debug(c *conn, args [][]byte) {
	if len(args) == 0 {
		c.listTimings()
		return
	}
	ignored, err := c.server.timings.set(stringsOf(args))
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	for _, name := range ignored {
		c.server.Log.Warn("SENTINEL DEBUG " + name + " has no effect in Holdfast")
	}
	c.ok()
}

// listTimings replies with the timings that apply to Holdfast, in Redis's order.
func (c *conn) listTimings() {
	now := c.server.Timings()
	times := []struct {
		name string
		is   time.Duration
	}{
		{"INFO-PERIOD", now.InfoPeriod},
		{"PING-PERIOD", now.PingPeriod},
		{"ASK-PERIOD", health.Tick},
		{"DEFAULT-DOWN-AFTER", now.DownAfter},
		{"DEFAULT-FAILOVER-TIMEOUT", now.FailoverTimeout},
		{"TILT-TRIGGER", now.TiltTrigger},
		{"TILT-PERIOD", now.TiltPeriod},
		{"ELECTION-TIMEOUT", c.server.cfg.Raft.Timeout},
		{"SCRIPT-MAX-RUNTIME", scriptqueue.MaxRuntime},
		{"SCRIPT-RETRY-DELAY", scriptqueue.RetryDelay},
	}
	c.out = resp.AppendMap(c.out, c.proto, len(times))
	for _, t := range times {
		c.out = resp.AppendBulkString(c.out, t.name)
		c.out = resp.AppendBulkInt(c.out, t.is.Milliseconds())
	}
}
