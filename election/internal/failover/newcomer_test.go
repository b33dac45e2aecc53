package failover

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// scene is a stable group of three whose leader reaches all: n1 at h:1, the master, n2
// at h:2 and n3 at h:3.
type scene struct {
	t   *testing.T
	g   *group.Group
	a   *Answers
	now time.Time
}

func newScene(t *testing.T) *scene {
	s := &scene{t: t, now: time.Unix(1_000_000, 0)}
	s.g = &group.Group{
		Name: "m", ID: "group", Phase: group.Stable, Epoch: 1, Settings: group.Settings{Quorum: 2, DownAfter: time.Second, WriteAcks: 1},
		Master: group.Master{Addr: "h:1", RunID: "r1", Epoch: 1}, Opened: group.Master{Addr: "h:1", RunID: "r1", Epoch: 1},
		Holders: group.Holders{Version: 1, N: 1, Members: []string{"i2", "i3"}}, LastVersion: 1, Nodes: map[string]group.Node{},
	}
	s.a = NewAnswers(1, s.now)
	s.a.Level = group.LevelFounding
	for _, n := range []string{"1", "2", "3"} {
		s.g.Nodes["h:"+n] = group.Node{Addr: "h:" + n, ID: "n" + n, RunID: "r" + n, Incarnation: "i" + n, Priority: 100, Native: true, Control: "c:" + n, Up: true}
		s.is("h:"+n, n)
	}
	return s
}

// is has the node of that number answer at addr.
func (s *scene) is(addr, number string) {
	s.a.Connected(addr, "c:"+number, &protocol.HelloReply{NodeID: "n" + number, RunID: "r" + number, Group: "group"})
	link, role := protocol.LinkUp, protocol.RoleReplica
	if addr == s.g.Master.Addr {
		link, role = protocol.LinkNone, protocol.RoleMaster
	}
	s.a.Probed(addr, &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: "r" + number, Incarnation: "i" + number, Promised: 1, DataEpoch: 1},
		NodeID: "n" + number, Role: role, Link: link, MasterAddr: "h:1", Priority: 100, HoldersVersion: 1}, nil, s.now)
}

// gone has nobody answer at addr, for long enough to be sure.
func (s *scene) gone(addr string) {
	for range 3 {
		s.now = s.now.Add(100 * time.Millisecond)
		s.a.Lost(addr, true, s.now)
	}
}

func (s *scene) comer(addr, number, runID string) Newcomer {
	return Newcomer{Addr: addr, At: s.now, Hello: protocol.HelloReply{NodeID: "n" + number, RunID: runID, Group: "group"}}
}

// admitted is what becomes of a newcomer, and the group after that.
func (s *scene) admitted(n Newcomer) group.Command {
	s.t.Helper()
	c, err := Admit(s.g, s.a, n, s.now)
	if err != nil {
		s.t.Fatalf("not admitted: %v", err)
	}
	return c
}

func (s *scene) refused(n Newcomer, why error) {
	s.t.Helper()
	if c, err := Admit(s.g, s.a, n, s.now); !errors.Is(err, why) {
		s.t.Errorf("got %v, %v, want %v", c, err, why)
	}
}

func TestUnknownNodeIsAdded(t *testing.T) {
	s := newScene(t)
	c := s.admitted(s.comer("h:4", "4", "r4"))
	if want := (&group.See{Nodes: []group.Node{{Addr: "h:4", RunID: "r4", Priority: 100}}}); !reflect.DeepEqual(c, want) {
		t.Errorf("%+v", c)
	}
	stranger := s.comer("h:4", "4", "r4")
	stranger.Hello.Group = "another"
	if c, err := Admit(s.g, s.a, stranger, s.now); c != nil || protocol.RefusalOf(err) != "" || err == nil {
		t.Errorf("a node of another group: %v, %v", c, err)
	}
}

// A long down-after delays a listed replica only while it could be a known node that has restarted.
func TestListedReplicaIsAddedSoon(t *testing.T) {
	s := newScene(t)
	s.g.Settings.DownAfter = 30 * time.Second
	addedAfter := func(answering ...string) bool {
		s.now = s.now.Add(2 * time.Second)
		for _, n := range answering {
			s.is("h:"+n, n)
		}
		s.a.Probe("h:1").Replicas = []protocol.Replica{{Addr: "h:4", RunID: "r4"}}
		return len((&step{g: s.g, a: s.a, now: s.now}).discovered()) > 0
	}
	if addedAfter("1", "2", "3") || addedAfter("1", "2") {
		t.Error("it is added before every known node has answered again")
	}
	if !addedAfter("1", "2", "3") {
		t.Error("it is not added")
	}
}

// A process has one entry, whatever it calls itself.
func TestKnownNodeStays(t *testing.T) {
	s := newScene(t)
	for _, n := range []Newcomer{s.comer("h:2", "2", "r2"), s.comer("10.0.0.2:6379", "2", "r2"), s.comer("h:2", "9", "r9")} {
		if c := s.admitted(n); c != nil {
			t.Errorf("%+v leads to %+v", n, c)
		}
	}
}

func TestMovedNodeKeepsItsEntry(t *testing.T) {
	s := newScene(t)
	s.a.Lost("h:2", true, s.now)
	n := s.comer("h:9", "2", "r2b")
	s.refused(n, ErrNotYet) // that was before it said so
	s.gone("h:2")
	if c, want := s.admitted(n), (&group.Move{From: "h:2", To: "h:9", RunID: "r2"}); !reflect.DeepEqual(c, want) {
		t.Errorf("%+v", c)
	}
	s.a.Level = 0 // a sentinel does not know moves yet: it is a new node, as ever
	if c, isSee := s.admitted(n).(*group.See); !isSee {
		t.Errorf("%+v", c)
	}
}

