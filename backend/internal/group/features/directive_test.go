package features

import (
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

func TestDirectiveKeepsAskingForItsLevel(t *testing.T) {
	if alone, _ := master(false); alone.AllowDirective("d") != nil {
		t.Error("a node without a group is refused")
	}
	g, _ := master(true)
	if g.AllowDirective("d") == nil {
		t.Error("it is allowed before the sentinels have answered")
	}
	g.Learn(protocol.GroupFeatures{Level: 1, Obstacle: "old proxy"})
	if g.Report().Wanted != 2 || g.Allow() != nil {
		t.Errorf("the obstacle has ended the request, or concerns level 1: %+v", g.Report())
	}
	if err := g.AllowDirective("d"); err == nil || !strings.Contains(err.Error(), "old proxy") {
		t.Errorf("the refusal is %v", err)
	}
	if g.Learn(protocol.GroupFeatures{Level: 2}); g.AllowDirective("d") != nil {
		t.Error("it is refused at level 2")
	}
}
