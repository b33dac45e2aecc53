package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// sealedAs is a node's SEAL reply in the tables below.
type sealedAs struct {
	addr     string
	inc      string // "": its address
	run      string // "": its address
	epoch    uint64
	offset   int64
	priority int // 0: 100; -1: 0
}

func sealedGroup(h group.Holders, old []string, answers ...sealedAs) (*group.Group, *Answers) {
	g := &group.Group{
		Name: "m", Phase: group.Sealing, Epoch: 5, Opened: group.Master{Addr: "a", RunID: "a", Epoch: 4}, Master: group.Master{Addr: "a", RunID: "a"},
		Holders: h, Old: old, Settings: group.Settings{WriteAcks: 1, Strict: true, DownAfter: time.Second, FailoverTimeout: time.Second},
		Nodes: map[string]group.Node{"a": {Addr: "a", Priority: 100}, "b": {Addr: "b", Priority: 100}, "c": {Addr: "c", Priority: 100}},
	}
	a := NewAnswers(1, time.Time{})
	for _, s := range answers {
		n := a.node(s.addr)
		or := func(v string) string {
			if v == "" {
				return s.addr
			}
			return v
		}
		n.sealedEpoch, n.sealed = 5, protocol.SealReply{RunID: or(s.run), Incarnation: or(s.inc), Promised: 5, DataEpoch: s.epoch, Offset: s.offset}
		switch node := g.Nodes[s.addr]; {
		case s.priority > 0:
			node.Priority = s.priority
			g.Nodes[s.addr] = node
		case s.priority < 0:
			node.Priority = 0
			g.Nodes[s.addr] = node
		}
	}
	return g, a
}

func TestFirstHoldersWithoutWriteAcksWereCurrent(t *testing.T) {
	g, a := sealedGroup(group.Holders{Version: 3, Members: []string{"b"}}, []string{"a"},
		sealedAs{addr: "a", epoch: 4, offset: 10}, sealedAs{addr: "b", epoch: 4, offset: 10}, sealedAs{addr: "c", epoch: 4, offset: 1})
	g.Settings.WriteAcks, g.Attempt.Prefer = 0, "b"
	if c, reason := choose(g, a, 0); c == nil || c.Addr != "b" || strings.Join(c.Members, ",") != "a" {
		t.Errorf("got %+v %s", c, reason)
	}
}

func TestEarlierDataReplacesAStalledMasterOnlyOnThePreferredHolder(t *testing.T) {
	for prefer, want := range map[string]string{"c": "c", "b": "a", "": "a"} {
		g, a := sealedGroup(group.Holders{Version: 3, Members: []string{"c"}}, []string{"a"},
			sealedAs{addr: "a", epoch: 4, offset: 20}, sealedAs{addr: "b", epoch: 3, offset: 11}, sealedAs{addr: "c", epoch: 3, offset: 10})
		g.Settings.WriteAcks, g.Attempt.Prefer, g.Stall = 0, prefer, &group.Stall{Kind: group.Unreachable}
		if c, reason := choose(g, a, 0); c == nil || c.Addr != want || (c.Loss == "") != (want == "a") {
			t.Errorf("preferring %q: got %+v %s", prefer, c, reason)
		}
	}
}

