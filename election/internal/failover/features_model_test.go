package failover

import (
	"errors"
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// modelFeatures is what a process of the model knows about feature levels.
type modelFeatures struct {
	older    bool // it runs an earlier release
	features protocol.NodeFeatures
}

func (n *modelNode) capabilities() string {
	if n.older || n.w.level == 0 { // the histories of level 0 are those of the first release
		return protocol.CapRename
	}
	return protocol.CapRename + " " + protocol.CapFieldExpiry + " " + protocol.CapZones
}

func (n *modelNode) learn(f protocol.GroupFeatures) {
	if n.features.Group = f; f != (protocol.GroupFeatures{}) {
		n.features.Wanted = protocol.BaseLevel
	}
}

// refusesOlder reports whether a master refuses the replica r because of its release.
func (n *modelNode) refusesOlder(r *modelNode) bool {
	return r.older && max(n.features.Group.Level, n.features.Used) > protocol.BaseLevel
}

func (n *modelNode) downgrade() {
	n.start()
	n.older = true
}

func (w *world) checkRelease(c *group.Choose) {
	if n := w.nodes[c.Addr]; n.older && n.runID() == c.RunID && w.group().FeatureLevel > protocol.BaseLevel {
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
		master.features.Wanted = protocol.FieldExpiryLevel
		w.until(2000, "the level rises", func() bool { return master.features.Group.Level > 0 })
		other.frozen = seed%2 == 0
		w.run(20)
		other.cut()
		other.frozen = false
		older.downgrade()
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
