package failover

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
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sessions"
)

// The full run: go test ./cmd/internal/e2e/failover -v -run TestSessionsAcrossEvents -sessions.events 500
var (
	sessionEvents   = flag.Int("sessions.events", 0, "number of random events; 0: a short fixed plan")
	sessionsAtEvent = flag.Int("sessions.per-event", 40, "sessions for each event")
	sessionKinds    = flag.String("sessions.kinds", "", "draw only these kinds of events, separated by commas")
	sessionSeed     = flag.Uint64("sessions.seed", 1, "seed of the events and the sessions")
	sessionPatience = flag.Duration("sessions.patience", time.Minute, "how long a session waits for a reply")
	sessionFailures = flag.Int("sessions.failures", 5, "number of failed sessions after which a group stops")
)

// sessionSetup is the configuration of one group and its share of the events.
type sessionSetup struct {
	name   string
	tls    bool           // between the components
	shared bool           // subscribers share connections to the master
	share  int            // percentage of the random events
	short  []sessionRound // its rounds in the short plan
}

type sessionRound struct {
	events []sessions.Event
	idle   bool // with an idle timeout
}

func roundOf(events ...sessions.Event) sessionRound { return sessionRound{events: events} }

// sessionSetups run side by side, since a group mostly waits during an event.
var sessionSetups = []sessionSetup{
	{name: "plain", share: 15, short: []sessionRound{roundOf(sessions.KillReplica), roundOf(sessions.Outage)}},
	{name: "plain", share: 15, short: []sessionRound{{events: []sessions.Event{sessions.Reload}, idle: true}}},
	{name: "plain", share: 16},
	{name: "plain", share: 16},
	{name: "TLS", tls: true, share: 14, short: []sessionRound{roundOf(sessions.Reload, sessions.Switchover), roundOf(sessions.NoMaster)}},
	{name: "TLS", tls: true, share: 14},
	{name: "shared", shared: true, share: 8, short: []sessionRound{roundOf(sessions.Switchover, sessions.ReloadAlone), roundOf(sessions.KillMaster)}},
	{name: "shared+TLS", tls: true, shared: true, share: 2},
}

// Random sessions receive the same from the endpoint, while events disturb its group, as from an undisturbed
// redis-server, except for the differences that docs/guarantees.md lists.
func TestSessionsAcrossEvents(t *testing.T) {
	t.Parallel()
	redistest.Path(t)
	report := sessions.NewReport()
	var groups sync.WaitGroup
	for i, setup := range sessionSetups {
		random := rand.New(rand.NewPCG(*sessionSeed, uint64(i)))
		rounds := setup.short
		if *sessionEvents > 0 {
			rounds = drawRounds(random, (*sessionEvents*setup.share+99)/100)
		}
		if len(rounds) > 0 {
			groups.Go(func() {
				t.Run(fmt.Sprint(i, "-", setup.name), func(t *testing.T) { playRounds(t, setup, rounds, random, report) })
			})
		}
	}
	groups.Wait()
	t.Logf("-sessions.seed %d -sessions.events %d:\n%v", *sessionSeed, *sessionEvents, report)
}

// drawRounds distributes n events over rounds. The events that take seconds are rarer.
func drawRounds(random *rand.Rand, n int) (rounds []sessionRound) {
	kinds := append(slices.Repeat([]sessions.Event{sessions.Switchover, sessions.Reload, sessions.KillMaster}, 4),
		sessions.Switchover, sessions.KillReplica, sessions.ReloadAlone, sessions.ReloadKill, sessions.NoMaster)
	draw := func() sessions.Event { return kinds[random.IntN(len(kinds))] }
	for n > 0 {
		round := roundOf(draw())
		switch p := random.IntN(100); {
		case p < 6:
			round = roundOf(sessions.Outage)
		case p < 10:
			round.idle = true
		case p < 60 && n > 1:
			round.events = append(round.events, draw())
		}
		if *sessionKinds != "" {
			only := strings.Split(*sessionKinds, ",")
			for i := range round.events {
				round.events[i] = sessions.Event(only[random.IntN(len(only))])
			}
		}
		rounds, n = append(rounds, round), n-len(round.events)
	}
	return rounds
}

func playRounds(t *testing.T, setup sessionSetup, rounds []sessionRound, random *rand.Rand, report *sessions.Report) {
	reference := undisturbedRedis{t, redistest.Start(t, "--hz", "50", "--logfile", "log").Addr}
	group := startDisturbedGroup(t, setup)
	failures := 0
	for _, plan := range rounds {
		generate, timeout := sessions.Generate, time.Duration(0)
		if plan.idle {
			generate, timeout = sessions.GenerateIdle, sessions.IdleTimeout
		}
		round := sessions.Round{Events: plan.events, Shared: setup.shared, Patience: *sessionPatience}
		for range *sessionsAtEvent * len(plan.events) {
			round.Scripts = append(round.Scripts, generate(random.Uint64N(1e12), plan.events))
		}
		group.prepareFor(plan.events)
		for _, addr := range []string{reference.Addr(), group.Addr()} {
			harness.MustDo(t, addr, "CONFIG", "SET", "timeout", fmt.Sprint(timeout.Seconds()))
			for _, command := range sessions.Setup {
				harness.MustDo(t, addr, command...)
			}
		}
		results := round.Play(t.Context(), reference, group)
		report.Add(setup.name, plan.events, results)
		for _, r := range results {
			if !r.Failed() {
				continue
			}
			t.Errorf("%s: %s\n%s", setup.name, r.Summary(), r.Transcript())
			if failures++; failures == *sessionFailures {
				return
			}
		}
	}
}