func TestChoose(t *testing.T) {
	both := group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}
	alone := group.Holders{Version: 3}
	old := []string{"a"}
	degrade := func(g *group.Group) { g.Settings.Strict = false }
	known := func(addr, incarnation string) func(g *group.Group) {
		return func(g *group.Group) { g.Nodes[addr] = group.Node{Addr: addr, Incarnation: incarnation, Priority: 100} }
	}
	for name, c := range map[string]struct {
		h       group.Holders
		answers []sealedAs
		change  func(g *group.Group)
		down    string // letters of addresses
		waited  time.Duration
		want    string // the chosen address, or words of the reason
		loss    bool
	}{
		"both holders, the longer history":     {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", epoch: 4, offset: 11}}, want: "c"},
		"among equals, one that is not down":   {h: both, down: "b", answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", epoch: 4, offset: 10}}, want: "c"},
		"but the longer history even if down":  {h: both, down: "b", answers: []sealedAs{{addr: "b", epoch: 4, offset: 11}, {addr: "c", epoch: 4, offset: 10}}, want: "b"},
		"a higher data epoch beats any offset": {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 1}, {addr: "c", epoch: 3, offset: 99}}, want: "b"},
		"but not one that the group never had": {h: both, answers: []sealedAs{{addr: "a", epoch: 4, offset: 12}, {addr: "b", inc: "restored", epoch: 5, offset: 99}}, want: "a"},
		"one of two holders is not enough":     {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "1 of 2 have answered; missing a, c"},
		"with N = 2 one of them holds everything, but needs two to confirm its barrier": {h: group.Holders{Version: 3, N: 2, Members: []string{"b", "c"}},
			change: func(g *group.Group) { g.Settings.WriteAcks = 2 }, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "write-acks 2 needs 2 replicas, and only 0 have answered; missing a, c"},
		"a holder that lost its memory does not count":          {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", inc: "new"}}, want: "1 of 2 have answered"},
		"the old master itself is enough":                       {h: both, answers: []sealedAs{{addr: "a", epoch: 4, offset: 12}, {addr: "b", epoch: 4, offset: 10}}, want: "a"},
		"a restarted old master is not":                         {h: both, answers: []sealedAs{{addr: "a", run: "a2", inc: "a2"}, {addr: "b", epoch: 4, offset: 10}}, want: "1 of 2 have answered"},
		"everybody has answered: the best, with loss announced": {h: both, answers: []sealedAs{{addr: "a", run: "a2", inc: "a2"}, {addr: "b", epoch: 4, offset: 10}, {addr: "c", inc: "new"}}, want: "b", loss: true},
		"among equals the lower priority":                       {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10, priority: 50}, {addr: "c", epoch: 4, offset: 10}}, want: "b"},
		"then the smaller run id":                               {h: both, answers: []sealedAs{{addr: "b", run: "z", epoch: 4, offset: 10}, {addr: "c", run: "y", epoch: 4, offset: 10}}, want: "c"},
		"the preferred one among equals": {h: both, change: func(g *group.Group) { g.Attempt.Prefer = "c" },
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10, priority: 1}, {addr: "c", epoch: 4, offset: 10}}, want: "c"},
		"but not against a longer history": {h: both, change: func(g *group.Group) { g.Attempt.Prefer = "c" },
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 11}, {addr: "c", epoch: 4, offset: 10}}, want: "b"},
		"never one of priority 0":        {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10, priority: -1}, {addr: "c", epoch: 4, offset: 10}, {addr: "a", run: "a2"}}, want: "c"},
		"nobody may be promoted":         {h: both, answers: []sealedAs{{addr: "b", epoch: 4, priority: -1}, {addr: "c", epoch: 4, priority: -1}}, want: "priority 0"},
		"too few to confirm the barrier": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "write-acks 1 needs 1 replicas, and only 0 have answered"},
		"unless fewer will do, and nobody else may come": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, change: degrade, down: "ac",
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "b"},
		"fewer will not do while somebody may": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, change: degrade, down: "a",
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "write-acks 1 needs 1 replicas, and only 0 have answered"},
		"for longer than down-after": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, change: degrade, down: "a", waited: time.Second,
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "b"},
		"a lower N waits for the holders as a higher one does": {h: both, change: degrade, down: "ac",
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "1 of 2 have answered"},
		"an operator forces it": {h: both, change: func(g *group.Group) { g.Attempt.Cause = group.ForForce }, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "b", loss: true},
		"available does not go on at once": {h: both, change: func(g *group.Group) { g.Settings.Available = true },
			answers: []sealedAs{{addr: "b", epoch: 4}, {addr: "a", run: "a2"}}, waited: time.Second, want: "1 of 2"},
		"available goes on after failover-timeout": {h: both, change: func(g *group.Group) { g.Settings.Available = true },
			answers: []sealedAs{{addr: "b", epoch: 4}, {addr: "a", run: "a2"}}, waited: time.Second + 1, want: "b", loss: true},
		"write-acks 0: priority ahead of the offset": {h: group.Holders{Version: 3}, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10, priority: 1}, {addr: "c", epoch: 4, offset: 11}}, want: "b", loss: true},
		"write-acks 0: no loss when the old master stepped down": {h: group.Holders{Version: 3}, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 11, priority: 1}, {addr: "a", epoch: 4, offset: 11}}, want: "b"},
		"lowered: no replica is enough": {h: alone, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", epoch: 4, offset: 10}}, want: "waiting for the last master, a"},
		"lowered: nobody":               {h: alone, want: "waiting for the last master, a"},
		"lowered: the offset ahead of the priority": {h: alone, change: degrade, down: "c",
			answers: []sealedAs{{addr: "a", epoch: 4, offset: 11}, {addr: "b", epoch: 4, offset: 10, priority: 1}}, want: "a"},
		"lowered: a master of priority 0 is not passed over": {h: alone, change: degrade,
			answers: []sealedAs{{addr: "a", epoch: 4, offset: 11, priority: -1}, {addr: "b", epoch: 4, offset: 10}, {addr: "c"}}, want: "Give a a replica-priority"},
		"lowered: unless an operator forces it": {h: alone, change: func(g *group.Group) { g.Attempt.Cause = group.ForForce },
			answers: []sealedAs{{addr: "a", epoch: 4, offset: 11, priority: -1}, {addr: "b", epoch: 4, offset: 10}, {addr: "c"}}, want: "b", loss: true},
		"write-acks 0: not a node that never had the data": {h: alone, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "b"}, {addr: "c"}}, want: "waiting for a node with the data"},
		"write-acks 0: nor one with the data of another group": {h: alone, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "b", epoch: 9, offset: 99}, {addr: "c"}}, want: "waiting for a node with the data"},
		"write-acks 0: nor beside a node of priority 0 that has it": {h: alone, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "a", run: "a2"}, {addr: "b", epoch: 4, priority: -1}, {addr: "c"}}, want: "Give b a replica-priority"},
		"write-acks 0: unless nobody has it": {h: alone, change: func(g *group.Group) { g.Settings.WriteAcks = 0 },
			answers: []sealedAs{{addr: "a", run: "a2"}, {addr: "b"}, {addr: "c"}}, want: "a", loss: true},
		"a first master waits for all": {change: func(g *group.Group) { g.Opened, g.Old = group.Master{}, nil }, answers: []sealedAs{{addr: "a"}, {addr: "b"}}, want: "once every known node has answered; missing c"},
		"a first master is the configured one": {change: func(g *group.Group) { g.Opened, g.Attempt.Prefer = group.Master{}, "a" },
			answers: []sealedAs{{addr: "a"}, {addr: "b", offset: 100}, {addr: "c"}}, want: "a"},
		"unless a node has an epoch": {change: func(g *group.Group) { g.Opened, g.Attempt.Prefer = group.Master{}, "a" },
			answers: []sealedAs{{addr: "a", offset: 100}, {addr: "b", epoch: 2}, {addr: "c"}}, want: "b"},
		"two copies of one holder are one": {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", inc: "b", epoch: 4, offset: 9}}, want: "1 of 2 have answered"},
		"a holder whose copy is away is not there": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, change: known("c", "b"),
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "0 of 1 have answered"},
		"with its copy it is, and the better of them counts": {h: group.Holders{Version: 3, N: 1, Members: []string{"b"}}, change: degrade,
			answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", inc: "b", epoch: 4, offset: 11}}, waited: time.Second, want: "c"},
		"nobody": {h: both, want: "no node has answered"},
	} {
		t.Run(name, func(t *testing.T) {
			g, a := sealedGroup(c.h, old, c.answers...)
			if c.change != nil {
				c.change(g)
			}
			for _, addr := range c.down {
				a.Judged(string(addr), true)
			}
			got, reason := choose(g, a, c.waited)
			switch {
			case got == nil && !strings.Contains(reason, c.want):
				t.Errorf("waits: %s", reason)
			case got != nil && (got.Addr != c.want || (got.Loss != "") != c.loss):
				t.Errorf("chose %s, loss %q", got.Addr, got.Loss)
			}
		})
	}
}

