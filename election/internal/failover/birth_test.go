package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// newborn is a group without an epoch whose nodes a, b and c remember one: a was the
// master of epoch 4, and b and c had to acknowledge its writes.
func newborn(level int) (*group.Group, *Answers, time.Time) {
	g := &group.Group{Name: "m", ID: "id", Founding: "new", Phase: group.Born, Master: group.Master{Addr: "a"},
		Settings: group.Settings{WriteAcks: 1, DownAfter: time.Second},
		Nodes:    map[string]group.Node{"a": {Addr: "a", Priority: 100}, "b": {Addr: "b", Priority: 100}, "c": {Addr: "c", Priority: 100}}}
	now := time.Unix(1000, 0)
	a := NewAnswers(1, now)
	a.Level = level
	Step(g, a, now)
	a.Committing = false
	return g, a, now.Add(2 * time.Second)
}

// answer has a node answer HELLO and PROBE.
func (a *Answers) answer(addr, owner, holders string, err error, now time.Time) {
	a.Connected(addr, addr, &protocol.HelloReply{RunID: addr, Group: owner})
	p := &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: addr, Incarnation: "i" + addr, Promised: 4, DataEpoch: 4, Offset: 10}, Holders: holders}
	if err != nil {
		p = nil
	}
	a.Probed(addr, p, err, now)
}

// decided is the one commit of a plan, in words.
func decided(p Plan) string {
	for _, action := range p.Actions {
		if c, ok := action.(Commit); ok {
			switch c := c.Command.(type) {
			case *group.Belong:
				if c.Holders != nil {
					return fmt.Sprintf("holders %d of %v", c.Holders.N, c.Holders.Members)
				}
				return "belong " + c.ID
			case *group.Seal:
				return fmt.Sprintf("seal %d", c.Epoch)
			case *group.Explain:
				return c.Reason
			}
			return group.KindOf(c.Command)
		}
	}
	return ""
}

func TestFirstEpochOfNewSentinels(t *testing.T) {
	const told = "9:1:ib,ic"
	others := resp.Error("OTHERSENTINELS this node obeys other sentinels of its group")
	for name, c := range map[string]struct {
		level   int
		answers string // letters of the nodes that answer
		owner   string
		holders string
		err     error
		change  func(g *group.Group)
		want    string
	}{
		"the id that the nodes remember":                     {answers: "abc", owner: "old", want: "belong old"},
		"also when one of them stays away":                   {answers: "ab", owner: "old", want: "belong old"},
		"nothing while others live":                          {answers: "abc", owner: "id", err: others, want: "obeys other sentinels of this group"},
		"above every promised epoch":                         {answers: "abc", owner: "id", want: "seal 5"},
		"released sentinels among these wait for every node": {answers: "bc", owner: "id", holders: told, want: "no answer from a"},
		"the last holders are taken up":                      {level: 2, answers: "abc", owner: "id", holders: told, want: "holders 1 of [ib ic]"},
		"all holders are enough":                             {level: 2, answers: "bc", owner: "id", holders: told, want: "holders 1 of [ib ic]"},
		"and then the epoch follows": {level: 2, answers: "bc", owner: "id", holders: told, want: "seal 5",
			change: func(g *group.Group) { g.Holders = group.Holders{N: 1, Members: []string{"ib", "ic"}} }},
		"one of two holders is not":                           {level: 2, answers: "ab", owner: "id", holders: told, want: "no answer from c"},
		"nor are they when nothing had to be confirmed":       {level: 2, answers: "bc", owner: "id", holders: "9:0:ib,ic", want: "no answer from a"},
		"nor when the last master had not passed its barrier": {level: 2, answers: "bc", owner: "id", holders: "9:barrier", want: "no answer from a"},
		"nor while the pair was being changed":                {level: 2, answers: "bc", owner: "id", holders: "9:1:ib:1:ib,ic", want: "no answer from a"},
	} {
		t.Run(name, func(t *testing.T) {
			g, a, now := newborn(c.level)
			for _, addr := range c.answers {
				a.answer(string(addr), c.owner, c.holders, c.err, now)
			}
			if c.change != nil {
				c.change(g)
			}
			if got := decided(Step(g, a, now)); !strings.Contains(got, c.want) {
				t.Errorf("decided %q, not %q", got, c.want)
			}
		})
	}
}

