package backup

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	restoreCount = flag.Int("backup.restores", 10, "random times that the generator restores; every 125 get a group of their own")
	eventCount   = flag.Int("backup.events", 0, "events in each group; 0: one for every four of its restores, and at least each of -backup.only")
	only         = flag.String("backup.only", "", "names of the events to play, separated by commas; default: all, or a few for up to 10 restores")
	seed         = flag.Uint64("backup.seed", 286, "seed of the first group, which is encrypted if that is odd; 0: a random one")
)

// restoresPerGroup keeps a long run short. A group has only one time to restore for each second that it runs.
const restoresPerGroup = 125

// A run with few restores, as in CI, plays only a few events.
const (
	fewRestores = 10
	fewEvents   = "outage-failover,overflow,clock,isolate,locked,stale"
)

// Every second that `list` names restores exactly what the group had at that time, whatever has happened to the
// group, its clocks and its store. A restore is refused only for a cause that an event has given, and names it.
func TestGenerator(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for i := 0; i*restoresPerGroup < *restoreCount; i++ {
		t.Run(fmt.Sprint("group_", i+1), func(t *testing.T) {
			harness.Parallel(t)
			harness.Sandboxed(t, func(t *testing.T) {
				testkit.RequireProgram(t, "nft")
				g := newGenerator(t, cmp.Or(*seed, rand.Uint64N(1<<32))+uint64(i))
				g.generate(min(restoresPerGroup, *restoreCount-i*restoresPerGroup))
			})
		})
	}
}

func (g *generator) generate(restores int) {
	defer func() { g.note("%v", g.tally) }()
	chosen := g.chosenEvents()
	for i, e := range g.draw(chosen, cmp.Or(*eventCount, max(len(chosen), restores/4))) {
		if g.play(e); i%2 == 1 {
			g.checkNodeDirectory()
		}
	}
	g.shutDown(g.proxy, g.sentinel)
	g.shutDown(g.nodes...)
	current := slices.DeleteFunc(g.store.objects(), g.isDismissed)
	for _, dir := range g.unpruned { // so that the whole run can be checked
		g.store.putBack(dir)
	}

	g.list()
	g.checkGaps()
	g.checkRandomTimes(restores)
	g.checkEnds()
	g.store.mustVerify()
	for range max(2, restores/10) {
		g.checkDamage(current)
	}
}

// period is a span of time, including both ends.
type period struct{ from, to time.Time }

func (p period) contains(t time.Time) bool { return !t.Before(p.from) && !t.After(p.to) }

// widened returns the whole seconds that touch p.
func (p period) widened() period {
	return period{p.from.Truncate(time.Second), p.to.Truncate(time.Second).Add(time.Second)}
}

func (p period) seconds() (all []time.Time) {
	for t := p.from.Truncate(time.Second); !t.After(p.to); t = t.Add(time.Second) {
		all = append(all, t)
	}
	return all
}

type periods []period

func (all periods) contain(t time.Time) bool {
	return slices.ContainsFunc(all, func(p period) bool { return p.contains(t) })
}

// generator plays events, and notes what they mean for the backup.
type generator struct {
	*group
	random  *rand.Rand
	history *history

	run         period      // from the first stored state to the last write
	excused     periods     // around the events that may leave a gap
	jumps       periods     // around the events that set a clock
	wrongTimes  periods     // when a clock was wrong, and what it showed then
	lostSeconds []time.Time // seconds that the backlog has dropped
	unpruned    []string    // copies of the store from before each pruning
	dismissed   []*clone
	ranges      ranges
	reign       reign
}

func newGenerator(t *testing.T, seed uint64) *generator {
	t.Logf("seed %d", seed)
	g := &generator{random: rand.New(rand.NewPCG(seed, 0))}
	g.group = startGroup(t, groupOptions{seed: seed, downAfter: "1000", encrypted: seed%2 == 1,
		backup: []string{"aof-timestamp-enabled yes", "backup-snapshot-interval 9s", fmt.Sprint("repl-backlog-max-size ", maxBacklog)}})
	g.history = g.clients.history
	g.run = period{time.Now().Add(time.Second), time.Now()}
	return g
}

func (g *generator) note(format string, args ...any) {
	g.t.Helper()
	g.t.Logf(clock(time.Now())+" "+format, args...)
}

// pause sleeps for at least half of the longest time.
func (g *generator) pause(longest time.Duration) {
	time.Sleep(longest - time.Duration(g.random.Int64N(int64(longest/2))))
}

// chosenEvents returns the events that the flags select.
func (g *generator) chosenEvents() (chosen []event) {
	if *only == "" && (*restoreCount > fewRestores || *eventCount > 0) {
		return events
	}
	for name := range strings.SplitSeq(cmp.Or(*only, fewEvents), ",") {
		i := slices.IndexFunc(events, func(e event) bool { return e.name == name })
		if i < 0 {
			g.t.Fatalf("-backup.only: there is no event %q; events_test.go has the names", name)
		}
		chosen = append(chosen, events[i])
	}
	return chosen
}

// draw returns n events in a random order. None repeats before all have happened.
func (g *generator) draw(from []event, n int) (drawn []event) {
	for len(drawn) < n {
		for _, i := range g.random.Perm(len(from)) {
			drawn = append(drawn, from[i])
		}
	}
	return drawn[:n]
}

// play plays an event under load, and waits until the backup has every write. Sometimes a flush follows.
func (g *generator) play(e event) {
	previous := g.run.to
	g.noteReign()
	g.clients.start()
	g.pause(800 * time.Millisecond)
	g.note("%s: %s", e.name, e.story)
	e.play(g)
	g.awaitWhole()
	g.settle()
	switch around := (period{previous, time.Now()}).widened(); {
	case e.gap:
		g.excused = append(g.excused, around)
	case e.jump:
		g.jumps = append(g.jumps, around)
	}
	if g.random.IntN(4) == 0 || g.history.beforeLastFlush() < 0 {
		g.flush()
	}
	g.checkOneWriter()
}

// settle stops the clients, and waits until the backup has their writes.
func (g *generator) settle() {
	g.clients.awaitWrites()
	g.clients.stop()
	g.run.to = g.history.writes[len(g.history.writes)-1].sent
	g.awaitStored()
}

func (g *generator) flush() {
	g.note("a flush")
	g.clients.start()
	g.clients.flush()
	g.settle()
	g.checkRestore(g.store.source, g.lastFlush(), noRefusal)
}
