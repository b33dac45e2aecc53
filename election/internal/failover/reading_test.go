package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// While b reads and c acknowledges nothing, the leader keeps write-acks and the master.
func TestReaderIsAwaited(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(g *group.Group)
		linkDown bool
		up       bool // whether b is up at the end
	}{
		"strict":              {change: acks(1, true), up: true},
		"it cannot reconnect": {linkDown: true, up: true},
		"it had counted as gone": {change: func(g *group.Group) {
			b := g.Nodes["b"]
			b.Up = false
			g.Nodes["b"], g.Holders.Members = b, []string{"c"}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			say := func(addr string, _ time.Duration, p *protocol.ProbeReply) {
				p.Vitals = protocol.Vitals{Known: true, KnowsReading: true, Reading: addr == "b"}
				if addr == "b" && c.linkDown {
					p.Link = protocol.LinkNone
				}
				for i := range p.Replicas {
					p.Offset, p.Replicas[i].Lag = 1000, time.Minute.Milliseconds()
				}
			}
			var up bool
			var says string
			watch := func(g *group.Group, a *Answers, now time.Time) {
				a.Level, up, says = group.LevelProgress, g.Nodes["b"].Up, a.Conditions(g).InfoLines()
				a.PortChecked(CheckPort{Master: g.Opened}, nil, now)
			}
			s := story{say: say, change: c.change, watch: watch, replicasLeave: true, holdersChange: true}
			end, _, _ := s.play(t, 6*time.Second, func(a Action) bool {
				commit, _ := a.(Commit)
				change, changes := commit.Command.(*group.Change)
				_, seals := commit.Command.(*group.Seal)
				return seals || changes && change.N == 0
			})
			if end != nil || up != c.up || strings.Contains(says, "master-unreachable") {
				t.Errorf("the leader decided %+v and says %q; b is up: %v", end, says, up)
			}
		})
	}
}

// A reading replica cannot seal, so a failover that needs it would only stop the group.
func TestStuckMasterStaysWhileAHolderReads(t *testing.T) {
	stallStory{vitals: vitalsOf{"a": stuckVitals, "c": {Known: true, Reading: true}}, says: "too few replicas answer"}.play(t)
}

// A replica's refusal of SEAL arrives before the probe that explains it, and must not lower write-acks.
func TestRefusalCountsAsReading(t *testing.T) {
	now := time.Unix(1000, 0)
	g, a := sealedGroup(group.Holders{N: 1, Members: []string{"c"}}, []string{"a"}, sealedAs{addr: "c", epoch: 4, offset: 10})
	g.Settings.Strict, g.Settings.DownAfter = false, freshFor/10
	a.Connected("b", "b", &protocol.HelloReply{RunID: "b"})
	a.Lost("a", true, now)
	for _, action := range Step(g, a, now).Actions {
		if c, ok := action.(Call); ok && c.Addr == "b" {
			a.Answered(c, protocol.SealReply{}, 0, resp.Error("ERR a long command is executing here"), now)
		}
	}
	if chosen, _ := choose(g, a, freshFor/2); chosen != nil {
		t.Errorf("the leader did not wait for b: %+v", chosen)
	}
	if chosen, why := choose(g, a, time.Hour); chosen == nil {
		t.Errorf("the leader waits although b never reported a read: %s", why)
	}
}
