package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

const full = "no space left on device"

func works() protocol.Disk {
	return protocol.Disk{Known: true, Proved: 100 * time.Millisecond, Failed: -time.Millisecond}
}

func fails() protocol.Disk {
	return protocol.Disk{Known: true, Fault: full, Stops: true, Proved: 5 * time.Second}
}

// diskStory is a story about disks.
type diskStory struct {
	disk   func(addr string, at time.Duration) protocol.Disk
	change func(g *group.Group)
}

// play returns to whom the master handed over, and when, or "" and what the group said at
// the end.
func (s diskStory) play(t *testing.T, long time.Duration) (to string, at time.Duration, says string) {
	t.Helper()
	plot := story{change: s.change, holdersChange: true, say: func(addr string, at time.Duration, p *protocol.ProbeReply) { p.Disk = s.disk(addr, at) }}
	end, at, says := plot.play(t, long, func(a Action) bool {
		c, _ := a.(Commit)
		_, switches := c.Command.(*group.Switch)
		return switches
	})
	if end == nil {
		return "", at, says
	}
	if !strings.Contains(says, full) {
		t.Errorf("the master hands over, and the group says %q", says)
	}
	return end.(Commit).Command.(*group.Switch).Candidate.Addr, at, says
}

// of gives each node a disk that stays as it is.
func of(disks map[string]protocol.Disk) func(string, time.Duration) protocol.Disk {
	return func(addr string, _ time.Duration) protocol.Disk {
		if d, ok := disks[addr]; ok {
			return d
		}
		return works()
	}
}

// A master whose disk fails hands over only to a node whose disk works, and only when
// the others can do without the master's promise.
func TestMasterWithAFullDisk(t *testing.T) {
	mild := fails()
	mild.Stops = false
	old := protocol.Disk{}
	healed := works()
	healed.Failed = restFor - time.Second
	rested := works()
	rested.Failed = restFor
	stale := works()
	stale.Proved = time.Hour
	for name, c := range map[string]struct {
		disks  map[string]protocol.Disk
		change func(g *group.Group)
		to     string // to whom it hands over; "": to nobody
		says   string // a part of what the group says then; "": nothing
	}{
		"all disks work":                       {},
		"the master's fails, the others' work": {disks: map[string]protocol.Disk{"a": fails()}, to: "b"},
		"all are full":                         {disks: map[string]protocol.Disk{"a": fails(), "b": fails(), "c": fails()}, says: "no replica is eligible for promotion: b (" + full + "), c (" + full + ")"},
		"the master keeps nothing on disk, and takes writes":   {disks: map[string]protocol.Disk{"a": mild}},
		"a node of an older version is no candidate":           {disks: map[string]protocol.Disk{"a": fails(), "b": old, "c": old}, says: "b (its version does not report the state of its disk)"},
		"nor has it a fault":                                   {disks: map[string]protocol.Disk{"a": old}},
		"one that has just been full is not trusted yet":       {disks: map[string]protocol.Disk{"a": fails(), "b": healed, "c": healed}, says: "b (its disk recovered less than a minute ago)"},
		"after a minute it is":                                 {disks: map[string]protocol.Disk{"a": fails(), "b": rested}, to: "b"},
		"a write of an hour ago proves nothing":                {disks: map[string]protocol.Disk{"a": fails(), "b": stale, "c": stale}, says: "b (its disk has not passed a write test yet)"},
		"one of two holders may be unable to seal":             {disks: map[string]protocol.Disk{"a": fails(), "c": old}, says: "the disks of 2 replicas with all acknowledged writes must work: c (its version"},
		"a holder that could not seal leaves first":            {disks: map[string]protocol.Disk{"a": fails(), "c": fails()}, to: "b"},
		"with write-acks 0 nobody's promise but its is needed": {disks: map[string]protocol.Disk{"a": fails(), "c": fails()}, to: "b", change: acks(0, false)},
		"with write-acks 2 either holds every write":           {disks: map[string]protocol.Disk{"a": fails(), "c": fails()}, to: "b", change: acks(2, false)},
		"unless two have to confirm":                           {disks: map[string]protocol.Disk{"a": fails()}, says: "write-acks 2 needs 2 replicas with working disks besides the new master, and there would be 1", change: acks(2, true)},
		"one confirms with write-acks 1":                       {disks: map[string]protocol.Disk{"a": fails()}, to: "b", change: acks(1, true)},
		"the master has the only copy that may be promoted":    {disks: map[string]protocol.Disk{"a": fails()}, says: "no replica is eligible for promotion", change: alone},
		"a replica's fails":                                    {disks: map[string]protocol.Disk{"c": fails()}, says: "replica disks are failing: c (" + full},
	} {
		t.Run(name, func(t *testing.T) {
			to, at, says := diskStory{disk: of(c.disks), change: c.change}.play(t, 10*time.Second)
			switch {
			case to != c.to:
				t.Errorf("the master hands over to %q after %v, not to %q; %s", to, at, c.to, says)
			case to != "" && (at < faultFor || at > 2*faultFor):
				t.Errorf("it hands over after %v", at)
			case to == "" && (!strings.Contains(says, c.says) || (c.says == "") != (says == "")):
				t.Errorf("the group says %q", says)
			}
		})
	}
}

