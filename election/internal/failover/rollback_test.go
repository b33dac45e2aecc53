package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// The master a has reported offset 10 as confirmed. Its only holder b has returned with less. No path to a choice may
// promote b without announcing the loss.
func TestRolledBackHolderIsNotPromoted(t *testing.T) {
	master, holder := sealedAs{addr: "a", epoch: 4, offset: 12}, sealedAs{addr: "b", epoch: 4, offset: 9}
	stale := sealedAs{addr: "c", epoch: 4, offset: 1}
	for name, c := range map[string]struct {
		answers []sealedAs
		change  func(*group.Group, *Answers)
		want    string // the chosen node, or a part of the reason to wait
		loss    bool
	}{
		"as a holder":                 {answers: []sealedAs{holder, stale}, want: "check the disk of b)"},
		"beside another group's data": {answers: []sealedAs{holder, {addr: "c", epoch: 9, offset: 99}}, want: "files lack writes"},
		"for a stalled master": {answers: []sealedAs{master, holder, stale}, want: "a",
			change: func(g *group.Group, _ *Answers) { g.Stall = &group.Stall{Kind: group.Stuck} }},
		"for a node that differs": {answers: []sealedAs{master, holder, stale}, want: "a",
			change: func(_ *group.Group, a *Answers) { a.node("a").sealed.Differs = true }},
		"for a node with priority 0": {answers: []sealedAs{holder, {addr: "c", epoch: 4, offset: 10, priority: -1}}, want: "replica-priority above 0"},
		"unless it is forced": {answers: []sealedAs{holder, stale}, want: "b", loss: true,
			change: func(g *group.Group, _ *Answers) { g.Attempt.Cause = group.ForForce }},
		"or has what was confirmed": {answers: []sealedAs{{addr: "b", epoch: 4, offset: 10}, stale}, want: "b"},
	} {
		t.Run(name, func(t *testing.T) {
			g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b"}}, []string{"a"}, c.answers...)
			g.Settings.Strict, a.confirmed = false, protocol.Position{Epoch: 4, Offset: 10}
			if c.change != nil {
				c.change(g, a)
			}
			switch got, reason := choose(g, a, time.Second); {
			case got == nil && (len(c.want) == 1 || !strings.Contains(reason, c.want)):
				t.Errorf("waits: %s", reason)
			case got != nil && (got.Addr != c.want || (got.Loss != "") != c.loss):
				t.Errorf("chose %s, loss %q", got.Addr, got.Loss)
			}
		})
	}
}
