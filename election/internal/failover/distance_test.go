package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Replicas without a stream are given up later by exactly the round trips of a connection, in a failover and after it.
func TestPatienceWithReplicasFollowsTheRoundTrip(t *testing.T) {
	promoting := func(g *group.Group) {
		g.Phase, g.Next = group.Promoting, &group.Holders{Version: 4, N: 1, Members: []string{"b"}}
		g.Opened.Epoch = 3
		delete(g.Nodes, "c")
	}
	stable := func(g *group.Group) {
		g.Holders.Members = []string{"b"}
		delete(g.Nodes, "c")
	}
	connecting := func(addr string, _ time.Duration, p *protocol.ProbeReply) {
		if p.Replicas = nil; addr != "a" {
			p.Link = protocol.LinkNone
		}
	}
	syncing := func(addr string, _ time.Duration, p *protocol.ProbeReply) {
		if p.Replicas = nil; addr != "a" {
			p.Link = protocol.LinkSync
		}
	}
	lowers := func(a Action) bool {
		commit, _ := a.(Commit)
		switch c := commit.Command.(type) {
		case *group.Seal:
			return c.Fewer > 0
		case *group.Change:
			return c.N == 0
		}
		return false
	}
	for name, s := range map[string]story{
		"connecting to a new master": {change: promoting, say: connecting},
		"syncing with a new master":  {change: promoting, say: syncing},
		"reconnecting":               {change: stable, say: connecting, replicasLeave: true},
	} {
		loweredAfter := func(roundTrip time.Duration) time.Duration {
			s.watch = func(_ *group.Group, a *Answers, _ time.Time) { a.RoundTrip = roundTrip }
			end, at, _ := s.play(t, time.Minute, lowers)
			if end == nil {
				t.Errorf("%s: write-acks is never lowered with a round trip of %v", name, roundTrip)
			}
			return at
		}
		near := loweredAfter(0)
		for roundTrip, more := range map[time.Duration]time.Duration{200 * time.Millisecond: 2400 * time.Millisecond, time.Hour: 6 * time.Second} {
			if got := loweredAfter(roundTrip); got != near+more {
				t.Errorf("%s: lowered after %v with a round trip of %v, and after %v without", name, got, roundTrip, near)
			}
		}
	}
}