func acks(n int, strict bool) func(*group.Group) {
	return func(g *group.Group) { g.Settings.WriteAcks, g.Holders.N, g.Settings.Strict = n, n, strict }
}

// alone leaves the master a group of its own.
func alone(g *group.Group) {
	delete(g.Nodes, "b")
	delete(g.Nodes, "c")
	g.Holders.N, g.Holders.Members, g.Settings.WriteAcks = 0, []string{}, 0
}

// Nodes that share a disk are full at once: what they wrote before the master had its
// fault proves nothing.
func TestDisksThatFillOneAfterTheOther(t *testing.T) {
	to, at, says := diskStory{disk: func(addr string, at time.Duration) protocol.Disk {
		switch {
		case addr == "a" && at >= time.Second, at >= 3*time.Second:
			return fails()
		case at < time.Second:
			return works()
		}
		d := works()
		d.Proved = at - 900*time.Millisecond
		return d
	}}.play(t, 10*time.Second)
	if to != "" {
		t.Errorf("the master hands over to %s after %v; %s", to, at, says)
	}
}

// A disk that is full for a moment changes nothing.
func TestDiskThatIsFullForAMoment(t *testing.T) {
	to, _, says := diskStory{disk: func(addr string, at time.Duration) protocol.Disk {
		if addr == "a" && at%time.Second < 500*time.Millisecond {
			return fails()
		}
		return works()
	}}.play(t, 10*time.Second)
	if to != "" || says != "" {
		t.Errorf("the master hands over to %q; %s", to, says)
	}
}

// The mastership moves once a minute for such a reason: the new master's disk is no
// better, and the next one's may not be.
func TestMasterHandsOverOnceAMinute(t *testing.T) {
	before := func(g *group.Group) { g.Starts = []group.Start{{Epoch: 3, RunID: "c"}, {Epoch: 4, RunID: "a"}} }
	for name, c := range map[string]struct {
		change func(g *group.Group)
		least  time.Duration
	}{
		"it took over from a node with a full disk": {before, restFor},
		"that node was no master before":            {func(g *group.Group) { before(g); acks(2, false)(g); g.Starts = g.Starts[1:] }, faultFor},
	} {
		t.Run(name, func(t *testing.T) {
			story := diskStory{disk: of(map[string]protocol.Disk{"a": fails(), "c": fails()}), change: func(g *group.Group) { acks(2, false)(g); c.change(g) }}
			if to, at, says := story.play(t, 2*restFor); to != "b" || at < c.least || at > c.least+2*faultFor {
				t.Errorf("the master hands over to %q after %v; %s", to, at, says)
			}
		})
	}
}

