package failover

import (
	"slices"
	"strings"
	"testing"

	"holdfast/election/internal/group"
)

// newZonedWorld returns a world with a node for each letter of layout, which names its zone.
func newZonedWorld(t *testing.T, seed uint64, s group.Settings, layout string) *world {
	addrs := strings.Fields("a:1 b:1 c:1 d:1 e:1 f:1")[:len(layout)]
	w := newWorldOf(t, seed, s, addrs)
	w.level, w.zones = group.KnownLevel, map[string]string{}
	for i, addr := range addrs {
		w.zones[addr] = layout[i : i+1]
	}
	return w
}

// loseZone cuts a zone off, so that only its own replicas get the last writes of a master there. Then it kills the zone.
func (w *world) loseZone(zone string) {
	w.log("zone %s is lost", zone)
	var lost []*modelNode
	for _, addr := range w.addrs {
		if w.zones[addr] == zone {
			w.island[addr], lost = true, append(lost, w.nodes[addr])
		}
	}
	w.run(w.r.IntN(30))
	killAll(lost...)
}

// survivesZone fails unless the group answers writes again after the loss of a zone, and has lost none.
func (w *world) survivesZone(zone string) {
	w.loseZone(zone)
	w.run(20)
	answered := len(w.acknowledged)
	w.until(3000, "writes without zone "+zone, func() bool { return len(w.acknowledged) > answered })
	if w.losses > 0 {
		w.fail("a loss was announced")
	}
}

// Without the rule, the loss of the master's zone stops the group, or loses writes if the group must not wait.
func TestModelNeedsTheZoneRule(t *testing.T) {
	for want, available := range map[string]bool{"waiting for replicas": false, "a loss was announced": true} {
		w := newZonedWorld(t, 0, group.Settings{WriteAcks: 1, Available: available}, "xxyyz")
		w.level, w.fault = group.LevelMachines, "the sentinels know no zones"
		w.cast()
		func() {
			defer func() {
				if came, _ := recover().(violation); !strings.Contains(string(came), want) {
					t.Errorf("got %q, want %q", came, want)
				}
			}()
			w.survivesZone("x")
		}()
		if lacks := func(m modelMessage) bool { return !w.nodes["c:1"].has(m.id) }; !slices.ContainsFunc(w.acknowledged, lacks) {
			t.Error("the other zones have every answered write")
		}
	}
}

func (n *modelNode) has(write int) bool {
	return slices.ContainsFunc(n.history, func(r record) bool { return r.id == write })
}
