package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A script that does not end is killed where it can be; a master that executes one which
// has written is replaced, where others can do without it.
func TestEndlessScripts(t *testing.T) {
	lonely := func(g *group.Group) { alone(g); g.Settings.Strict = true }
	withoutB := func(g *group.Group) {
		b := g.Nodes["b"]
		b.Priority = 0
		g.Nodes["b"], g.Holders.Members, g.LosslessFrom = b, []string{"c"}, 1
	}
	for name, c := range map[string]struct {
		at     string // who executes the script
		wrote  bool
		lasts  time.Duration // 0: for ever
		change func(g *group.Group)
		want   string // the address that is asked to end it, "failover", or ""
		says   string
	}{
		"the master's has written nothing":         {at: "a", want: "a"},
		"a replica's":                              {at: "b", want: "b"},
		"a replica's has written":                  {at: "b", wrote: true, change: withoutB, want: "b"},
		"a holder's has written":                   {at: "b", wrote: true},
		"the master's has written":                 {at: "a", wrote: true, want: "failover", says: "another node takes over"},
		"it ends in time":                          {at: "a", lasts: endlessFor - time.Millisecond},
		"it has written, and there is nobody else": {at: "a", wrote: true, change: lonely, says: "too few replicas are up"},
	} {
		t.Run(name, func(t *testing.T) {
			plot := story{change: c.change, say: func(addr string, at time.Duration, p *protocol.ProbeReply) {
				if addr == "b" && c.at == "b" && c.change != nil {
					p.Priority = 0
				}
				if addr == c.at && (c.lasts == 0 || at < c.lasts) {
					p.Script, p.ScriptWrote = "sha", c.wrote
				}
			}}
			got := ""
			_, at, says := plot.play(t, 800*time.Millisecond+endlessFor, func(a Action) bool {
				switch x := a.(type) {
				case Call:
					if x.Command == protocol.EndScript {
						got = x.Addr
					}
				case Commit:
					if seal, ok := x.Command.(*group.Seal); ok && seal.Cause == group.ForAsked {
						got = "failover"
					}
				}
				return got != ""
			})
			if got != c.want || got != "" && at < endlessFor {
				t.Errorf("after %v: %q, want %q; the group says %q", at, got, c.want, says)
			}
			if !strings.Contains(says, c.says) || (c.says == "") != (says == "") {
				t.Errorf("the group says %q", says)
			}
		})
	}
}

// Nodes that do not know how to end a script are not asked to.
func TestOlderNodesAreNotAskedToEndScripts(t *testing.T) {
	g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, []string{"a"})
	g.Phase = group.Stable
	a.Connected("a", "a", &protocol.HelloReply{RunID: "a"})
	a.Probed("a", &protocol.ProbeReply{SealReply: protocol.SealReply{RunID: "a"}, Script: "sha"}, nil, time.Time{})
	s := &step{g: g, a: a, now: time.Time{}.Add(time.Hour)}
	if s.scripts(); len(s.plan.Actions) > 0 {
		t.Errorf("%+v", s.plan.Actions)
	}
}
