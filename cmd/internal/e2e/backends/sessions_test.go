package backends

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
)

// The full run: go test ./cmd/internal/e2e/backends -v -timeout 1h -run TestSessions -sessions.events 100
//
// With -run TestSessions/group -sessions.events 125, the four variants of a group play 20,000 sessions and 500 events.
var (
	sessionEvents   = flag.Int("sessions.events", 0, "number of random events for each variant of each back end; 0: a short fixed plan")
	sessionsAtEvent = flag.Int("sessions.per-event", 40, "sessions for each event")
	sessionKinds    = flag.String("sessions.kinds", "", "draw only the events with these names, separated by commas")
	sessionSeed     = flag.Uint64("sessions.seed", 1, "seed of the events and the sessions")
	sessionFailures = flag.Int("sessions.failures", 0, "number of failed sessions after which a variant stops; 0: it continues")
	sessionShards   = flag.Int("sessions.shards", 1, "copies of each variant that run side by side, with consecutive seeds")
	sessionRounds   = flag.String("sessions.rounds", "", `play these rounds, separated by commas, such as "reload switchover/frozen,kill"`)
	sessionFirst    = flag.Uint64("sessions.first", 0, "seed of the first session of each round; with -sessions.rounds it repeats a failed session")
)

// variant is a configuration in which the sessions meet a back end.
type variant struct {
	name   string
	tls    bool // between the components; only for a group
	shared bool // subscribers share connections to the master
	// short has the rounds of the short plan, by column. A round lists events, each with an optional lag, and
	// "idle" for an idle timeout.
	short map[string][]string
}

// variants run side by side, since a back end mostly waits during an event.
var variants = []variant{
	{name: "default", short: map[string][]string{
		groupColumn:    {"kill-replica", "outage", "reload idle"},
		fixedColumn:    {"reload", "kill", "freeze", "outage"},
		sentinelColumn: {"reload switchover", "kill", "failover"},
		clusterColumn:  {"reload", "reshard", "switchover", "kill-replica", "kill"},
	}},
	{name: "TLS", tls: true, short: map[string][]string{groupColumn: {"reload switchover/frozen", "no-master"}}},
	{name: "shared", shared: true, short: map[string][]string{groupColumn: {"switchover reload-alone", "kill-in-flight/late"}}},
	{name: "shared+TLS", tls: true, shared: true},
}

// Random sessions receive the same from the endpoint, while events disturb its back end, as from an undisturbed
// redis-server, except for the differences that docs/guarantees.md lists. A group has three proxies, over which each
// session spreads its connections.
func TestSessions(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	report := sessions.NewReport()
	var running sync.WaitGroup
	for i, s := range setups(t) {
		for j, v := range variants {
			if v.tls && s.kind != sessions.Group || *sessionEvents == 0 && v.short[s.column] == nil {
				continue
			}
			for shard := range uint64(*sessionShards) {
				running.Go(func() {
					t.Run(s.name+"/"+v.name, func(t *testing.T) {
						playSessions(t, s, v, rand.New(rand.NewPCG(*sessionSeed+shard, uint64(i*len(variants)+j))), report)
					})
				})
			}
		}
	}
	running.Wait()
	t.Logf("-sessions.seed %d -sessions.events %d:\n%v", *sessionSeed, *sessionEvents, report)
}

func playSessions(t *testing.T, s setup, v variant, random *rand.Rand, report *sessions.Report) {
	s.tls, s.spread = v.tls, s.kind == sessions.Group
	reference := undisturbed{t, redistest.Start(t, "--hz", "50", "--logfile", "log").Addr}
	e := startEndpoint(t, s)
	e.addProxy(v.shared, e.keepSubscribers()...)
	if s.spread {
		e.backEnd.(*group).prepareSpread()
	}
	events, rounds := e.events(), v.short[s.column]
	if *sessionRounds != "" {
		rounds = strings.Split(*sessionRounds, ",")
	} else if *sessionEvents > 0 {
		rounds = drawRounds(t, random, s.kind, events)
	}
	failures := 0
	for _, plan := range rounds {
		target := &disturbed{endpoint: e}
		round := sessions.Round{Shared: v.shared, Patience: *patience}
		names, idle := strings.CutSuffix(plan, " idle")
		for name := range strings.FieldsSeq(names) {
			ev := e.planned(name, random)
			target.coming, round.Events = append(target.coming, ev), append(round.Events, ev.kind)
		}
		generate, timeout := sessions.Generate, time.Duration(0)
		if idle {
			generate, timeout = sessions.GenerateIdle, sessions.IdleTimeout
		}
		e.tags = nil
		for i := range *sessionsAtEvent * len(round.Events) {
			seed := random.Uint64N(1e12)
			if i == 0 && *sessionFirst != 0 {
				seed = *sessionFirst
			}
			round.Scripts, e.tags = append(round.Scripts, generate(s.kind, seed, round.Events)), append(e.tags, fmt.Sprint(seed))
		}
		prepareServer(t, reference.addr, timeout)
		target.prepare(timeout)
		results := round.Play(t.Context(), reference, target)
		report.Add(s.name+"/"+v.name, round.Events, results)
		for _, r := range results {
			if !r.Failed() {
				continue
			}
			t.Errorf("round %q: %s\n%s", plan, r.Summary(), r.Transcript())
			if failures++; failures == *sessionFailures {
				return
			}
		}
	}
}