// A node that is halfway through its files reports the holders of that time.
func TestHoldersOfALoadingNodeAreNotTakenUp(t *testing.T) {
	for loading, want := range map[string]string{
		"abc": "once a has loaded its files",
		"c":   "once c has loaded its files", // a holder
		"a":   "holders 1 of [ib ic]",
	} {
		g, a, now := newborn(2)
		for _, addr := range g.Addrs() {
			a.answer(addr, "id", "9:1:ib,ic", nil, now)
			if p := a.Probe(addr); strings.Contains(loading, addr) {
				p.Loading, p.Holders = true, "3:2:ib,ic,id,ie"
			}
		}
		if got := decided(Step(g, a, now)); !strings.Contains(got, want) {
			t.Errorf("%s loading: decided %q, not %q", loading, got, want)
		}
	}
}

// The holders of the sentinels before these decide about the first master as those of
// their own would.
func TestFirstMasterBesideOldHolders(t *testing.T) {
	both := group.Holders{N: 1, Members: []string{"b", "c"}}
	for name, c := range map[string]struct {
		h       group.Holders
		answers []sealedAs
		cause   group.Cause
		want    string
		loss    bool
	}{
		"both holders":                         {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, {addr: "c", epoch: 4, offset: 11}}, want: "c"},
		"one holder is not enough":             {h: both, answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}}, want: "once every known node has answered"},
		"all answered, a holder was restarted": {h: both, answers: []sealedAs{{addr: "a", epoch: 4, offset: 9}, {addr: "b", epoch: 4, offset: 10}, {addr: "c", inc: "new"}}, want: "b", loss: true},
		"a holder that nobody has named": {h: group.Holders{N: 1, Members: []string{"b", "c", "d"}},
			answers: []sealedAs{{addr: "a", epoch: 4}, {addr: "b", epoch: 4}, {addr: "c", epoch: 4}}, want: "is not in the sentinels' configuration"},
		"unless an operator forces it": {h: group.Holders{N: 1, Members: []string{"b", "c", "d"}}, cause: group.ForForce,
			answers: []sealedAs{{addr: "a", epoch: 4}, {addr: "b", epoch: 4, offset: 1}, {addr: "c", epoch: 4}}, want: "b", loss: true},
	} {
		t.Run(name, func(t *testing.T) {
			g, a := sealedGroup(c.h, nil, c.answers...)
			g.Opened, g.Attempt.Cause, g.Settings.Strict = group.Master{}, c.cause, false
			got, reason := choose(g, a, 2*time.Second)
			switch {
			case got == nil && !strings.Contains(reason, c.want):
				t.Errorf("waits: %s", reason)
			case got != nil && (got.Addr != c.want || (got.Loss != "") != c.loss):
				t.Errorf("chose %s, loss %q", got.Addr, got.Loss)
			}
		})
	}
}

// The first epoch is above that of a snapshot which an operator restored: replicas could
// not tell two histories of one epoch apart.
func TestFirstEpochAboveRestoredData(t *testing.T) {
	g, a := sealedGroup(group.Holders{}, nil, sealedAs{addr: "a", epoch: 7, offset: 10}, sealedAs{addr: "b"}, sealedAs{addr: "c"})
	g.Opened, g.Attempt.Cause, g.Settings.Strict = group.Master{}, group.ForBirth, false
	if got := decided(Step(g, a, time.Unix(1000, 0))); got != "seal 8" {
		t.Errorf("decided %q", got)
	}
}

// The group may stop during any attempt, and start with such a snapshot. An entry that the log refuses would be proposed
// again without end.
func TestEveryAttemptMovesAboveRestoredData(t *testing.T) {
	for _, cause := range []group.Cause{group.ForBirth, group.ForODown, group.ForSwitch, group.ForAbort, group.ForRetry, group.ForAsked, group.ForForce, group.ForPromise} {
		g, a := sealedGroup(group.Holders{}, nil, sealedAs{addr: "a", epoch: 7, offset: 10}, sealedAs{addr: "b"}, sealedAs{addr: "c"})
		g.Opened, g.Attempt.Cause, g.Settings.Strict = group.Master{}, cause, false
		state, now := &group.State{Groups: map[string]*group.Group{g.Name: g}}, time.Unix(1000, 0)
		for ; state.Groups[g.Name].Epoch != 8; now = now.Add(unknownFor) {
			if now.Unix() > 1100 {
				t.Fatalf("%s: the epoch does not rise", cause)
			}
			for _, action := range Step(state.Groups[g.Name], a, now).Actions {
				if c, ok := action.(Commit); ok {
					var err error
					if state, _, err = state.Apply(group.Encode(g.Name, now, c.Command)); err != nil {
						t.Fatalf("%s: %v", cause, err)
					}
				}
			}
		}
	}
}