// An answer of another epoch, or of a connection since lost, or of a process
// since replaced, takes no part.
func TestAnswersThatDoNotCount(t *testing.T) {
	fresh := func() *Answers {
		a := NewAnswers(1, time.Time{})
		a.Connected("b", "b", &protocol.HelloReply{RunID: "r1"})
		a.node("b").calls[protocol.Seal] = &call{epoch: 5, busy: true}
		return a
	}
	answer := protocol.SealReply{RunID: "r1", Incarnation: "i1", Promised: 5, Offset: 7}
	c := Call{Addr: "b", Request: protocol.Request{Command: protocol.Seal, Group: "g", Epoch: 5}}
	for name, s := range map[string]struct {
		do   func(a *Answers)
		want uint64
	}{
		"its own epoch":        {func(a *Answers) { a.Answered(c, answer, 0, nil, time.Now()) }, 5},
		"another epoch's call": {func(a *Answers) { c4 := c; c4.Epoch = 4; a.Answered(c4, answer, 0, nil, time.Now()) }, 0},
		"another promise":      {func(a *Answers) { other := answer; other.Promised = 6; a.Answered(c, other, 0, nil, time.Now()) }, 0},
		"lost afterwards":      {func(a *Answers) { a.Answered(c, answer, 0, nil, time.Now()); a.Lost("b", false, time.Now()) }, 0},
		"lost before":          {func(a *Answers) { a.Lost("b", false, time.Now()); a.Answered(c, answer, 0, nil, time.Now()) }, 0},
		"a new process": {func(a *Answers) {
			a.Answered(c, answer, 0, nil, time.Now())
			a.Connected("b", "b", &protocol.HelloReply{RunID: "r2"})
		}, 0},
		"the same process back": {func(a *Answers) {
			a.Answered(c, answer, 0, nil, time.Now())
			a.Connected("b", "b", &protocol.HelloReply{RunID: "r1"})
		}, 5},
	} {
		a := fresh()
		s.do(a)
		if got := a.node("b").sealedEpoch; got != s.want {
			t.Errorf("%s: counts for epoch %d, want %d", name, got, s.want)
		}
	}
}

