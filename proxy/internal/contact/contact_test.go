package contact

import (
	"testing"
	"time"
	"unsafe"

	"holdfast/election/topology"
)

var start = time.Unix(1000, 0)

func at(ms int) time.Time { return start.Add(time.Duration(ms) * time.Millisecond) }

func groupOf(sentinels, replicas int) *topology.Topology {
	return &topology.Topology{Epoch: 1, Version: 1, Phase: topology.Stable, Master: topology.Node{Addr: "a"},
		Sentinels: make([]string, sentinels), Replicas: make([]topology.Node, replicas)}
}

func tracking(t *topology.Topology, configured int) (*Tracker, *topology.Watch) {
	w := new(topology.Watch)
	w.Offer(t)
	return New(w, configured, start), w
}

// All sentinels report at the start. Those in "heard" still do ten seconds later.
func TestProofs(t *testing.T) {
	for _, x := range []struct {
		name       string
		group      *topology.Topology
		configured int
		heard      string // a letter for each report, which is the sentinel's id
		hasLeader  bool
		confirmed  bool
		holds, cut bool
	}{
		{name: "two of three during an election", group: groupOf(3, 2), configured: 3, heard: "ab"},
		{name: "three of five", group: groupOf(5, 4), configured: 3, heard: "abc"},
		{name: "no sentinel, but the master confirms", group: groupOf(3, 2), configured: 3, confirmed: true},
		{name: "a single machine", group: groupOf(1, 0), configured: 1},
		{name: "a back end without epochs", group: &topology.Topology{Replicas: make([]topology.Node, 2)}, configured: 3},
		{name: "one with a leader", group: groupOf(3, 2), configured: 1, heard: "a", hasLeader: true, holds: true},
		{name: "nobody", group: groupOf(3, 2), configured: 3, holds: true, cut: true},
		{name: "the only sentinel is gone", group: groupOf(1, 2), configured: 1, holds: true, cut: true},
		{name: "one of three", group: groupOf(3, 2), configured: 3, heard: "a", holds: true, cut: true},
		{name: "one at two addresses", group: groupOf(3, 2), configured: 3, heard: "aa", holds: true, cut: true},
		{name: "two of four", group: groupOf(4, 3), configured: 4, heard: "ab", holds: true, cut: true},
		{name: "two of five, three configured", group: groupOf(5, 4), configured: 3, heard: "ab", holds: true, cut: true},
		{name: "two of five, three listed", group: groupOf(3, 4), configured: 5, heard: "ab", holds: true, cut: true},
	} {
		k, _ := tracking(x.group, x.configured)
		for _, id := range "abcde" {
			k.NoteReport(string(id), x.group, start)
		}
		told := *x.group
		if !x.hasLeader {
			told.Leaderless = "no leader"
		}
		for _, id := range x.heard {
			k.NoteReport(string(id), &told, at(10_000))
		}
		if x.confirmed {
			k.NoteConfirmation(at(10_000))
		}
		if holds, cut := k.Age(x.group, at(11_000)) >= Limit, k.IsCutOff(at(11_000)); holds != x.holds || cut != x.cut {
			t.Errorf("%s: holds requests: %v, is cut off: %v", x.name, holds, cut)
		}
	}
}

func TestProofIsAsOldAsTheLastSentinelOfTheMajority(t *testing.T) {
	g := groupOf(3, 2)
	k, _ := tracking(g, 3)
	if k.Age(g, start) < Limit || k.IsCutOff(start) {
		t.Error("a proxy that starts must hold its requests, and stay in its balancer")
	}
	k.NoteReport("a", g, at(100))
	k.NoteReport("b", g, at(200))
	k.NoteReport("a", g, at(2000))
	k.NoteConfirmation(at(50))
	if age := k.Age(g, at(2200)); age != 2*time.Second {
		t.Errorf("the proof is %v old", age)
	}
}

// When a partition heals, the proof must not release the held reads to the old master.
func TestProofDoesNotCoverAReplacedMaster(t *testing.T) {
	for _, x := range []struct {
		epoch  uint64
		phase  topology.Phase
		covers bool
	}{{2, topology.Stable, false}, {1, topology.Failover, false}, {1, topology.Stable, true}} {
		old, next := groupOf(1, 2), groupOf(1, 2)
		next.Epoch, next.Version, next.Phase = x.epoch, 2, x.phase
		k, w := tracking(old, 1)
		w.Offer(next)
		k.NoteReport("a", next, start)
		if covers := k.Age(old, start) < Limit; covers != x.covers || k.Age(next, start) != 0 {
			t.Errorf("epoch %d, %s: the proof covers the old topology: %v", x.epoch, x.phase, covers)
		}
	}
}

// advance moves the two clock readings of t separately, which package time cannot do.
func advance(t time.Time, wall, monotonic time.Duration) time.Time {
	t = t.Add(wall)
	(*[2]time.Duration)(unsafe.Pointer(&t))[1] += monotonic - wall
	return t
}

func TestTimePassesOnEitherClock(t *testing.T) {
	from := time.Now()
	for name, x := range map[string]struct{ wall, monotonic time.Duration }{
		"suspended": {time.Hour, time.Second},
		"set back":  {-time.Minute, time.Hour},
	} {
		to := advance(from, x.wall, x.monotonic)
		if to.Sub(from) != x.monotonic {
			t.Fatal("the layout of time.Time has changed")
		}
		if got := Elapsed(from, to); got != time.Hour {
			t.Errorf("%s: %v have elapsed, want an hour", name, got)
		}
	}
}
