package failover

import (
	"errors"
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// modelFeatures is what a process of the model knows about feature levels.
type modelFeatures struct {
	older    bool // it runs a release without feature levels
	previous bool // it runs 0.2.0
	features protocol.NodeFeatures
}

func (n *modelNode) capabilities() string {
	if n.older || n.w.level == 0 { // the histories of level 0 are those of the first release
		return protocol.CapRename
	}
	all := protocol.CapRename + " " + protocol.CapFieldExpiry + " " + protocol.CapZones
	if !n.previous {
		all += " " + protocol.CapRelease030
	}
	return all
}

// lacks reports whether the node's release does not know the level.
func (n *modelNode) lacks(level protocol.FeatureLevel) bool {
	return n.older && level >= protocol.FieldExpiryLevel || n.previous && level >= protocol.Release030Level
}

func (n *modelNode) learn(f protocol.GroupFeatures) {
	if n.features.Group = f; f != (protocol.GroupFeatures{}) && n.features.Wanted < protocol.Release030Level { // a directive keeps asking
		n.features.Wanted = protocol.BaseLevel
	}
}

// refusesOlder reports whether a master refuses the replica r because of its release.
func (n *modelNode) refusesOlder(r *modelNode) bool {
	return r.lacks(max(n.features.Group.Level, n.features.Used))
}

func (n *modelNode) downgrade() {
	n.start()
	n.older = true
}

func (n *modelNode) goBackOneRelease() {
	n.start()
	n.previous = true
}

func (w *world) checkRelease(c *group.Choose) {
	if n := w.nodes[c.Addr]; n.runID() == c.RunID && n.lacks(w.group().FeatureLevel) {
		w.fail("%s was chosen, though it does not know the feature level", n.addr)
	}
}

func featureWorld(t *testing.T, seed uint64) *world {
	w := newWorld(t, seed, group.Settings{WriteAcks: 1})
	w.durable, w.level = true, group.LevelFeatures
	return w
}

func TestModelFeatureLevelRises(t *testing.T) {
	wanted, used := protocol.NodeFeatures{Wanted: 1}, protocol.NodeFeatures{Used: 1}
	for name, c := range map[string]struct {
		before   func(replica *modelNode)
		master   protocol.NodeFeatures
		level    protocol.FeatureLevel
		obstacle string
	}{
		"unused":             {func(*modelNode) {}, protocol.NodeFeatures{}, 0, ""},
		"wanted":             {func(*modelNode) {}, wanted, 1, ""},
		"node down":          {func(n *modelNode) { killAll(n); n.w.elect() }, wanted, 1, ""},
		"older node":         {(*modelNode).downgrade, wanted, 0, "runs an earlier release"},
		"older node down":    {func(n *modelNode) { n.downgrade(); n.w.run(200); killAll(n); n.w.elect() }, wanted, 0, "is unreachable"},
		"older sentinel":     {func(n *modelNode) { n.w.level = group.LevelMembers }, wanted, 0, "a sentinel"},
		"directive":          {func(*modelNode) {}, protocol.NodeFeatures{Wanted: 2}, 2, ""},
		"directive, 0.2.0":   {(*modelNode).goBackOneRelease, protocol.NodeFeatures{Wanted: 2}, 1, "upgrade node "},
		"imported, old node": {(*modelNode).downgrade, used, 1, ""},
	} {
		w := featureWorld(t, 1)
		_, replica, _ := w.cast()
		c.before(replica)
		w.run(300)
		master := w.nodes[w.group().Master.Addr]
		master.features = c.master
		w.run(200)
		w.until(3000, name, func() bool {
			told := master.features.Group
			return w.group().FeatureLevel == c.level && told.Level == c.level && strings.Contains(told.Obstacle, c.obstacle)
		})
	}
}

// A holder is downgraded after the level has risen, and may have the only copy of a write when the
// master dies. It is never chosen, and no write is lost.
func TestModelOlderNodeIsNoCandidate(t *testing.T) {
	for seed := range uint64(few() / 2) {
		w := featureWorld(t, seed)
		master, older, other := w.cast()
		level, downgrade := protocol.FieldExpiryLevel, older.downgrade
		if seed%4 < 2 {
			master.features.Wanted = level
		} else {
			level, downgrade = protocol.Release030Level, older.goBackOneRelease
			w.apply(&group.Set{FeatureLevel: &level})
		}
		w.until(2000, "the level rises", func() bool { return master.features.Group.Level == level })
		other.frozen = seed%2 == 0
		w.run(20)
		other.cut()
		other.frozen = false
		downgrade()
		w.run(w.r.IntN(2) * w.r.IntN(100))
		killAll(master)
		w.run(600)
		older.start()
		w.heal()
		if w.settle(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

func TestModelFeatureLevelFalls(t *testing.T) {
	w := featureWorld(t, 1)
	master, replica, _ := w.cast()
	master.features.Used = protocol.FieldExpiryLevel
	w.run(200)
	if _, err := SetFeatureLevel(w.group(), w.leaders[0].a, protocol.BaseLevel, w.began); !errors.Is(err, ErrFeatureUsed) {
		t.Fatalf("lowering while fields expire: %v", err)
	}
	master.features.Used = protocol.BaseLevel
	replica.downgrade()
	w.run(200)
	if _, err := SetFeatureLevel(w.group(), w.leaders[0].a, protocol.BaseLevel, w.now.Add(1)); !errors.Is(err, ErrFeatureUsed) {
		t.Fatalf("lowering on earlier reports: %v", err)
	}
	lower, err := SetFeatureLevel(w.group(), w.leaders[0].a, protocol.BaseLevel, w.began)
	if err != nil || w.whole() {
		t.Fatalf("lowering: %v; the older node is a holder: %v", err, w.whole())
	}
	w.apply(lower)
	w.settle()
}

// The gate of 0.3.0 opens only if every component is known to run that release, and only for an operator.
func TestModelReleaseGate(t *testing.T) {
	down := func(n *modelNode) { n.w.run(200); killAll(n); n.w.elect() }
	for name, c := range map[string]struct {
		node     func(replica *modelNode)
		versions map[string]string
		refusal  string // NODE stands for the replica's address
	}{
		"all new":         {versions: map[string]string{"sentinel s2": "0.3.0"}},
		"later releases":  {versions: map[string]string{"sentinel s2": "0.10.0", "proxy p:1": "1.0.0"}},
		"this build":      {versions: map[string]string{"sentinel s2": conf.Version, "proxy p:1": "0.3.0-rc1"}},
		"new node down":   {node: down},
		"old node":        {node: (*modelNode).goBackOneRelease, refusal: "upgrade node NODE (0.2.0 or older)"},
		"oldest node":     {node: (*modelNode).downgrade, refusal: "upgrade node NODE (0.2.0 or older)"},
		"old node down":   {node: func(n *modelNode) { n.goBackOneRelease(); down(n) }, refusal: "no answer from node NODE; start each"},
		"old sentinel":    {versions: map[string]string{"sentinel s2": UnnamedVersion}, refusal: "upgrade sentinel s2 (0.2.0 or older)"},
		"silent sentinel": {versions: map[string]string{"sentinel s2": ""}, refusal: "no answer from sentinel s2; start each"},
		"no version":      {versions: map[string]string{"proxy p:1": "x"}, refusal: "upgrade proxy p:1 (x)"},
		"several": {(*modelNode).goBackOneRelease, map[string]string{"proxy q": "0.1.0", "proxy p:1": "0.2.0", "sentinel s2": "0.3.0"},
			"upgrade node NODE (0.2.0 or older), proxy p:1 (0.2.0), proxy q (0.1.0)"},
	} {
		w := featureWorld(t, 1)
		_, replica, _ := w.cast()
		if c.node != nil {
			c.node(replica)
		}
		w.run(300)
		if level := w.group().FeatureLevel; level != protocol.BaseLevel {
			t.Errorf("%s: the level rose to %d by itself", name, level)
		}
		a := w.leaders[len(w.leaders)-1].a
		w.until(1000, "the leader reaches the replica", func() bool { return !replica.alive || a.node(replica.addr).hello != nil })
		a.Versions = c.versions
		_, err := SetFeatureLevel(w.group(), a, protocol.Release030Level, w.now)
		want := "ERR this needs Holdfast 0.3.0 or later on every component: " + strings.Replace(c.refusal, "NODE", replica.addr, 1)
		if (err == nil) != (c.refusal == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, c.refusal)
		}
	}
}

func TestGateGivesASentinelTimeToReport(t *testing.T) {
	w := featureWorld(t, 1)
	w.cast()
	s := step{g: w.group(), a: w.leaders[0].a, now: w.now}
	s.a.node(s.g.Master.Addr).probe.Features.Wanted = protocol.Release030Level
	for i, c := range []struct {
		version string
		refused bool
	}{{"", false}, {"", false}, {"", true}, {conf.Version, false}, {"", false}, {UnnamedVersion, true}} {
		s.a.Versions = map[string]string{"sentinel s2": c.version}
		if err := s.gateRefusal(); (err != nil) != c.refused {
			t.Errorf("step %d, with the version %q: %v", i, c.version, err)
		}
		s.now = s.now.Add(introductionsFor / 2)
	}
}

// The level of a release never falls, not even by a raise to level 1 that was proposed before it.
func TestModelReleaseLevelStays(t *testing.T) {
	w := featureWorld(t, 1)
	w.cast()
	level := protocol.Release030Level
	w.apply(&group.Set{FeatureLevel: &level})
	for lower := range level {
		if _, err := SetFeatureLevel(w.group(), w.leaders[0].a, lower, w.began); err == nil || !strings.Contains(err.Error(), "need Holdfast 0.3.0") {
			t.Errorf("lowering to %d: %v", lower, err)
		}
		if w.apply(&group.Set{FeatureLevel: &lower}); w.group().FeatureLevel != level {
			t.Errorf("an entry lowered the level to %d", lower)
		}
	}
}