// planned returns the event that a word of a plan stands for.
func (e *endpoint) planned(word string, random *rand.Rand) event {
	name, lag, lags := strings.Cut(word, "/")
	events := e.events()
	at := slices.IndexFunc(events, func(ev event) bool { return ev.name == name && ev.kind != "" })
	switch {
	case at < 0 || lags && !e.spread:
		e.t.Fatalf("the sessions of this back end have no event %q", word)
	case lags:
		return e.backEnd.(*group).withLag(events[at], lag, random)
	}
	return events[at]
}

// drawRounds distributes random events over rounds. The events that take seconds are rarer.
func drawRounds(t *testing.T, random *rand.Rand, kind sessions.Kind, events []event) (rounds []string) {
	var pool []event
	for _, ev := range events {
		switch {
		case ev.kind == "" || *sessionKinds != "" && !slices.Contains(strings.Split(*sessionKinds, ","), ev.name):
		case ev.is(planned|moved) || ev.name == "reload" || ev.name == "kill-in-flight":
			pool = append(pool, ev, ev, ev)
		default:
			pool = append(pool, ev)
		}
	}
	if len(pool) == 0 {
		t.Skip("the back end has none of the events in -sessions.kinds")
	}
	draw := func() event { return pool[random.IntN(len(pool))] }
	word := func(ev event) string {
		if kind != sessions.Group {
			return ev.name
		}
		return drawLag(random, ev)
	}
	for n := 0; n < *sessionEvents; n++ {
		first, next := draw(), draw()
		round := word(first)
		switch p := random.IntN(100); {
		case first.kind == sessions.Outage || next.kind == sessions.Outage: // its short hold-timeout would expire in another event
		case p < 4:
			round = first.name + " idle"
		case kind != sessions.Group && first.is(crashed): // after -UNKNOWN, a session is not in the state that its script assumes
		case p < 55 && n+1 < *sessionEvents:
			round += " " + word(next)
			n++
		}
		rounds = append(rounds, round)
	}
	return rounds
}

func prepareServer(t *testing.T, addr string, idleTimeout time.Duration) {
	harness.MustDo(t, addr, "CONFIG", "SET", "timeout", fmt.Sprint(idleTimeout.Seconds()))
	for _, command := range sessions.Setup {
		harness.MustDo(t, addr, command...)
	}
}

// undisturbed is the sessions.Target to which no event happens.
type undisturbed struct {
	t    *testing.T
	addr string
}

func (r undisturbed) Addrs() []string                           { return []string{r.addr} }
func (r undisturbed) AwaitBlocked(n int)                        { awaitBlocked(r.t.Context(), r.t, n, r.addr) }
func (r undisturbed) Disturb(_ sessions.Event, start, _ func()) { start() }

// disturbed is the sessions.Target under test.
type disturbed struct {
	*endpoint
	coming []event // the events of the round that have not happened yet
}

func (d *disturbed) Addrs() (addrs []string) {
	for _, p := range d.proxies {
		addrs = append(addrs, p.addr)
	}
	return addrs
}

func (d *disturbed) AwaitBlocked(n int) { awaitBlocked(d.ctx, d.t, n, d.masters()...) }

func (d *disturbed) Disturb(_ sessions.Event, start, wait func()) {
	d.cause(d.coming[0], start, wait)
	d.coming = d.coming[1:]
	if d.spread { // a proxy holds PUBLISH back until its subscribers have moved
		for _, p := range d.proxies {
			harness.MustDo(d.t, p.addr, "PUBLISH", "recovery", "")
		}
	}
}

// prepare configures the endpoint for a round. Its hold-timeout expires in an outage, and in no other event.
func (d *disturbed) prepare(idleTimeout time.Duration) {
	hold := *patience
	if d.coming[0].kind == sessions.Outage {
		hold = 2 * time.Second
	}
	d.reconfigure(holdTimeout(hold))
	prepareServer(d.t, d.proxies[0].addr, idleTimeout)
	if d.kind != sessions.Group {
		for _, addr := range d.nodes() {
			d.do(addr, append([]string{"CONFIG", "SET"}, noOutputLimit...)...)
			d.do(addr, "CONFIG", "SET", "timeout", "0") // the test's own connections are idle too
		}
	}
	if c, ok := d.backEnd.(*cluster); ok {
		for _, n := range c.Running() {
			n.Try("PING") // discards a connection that the timeout has closed meanwhile
		}
	}
}
