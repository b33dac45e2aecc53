package failover

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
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
	for _, n := range w.inZone(zone) {
		w.island[n.addr] = true
	}
	w.run(w.r.IntN(30))
	killAll(w.inZone(zone)...)
}

func (w *world) inZone(zone string) (nodes []*modelNode) {
	for _, addr := range w.addrs {
		if w.zones[addr] == zone {
			nodes = append(nodes, w.nodes[addr])
		}
	}
	return nodes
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

// checkZones fails if the master n has answered up to an offset that no other zone has, and that is not announced.
func (w *world) checkZones(n *modelNode, at int) {
	g, zones := w.group(), slices.Compact(slices.Sorted(maps.Values(w.zones)))
	zones = slices.DeleteFunc(zones, func(zone string) bool { return zone == "" })
	announced := g.ZoneDegraded && !(g.Settings.Strict && g.Holders.N > 0 && w.rezoned.IsZero()) // strict never chooses such holders
	if len(zones) < 2 || w.level < group.LevelZones || g.Settings.WriteAcks == 0 || announced || w.now.Sub(w.rezoned) < time.Second {
		return
	}
	for _, a := range n.acks {
		if zone := w.zones[a.addr]; a.offset >= at && zone != "" && zone != w.zones[n.addr] {
			return
		}
	}
	w.fail("%s answered offset %d, which no other zone has; zones %v, holders %+v", n.addr, at, w.zones, g.Holders)
}

// randomLayout returns the zones of three to six nodes, in at least two zones.
func randomLayout(seed uint64) string {
	r, layout := rand.New(rand.NewPCG(seed, 2)), []byte("xy")
	for range 1 + r.IntN(4) {
		layout = append(layout, "xyz"[r.IntN(3)])
	}
	r.Shuffle(len(layout), func(i, k int) { layout[i], layout[k] = layout[k], layout[i] })
	return string(layout)
}

// The loss of any zone loses nothing and needs no operator, also directly after the bootstrap or a failover.
func TestModelLossOfAZone(t *testing.T) {
	for seed := range uint64(few() / 2) {
		layout, s := randomLayout(seed), group.Settings{WriteAcks: 1 + int(seed%2)}
		if seed%4 > 1 {
			layout, s.Strict = []string{"xxyyz", "xxyyzz"}[seed/4%2], seed%8 > 5
		}
		w := newZonedWorld(t, seed, s, layout)
		w.durable = seed%3 == 0
		w.until(3000, "the first master", w.servesAfter(0))
		for range 3 {
			w.survivesZone(w.zones[[]string{w.group().Master.Addr, w.addrs[w.r.IntN(len(layout))]}[w.r.IntN(2)]])
			w.heal()
			w.settle()
			if epoch := w.opened; w.r.IntN(2) == 0 {
				w.alarm[w.group().Master.Addr] = true
				w.until(3000, "a failover begins", func() bool { return w.group().Epoch > epoch })
				clear(w.alarm)
				w.until(3000, "a failover", w.servesAfter(epoch))
				if w.group().ZoneDegraded { // the other zone's only node still counted as down
					w.settle()
				}
			}
		}
	}
}

// The invariants hold whatever happens, with zones that are lost, change or are cleared.
func TestModelAnythingWithZones(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(max(1, few()/5)) {
		w := newZonedWorld(t, seed, group.Settings{WriteAcks: 1 + int(seed%2), Strict: seed%5 == 0}, randomLayout(seed))
		w.durable, w.slowLoads = seed%4 > 1, seed%3 == 0
		w.settle()
		w.later(w.r.IntN(400), func() { killAll(w.inZone("x")...) })
		w.anything()
		w.zones[w.addrs[w.r.IntN(len(w.addrs))]], w.rezoned = []string{"", "x", "z"}[w.r.IntN(3)], w.now
		w.run(1100)
		w.settle()
	}
}

// Whatever ails a node, writes stay in one zone only as announced, and the holders come to rest while it lasts.
func TestModelAilmentsWithZones(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	harms := []func(*world, *modelNode){
		func(w *world, n *modelNode) { w.fill(n.addr, true) },
		func(w *world, n *modelNode) { n.start(); n.resyncUntil = w.now.Add(4 * time.Second) },
		(*world).shutDown,
	}
	for _, a := range append(ailments, slowRead) {
		harms = append(harms, func(w *world, n *modelNode) { w.afflict(n, a) })
	}
	for seed := range max(len(harms), few()/8) {
		w := newZonedWorld(t, uint64(seed), group.Settings{WriteAcks: 1, Strict: seed%3 == 0}, []string{"xxy", "xyy", "xxyy"}[seed/len(harms)%3])
		w.apply(&group.Set{Options: []group.Option{{Name: "down-after-milliseconds", Value: "300"}}})
		w.settle()
		n := w.nodes[w.addrs[w.r.IntN(len(w.addrs))]]
		harms[seed%len(harms)](w, n)
		w.run(2500)
		version := w.group().LastVersion
		if w.run(1000); w.group().LastVersion > version+2 {
			w.fail("the holders have changed %d times in a second", w.group().LastVersion-version)
		}
		w.fill(n.addr, false)
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// The last replica outside the master's zone announces its shutdown, so writes do not wait for down-after.
func TestModelOtherZoneShutsDown(t *testing.T) {
	w := newZonedWorld(t, 0, group.Settings{WriteAcks: 1}, "xxy")
	w.raiseDownAfter()
	_, _, outside := w.cast()
	outside.stopping = true
	w.until(200, "+zone-degraded", func() bool { return w.group().ZoneDegraded })
}

// A holder whose incarnation only the master has seen may be in the master's zone.
func TestModelUnknownHolderIsNoOtherZone(t *testing.T) {
	w := newZonedWorld(t, 0, group.Settings{WriteAcks: 1}, "xxy")
	w.settle()
	g := w.group()
	w.apply(&group.Change{Epoch: g.Epoch, RunID: g.Master.RunID, Version: g.LastVersion, N: 1, Members: []string{"unknown"}})
	if w.apply(&group.Adopt{Epoch: g.Epoch, RunID: g.Master.RunID, Version: g.LastVersion + 1}); !w.group().ZoneDegraded {
		w.fail("+zone-degraded was not announced")
	}
}

// A replica of the master's zone is admitted before N falls, under a serving master and at the barrier.
func TestModelDegradesToTheZoneFirst(t *testing.T) {
	for seed := range uint64(4) {
		w := newZonedWorld(t, seed, group.Settings{WriteAcks: 1}, "xxy")
		w.raiseDownAfter()
		master, beside, outside := w.cast()
		if !w.group().Spare(beside.addr) {
			w.fail("%s is not spare: %+v", beside.addr, w.group().Holders)
		}
		if killAll(outside); seed%2 == 1 { // it seals, but never reaches the next master
			outside.start()
			outside.resyncUntil = w.now.Add(time.Hour)
			w.until(1000, "it answers", func() bool { return w.group().Nodes[outside.addr].RunID == outside.runID() })
			w.apply(&group.Seal{From: w.opened, Epoch: w.opened + 1, Cause: group.ForAsked, Prefer: master.addr})
		}
		w.until(5000, "+zone-degraded", func() bool { return w.group().ZoneDegraded })
		if h := w.group().Holders; h.N != 1 || !h.Has(beside.name) {
			w.fail("the holders are %+v", h)
		}
		outside.start()
		w.settle()
	}
}

// With write-acks-policy strict, writes wait for another zone. An earlier release turns the rule off.
func TestModelStrictWaitsForAnotherZone(t *testing.T) {
	for _, goBack := range []func(*world, *modelNode){
		func(w *world, _ *modelNode) { w.level = group.LevelMachines },
		func(w *world, n *modelNode) { n.start(); n.older, w.zones = true, nil },
	} {
		w := newZonedWorld(t, 0, group.Settings{WriteAcks: 1, Strict: true}, "xxy")
		w.raiseDownAfter()
		_, beside, outside := w.cast()
		killAll(outside)
		w.run(20)
		answered := len(w.acknowledged)
		w.elect() // the next leader never reaches the other zone
		if w.run(3000); len(w.acknowledged) > answered || !strings.Contains(w.group().Reason, "outside the master's zone") {
			w.fail("%d writes were answered; reason %q", len(w.acknowledged)-answered, w.group().Reason)
		}
		goBack(w, beside)
		w.until(3000, "writes", func() bool { return len(w.acknowledged) > answered })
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
