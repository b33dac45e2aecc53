package backends

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
)

// lateProxy is the index of the proxy that reaches a spread group through relays.
const lateProxy = sessions.Proxies - 1

// The ways in which one proxy can lag behind the others across an event. A plan writes them after the event's name
// and a slash.
const (
	lateLag   = "late"   // its connections to the nodes and the sentinel are slow
	frozenLag = "frozen" // it stops before or just after the event begins, and continues when the others have recovered
)

// replicaDelay keeps each replica of a spread group behind for half of the time. It is short enough for a replica to
// keep its share of the reads.
var replicaDelay = harness.Delay{Replies: 8 * time.Millisecond, Uneven: true}

// prepareSpread adds the proxies that are missing, and makes the replicas lag.
func (g *group) prepareSpread() {
	e := g.e
	for len(e.proxies) < sessions.Proxies {
		e.addProxy(false)
	}
	e.await("the new group has raised its feature level", func() error {
		_, err := harness.Do(e.t, *patience, e.proxies[0].addr, "HEXPIRE", "none", "1", "FIELDS", "1", "f")
		if err != nil && strings.HasPrefix(err.Error(), "TRYAGAIN") {
			return err
		}
		return nil // a release may not know the command
	})
	g.routes.Announced.SetDelay(replicaDelay)
}

// drawLag returns the name of an event, often with a lag.
func drawLag(random *rand.Rand, ev event) string {
	switch n := random.IntN(3); {
	case n == 0 || ev.kind == sessions.Outage: // its short hold-timeout must expire for all proxies alike
		return ev.name
	case n == 1 || ev.kind == sessions.Reload || ev.kind == sessions.ReloadAlone || ev.kind == sessions.ReloadKill:
		return ev.name + "/" + lateLag // a frozen proxy cannot reload
	}
	return ev.name + "/" + frozenLag
}

// readyLine matches the line with which a proxy's process announces itself, and captures the process ID.
var readyLine = regexp.MustCompile(`(?m)^(\d+):P .* proxy ready `)

// freezeServing stops the process that serves the clients, which after a reload is not the one that was started. On
// a slow machine it continues before thaw is called, because its clients would give up.
func (p *proxy) freezeServing(e *endpoint) (thaw func()) {
	log, err := os.ReadFile(p.Log)
	e.must(err)
	lines := readyLine.FindAllSubmatch(log, -1)
	pid, err := strconv.Atoi(string(lines[len(lines)-1][1]))
	e.must(err)
	e.must(harness.Signal(pid, syscall.SIGSTOP))
	p.frozen = true
	resume := sync.OnceFunc(func() { _ = harness.Signal(pid, syscall.SIGCONT) })
	limit := time.AfterFunc(*patience/3, resume)
	thaw = func() {
		limit.Stop()
		resume()
		p.frozen = false
	}
	e.t.Cleanup(thaw)
	return thaw
}

// withLag returns ev, during which one proxy lags.
func (g *group) withLag(ev event, lag string, random *rand.Rand) event {
	milliseconds := func(n int) time.Duration { return time.Duration(random.IntN(n)) * time.Millisecond }
	var begin, end func()
	switch lag {
	case lateLag:
		delay := harness.Delay{Replies: 5*time.Millisecond + milliseconds(40)}
		delay.Requests = delay.Replies * time.Duration(random.IntN(2))
		begin, end = func() { g.routes.Late.SetDelay(delay) }, func() { g.routes.Late.SetDelay(harness.Delay{}) }
	case frozenLag:
		p := g.e.proxies[random.IntN(len(g.e.proxies))]
		begin = func() { end = p.freezeServing(g.e) }
	default:
		g.e.t.Fatalf("%s/%s: the lag must be %s or %s", ev.name, lag, lateLag, frozenLag)
	}
	early, lead, tail, run := lag == lateLag || random.IntN(2) == 0, milliseconds(30), milliseconds(100), ev.run
	ev.name += "/" + lag
	ev.run = func(start, wait func()) {
		if early {
			begin()
		}
		run(func() {
			start()
			time.Sleep(lead) // the sessions get requests and messages under way
			if !early {
				begin()
			}
		}, wait)
		if lag == frozenLag {
			g.e.awaitRecovery()
		}
		time.Sleep(tail) // the other proxies serve while this one is still behind
		end()
	}
	return ev
}