// Who is waited for is told with what is known of the reason, which does not come
// and go with each attempt.
func TestWhyANodeIsMissing(t *testing.T) {
	now := time.Unix(1000, 0)
	g, a := sealedGroup(group.Holders{N: 1, Members: []string{"b", "c"}}, []string{"a"})
	a.Connected("b", "b", &protocol.HelloReply{RunID: "b"})
	a.Connected("c", "c", &protocol.HelloReply{RunID: "c"})
	a.Lost("a", true, now)
	seal := func() (calls []Call) {
		for _, action := range Step(g, a, now).Actions {
			if c, ok := action.(Call); ok {
				calls = append(calls, c)
			}
		}
		return calls
	}
	calls := seal()
	if len(calls) != 2 {
		t.Fatalf("%d calls: %+v", len(calls), calls)
	}
	a.Answered(calls[0], protocol.SealReply{}, 0, resp.Error("ERR the disk is full"), now)
	a.Judged("c", true)
	const want = "; missing a (nothing listens there), b (ERR the disk is full), c (connected, but does not answer)"
	if got := missing(g, a, nil); got != want {
		t.Errorf("%q, want %q", got, want)
	}
	now = now.Add(time.Second)
	if again := seal(); len(again) != 1 || again[0].Addr != "b" {
		t.Fatalf("asked again: %+v", again)
	}
	if got := missing(g, a, nil); got != want {
		t.Errorf("asked again: %q, want %q", got, want)
	}
	a.Lost("c", false, now)
	if got := missing(g, a, nil); !strings.Contains(got, "c (no connection)") {
		t.Errorf("the connection is gone: %q", got)
	}
	a.Connected("c", "c", nil)
	a.AuthRejected("c", "NOAUTH Authentication required.")
	if got := missing(g, a, nil); !strings.Contains(got, "c (NOAUTH Authentication required.)") {
		t.Errorf("it keeps us out: %q", got)
	}
}

// Of two nodes that have sealed under one incarnation the one with less takes another,
// before anybody is chosen.
func TestCopiesAreParted(t *testing.T) {
	now := time.Unix(1000, 0)
	g, a := sealedGroup(group.Holders{N: 1, Members: []string{"b"}}, []string{"a"})
	for addr, offset := range map[string]int64{"a": 12, "b": 10, "c": 11} {
		a.Connected(addr, addr, &protocol.HelloReply{RunID: addr, Capabilities: protocol.CapRename})
		incarnation := "b"
		if addr == "a" {
			incarnation = "a"
		}
		a.node(addr).sealedEpoch, a.node(addr).sealed = 5, protocol.SealReply{RunID: addr, Incarnation: incarnation, Promised: 5, DataEpoch: 4, Offset: offset}
	}
	plan := Step(g, a, now)
	if len(plan.Actions) != 1 {
		t.Fatalf("planned %+v", plan.Actions)
	}
	call, ok := plan.Actions[0].(Call)
	if !ok || call.Addr != "b" || strings.Join(call.Args(protocol.HelloReply{}), " ") != "HOLDFAST SEAL "+g.ID+" 5 RENAME" {
		t.Fatalf("planned %+v", plan.Actions[0])
	}
	a.Answered(call, protocol.SealReply{RunID: "b", Incarnation: "b2", Promised: 5, DataEpoch: 4, Offset: 10}, 0, nil, now)
	commit, ok := Step(g, a, now).Actions[0].(Commit)
	if c, chosen := commit.Command.(*group.Choose); !ok || !chosen || strings.Join(c.Members, " ") != "b b2" {
		t.Errorf("then planned %+v", commit.Command)
	}
}