// A node that still lives at its address has not moved, whoever says so.
func TestLivingNodeIsNotMoved(t *testing.T) {
	s := newScene(t)
	n := s.comer("h:9", "2", "r2b")
	s.refused(n, ErrCopy)
	s.gone("h:2")
	s.a.Reached("h:2", s.now)
	s.refused(n, ErrNotYet)
	s.now = s.now.Add(freshFor)
	s.a.node("h:1").probe.Replicas = []protocol.Replica{{Addr: "h:2", RunID: "r2", State: protocol.StateOnline}}
	s.refused(n, ErrNotYet)
	s.a.node("h:1").probe.Replicas = nil
	s.admitted(n)
}

// apply commits a command.
func (s *scene) apply(c group.Command) {
	s.t.Helper()
	state := &group.State{Sentinels: map[string]group.Sentinel{}, Groups: map[string]*group.Group{"m": s.g}}
	next, _, err := state.Apply(group.Encode("m", s.now, c))
	if err != nil {
		s.t.Fatal(err)
	}
	s.g = next.Groups["m"]
}

// settle applies what Step commits of nodes until it commits no more of that.
func (s *scene) settle() {
	s.t.Helper()
	for range 10 {
		s.now = s.now.Add(10 * time.Millisecond)
		st := &step{g: s.g, a: s.a, now: s.now}
		st.forgetMoved()
		st.see()
		s.a.Committing = false
		if len(st.plan.Actions) == 0 {
			return
		}
		s.apply(st.plan.Actions[0].(Commit).Command)
	}
	s.t.Fatal("it does not settle")
}

// Containers that are made again exchange their addresses. Each entry follows its node,
// also that of a node which has none of the known addresses now.
func TestExchangedAddresses(t *testing.T) {
	s := newScene(t)
	s.gone("h:1")
	s.is("h:2", "1")
	s.is("h:3", "2")
	s.settle()
	s.gone("h:1")
	s.settle()
	n := s.comer("h:9", "3", "r3")
	s.gone("h:1")
	if want := (&group.Move{From: "h:1", To: "h:9", RunID: "r3"}); !reflect.DeepEqual(s.admitted(n), want) {
		t.Errorf("%+v among %+v", s.admitted(n), s.g.Nodes)
	}
	if s.g.Master.Addr != "h:2" || s.g.Nodes["h:2"].ID != "n1" || s.g.Nodes["h:3"].ID != "n2" || len(s.g.Nodes) != 3 {
		t.Errorf("master at %s, nodes %+v", s.g.Master.Addr, s.g.Nodes)
	}
}

// Another node at a known address takes the entry over, as a machine does that
// replaces a broken one.
func TestReplacedNode(t *testing.T) {
	s := newScene(t)
	s.is("h:2", "7")
	s.settle()
	if n := s.g.Nodes["h:2"]; n.ID != "n7" || n.RunID != "r7" || len(s.g.Nodes) != 3 {
		t.Errorf("%+v", s.g.Nodes)
	}
}

// Sentinels whose log was restored from a backup do not know the newest nodes. The one
// that serves gets the time to introduce itself before another is chosen.
func TestOldLogWaitsForUnknownNodes(t *testing.T) {
	s := newScene(t)
	s.g.Phase, s.g.Epoch, s.g.Attempt = group.Sealing, 6, group.Attempt{Cause: group.ForPromise}
	sealed := func(addr, number string, epoch uint64) {
		s.is(addr, number)
		n := s.a.node(addr)
		n.sealed, n.sealedEpoch = protocol.SealReply{RunID: "r" + number, Incarnation: "i" + number, Promised: 6, DataEpoch: epoch, Offset: 10}, 6
		n.probe.Promised = 6
	}
	chosen := func() string {
		for _, action := range Step(s.g, s.a, s.now).Actions {
			if c, ok := action.(Commit); ok {
				if choice, ok := c.Command.(*group.Choose); ok {
					return choice.Addr
				}
			}
		}
		s.a.Committing = false
		return ""
	}
	for _, n := range []string{"1", "2", "3"} {
		sealed("h:"+n, n, 4)
	}
	for range 3 {
		if addr := chosen(); addr != "" {
			t.Fatalf("%s is chosen at once", addr)
		}
		s.now = s.now.Add(time.Second)
	}
	s.apply(s.admitted(s.comer("h:4", "4", "r4")))
	sealed("h:4", "4", 5)
	s.now = s.now.Add(unknownFor)
	if addr := chosen(); addr != "h:4" {
		t.Errorf("%q is chosen, not the one that has the newest epoch", addr)
	}
}

// A node that moved while a sentinel could not read moves got a second entry. Once all
// can, it has one again.
func TestSecondEntryGoes(t *testing.T) {
	s := newScene(t)
	s.a.Level = 0
	s.gone("h:2")
	s.apply(s.admitted(s.comer("h:9", "2", "r2")))
	s.is("h:9", "2")
	s.settle()
	if len(s.g.Nodes) != 4 {
		t.Fatalf("the nodes are %+v", s.g.Nodes)
	}
	s.a.Level = group.LevelFounding
	s.settle()
	s.gone("h:2")
	s.settle()
	if n := s.g.Nodes["h:9"]; n.ID != "n2" || len(s.g.Nodes) != 3 {
		t.Errorf("the nodes are %+v", s.g.Nodes)
	}
}