// After a failure of the master a node whose disk has failed comes last, but only among
// those with the same data.
func TestChoiceAmongNodesWithFaultyDisks(t *testing.T) {
	for offset, want := range map[int64]string{10: "c", 11: "b"} {
		g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, []string{"a"},
			sealedAs{addr: "b", epoch: 4, offset: offset}, sealedAs{addr: "c", epoch: 4, offset: 10})
		a.node("b").probe = &protocol.ProbeReply{Priority: 1, Disk: fails()}
		if c, reason := choose(g, a, 0); c == nil || c.Addr != want {
			t.Errorf("with offset %d the choice is %+v, not %s; %s", offset, c, want, reason)
		}
	}
}

// A node that has answered that it cannot store the promise is not waited for.
func TestChoiceWithoutANodeThatCannotPromise(t *testing.T) {
	for answer, want := range map[resp.Error]bool{"ERR cannot store the promised epoch": true, "LOADING": false} {
		g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b"}}, []string{"a"}, sealedAs{addr: "b", epoch: 4, offset: 10})
		g.Settings.Strict = false
		for _, addr := range []string{"a", "c"} {
			a.node(addr).calls[protocol.Seal] = &call{epoch: g.Epoch, err: answer}
		}
		if c, reason := choose(g, a, 0); (c != nil) != want {
			t.Errorf("after %q the choice is %+v; %s", answer, c, reason)
		}
	}
}

// With write-acks 0 nothing is lost to a node that has all of a master which has drained,
// though that cannot seal.
func TestNothingIsLostToWhomTheMasterDrained(t *testing.T) {
	for offset, lossless := range map[int64]bool{10: true, 11: false} {
		g, a := sealedGroup(group.Holders{Version: 3}, []string{"a"}, sealedAs{addr: "b", epoch: 4, offset: 10}, sealedAs{addr: "c", epoch: 4, offset: 9})
		g.Settings.WriteAcks, g.Attempt.Prefer = 0, "b"
		a.drained = drained{epoch: 4, offset: offset}
		if c, reason := choose(g, a, 0); c == nil || c.Addr != "b" || (c.Loss == "") != lossless {
			t.Errorf("after a drain to %d the choice is %+v; %s", offset, c, reason)
		}
	}
}

// SENTINEL FAILOVER promotes no node whose disk has just failed, and says so.
func TestNoSwitchoverToAFaultyDisk(t *testing.T) {
	plot := story{change: acks(1, false), say: func(addr string, _ time.Duration, p *protocol.ProbeReply) {
		p.Disk = works()
		if addr != "a" {
			p.Disk.Failed = restFor - time.Second
		}
	}}
	plot.watch = func(g *group.Group, a *Answers, now time.Time) {
		c, err := Planned(g, a, false, now)
		if want := "NOGOODSLAVE No suitable replica to promote: a disk failed within the last minute on b, c"; err == nil || err.Error() != want {
			t.Errorf("it answers %+v, %v", c, err)
		}
	}
	plot.play(t, time.Second, func(Action) bool { return false })
}

// The address of a node with a failing disk may next lead to another group, which leaves no reply to read.
func TestFaultyNodeIsReplacedByAStranger(t *testing.T) {
	for _, faulty := range []string{"a", "b"} {
		disk := of(map[string]protocol.Disk{faulty: fails()})
		plot := story{
			replicasLeave: true, holdersChange: true,
			say: func(addr string, at time.Duration, p *protocol.ProbeReply) { p.Disk = disk(addr, at) },
			watch: func(_ *group.Group, a *Answers, now time.Time) {
				a.Probed(faulty, nil, resp.Error("WRONGGROUP this node belongs to another group: g"), now)
			},
		}
		if _, _, says := plot.play(t, 20*time.Second, func(Action) bool { return false }); strings.Contains(says, full) {
			t.Errorf("%s: the group still says %q", faulty, says)
		}
	}
}
