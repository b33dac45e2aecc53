package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// story is a serving group of the master a and the replicas b and c, in which nothing
// happens but what the nodes say of themselves.
type story struct {
	say    func(addr string, at time.Duration, p *protocol.ProbeReply) // changes a node's answer to PROBE
	change func(g *group.Group)                                        // changes the group at the beginning; nil: nothing
	watch  func(g *group.Group, a *Answers, now time.Time)             // looks on at every turn; nil: nobody does

	replicasLeave bool // the leader may commit that replicas are not up
	holdersChange bool // the leader may change the holders, which takes effect at once
}

// play lets a leader watch the group until it does something that ends the story. It
// returns that, nil when it never came, with its time and what the group says then.
func (s story) play(t *testing.T, long time.Duration, ends func(Action) bool) (end Action, at time.Duration, reason string) {
	t.Helper()
	g := &group.Group{
		Name: "m", ID: "id", Phase: group.Stable, Epoch: 4, Opened: group.Master{Addr: "a", RunID: "a", Epoch: 4}, Master: group.Master{Addr: "a", RunID: "a"},
		Holders: group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, LastVersion: 3, Old: []string{"a"},
		Settings: group.Settings{Quorum: 1, WriteAcks: 1, DownAfter: time.Second, FailoverTimeout: time.Second},
		Nodes:    map[string]group.Node{},
	}
	for _, addr := range []string{"a", "b", "c"} {
		g.Nodes[addr] = group.Node{Addr: addr, RunID: addr, Incarnation: addr, Control: addr, Priority: 100, Up: true, Native: true}
	}
	if s.change != nil {
		s.change(g)
	}
	began := time.Unix(1000, 0)
	a := NewAnswers(1, began)
	for addr := range g.Nodes {
		a.Connected(addr, addr, &protocol.HelloReply{RunID: addr, Capabilities: protocol.CapEndScript})
	}
	for ; at < long; at += 100 * time.Millisecond {
		now := began.Add(at)
		for addr := range g.Nodes {
			p := answerOf(g, addr)
			s.say(addr, at, p)
			a.Probed(addr, p, nil, now)
		}
		if s.watch != nil {
			s.watch(g, a, now)
		}
		for _, action := range Step(g, a, now).Actions {
			if ends(action) {
				return action, at, g.Reason
			}
			if c, ok := action.(Commit); ok {
				a.Committing = false
				if see, ok := c.Command.(*group.See); ok && s.replicasLeave {
					for _, n := range see.Nodes {
						g.Nodes[n.Addr] = n
					}
					continue
				}
				if change, ok := c.Command.(*group.Change); ok && s.holdersChange {
					g.Holders.N, g.Holders.Members = change.N, change.Members
					continue
				}
				explain, ok := c.Command.(*group.Explain)
				if !ok {
					t.Fatalf("%T is committed: %+v", c.Command, c.Command)
				}
				g.Reason = explain.Reason
			}
		}
	}
	return nil, at, g.Reason
}

// answerOf is what a healthy node of the story PROBE replies.
func answerOf(g *group.Group, addr string) *protocol.ProbeReply {
	p := &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: addr, Incarnation: addr, Promised: 4, DataEpoch: 4, Offset: 10},
		Priority: 100, Role: protocol.RoleReplica, Link: protocol.LinkUp, MasterAddr: "a"}
	if addr != "a" {
		return p
	}
	p.Role, p.Serving, p.Link, p.MasterAddr, p.HoldersVersion = protocol.RoleMaster, true, protocol.LinkNone, "", g.Holders.Version
	for other := range g.Nodes {
		if other != "a" {
			p.Replicas = append(p.Replicas, protocol.Replica{Addr: other, RunID: other, Incarnation: other, Acked: 10, State: protocol.StateOnline})
		}
	}
	return p
}
