package failover

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Nodes that know RETAIN get it when a member has advanced, and not while the group is idle.
func TestRetainIsSentForChangesOnly(t *testing.T) {
	var answers *Answers
	var clock time.Time
	var told []int64
	story{
		say: func(addr string, at time.Duration, p *protocol.ProbeReply) {
			if at >= 2*time.Second {
				p.Offset = retainStep + at.Milliseconds()
			}
			for i := range p.Replicas {
				p.Replicas[i].Acked = p.Offset
			}
			p.Loading = addr == "c" && at >= 4*time.Second
		},
		watch: func(_ *group.Group, a *Answers, now time.Time) {
			answers, clock = a, now
			a.node("b").hello.Capabilities = protocol.CapProgress
		},
	}.play(t, 6*time.Second, func(action Action) bool {
		if c, ok := action.(Call); ok && c.Command == protocol.Retain {
			told = append(told, c.Needs[2].Offset)
			answers.Answered(c, protocol.SealReply{}, 0, nil, clock)
		}
		return false
	})
	if want := []int64{10, retainStep + 2000, protocol.NeedUnknown}; !slices.Equal(told, want) {
		t.Errorf("the needs of c were sent as %v, want %v", told, want)
	}
}

// A replica that returns far behind becomes a holder when it has caught up, or after catchUpLimit.
func TestReturningReplicaCatchesUpFirst(t *testing.T) {
	for _, takes := range []time.Duration{3 * time.Second, time.Hour} {
		_, at, _ := story{
			change: func(g *group.Group) {
				c := g.Nodes["c"]
				c.Up = false
				g.Nodes["c"], g.Holders.Members = c, []string{"b"}
			},
			say: func(_ string, at time.Duration, p *protocol.ProbeReply) {
				p.Offset = 100 * caughtUpWithin
				for i, r := range p.Replicas {
					if p.Replicas[i].Acked = p.Offset; r.Addr == "c" && at < takes {
						p.Replicas[i].Acked = 1 + at.Milliseconds()
					}
				}
			},
		}.play(t, time.Minute, func(action Action) bool { _, commits := action.(Commit); return commits })
		if want := min(takes, catchUpLimit); at != want {
			t.Errorf("the holders change after %v, want %v", at, want)
		}
	}
}
