package election

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/group"
	"holdfast/election/internal/roster"
)

// set is a gated entry. Its name makes the log store it as the group.Set that it embeds.
type set struct{ *group.Set }

func (*set) Needs() protocol.FeatureLevel { return protocol.Release030Level }

// A gated entry is refused while an old node remains. Afterwards an operator's command raises the level and commits it.
func TestGatedEntry(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.whole(2)
	entry := &set{&group.Set{Options: []group.Option{{Name: "parallel-syncs", Value: "7"}}}}
	for _, addr := range c.nodes.order {
		testkit.Within(t, testkit.Timeout, "the refusal names "+addr, func() error {
			err := leader{c.leader().loop}.Commit("mymaster", entry)
			if err == nil {
				t.Fatal("committed beside an old node")
			}
			if strings.Contains(err.Error(), "0.3.0 or later on every component: upgrade node") && strings.Contains(err.Error(), addr+" (0.2.0 or older)") {
				return nil
			}
			return err
		})
	}
	for _, addr := range c.nodes.order {
		n := c.nodes.nodes[addr]
		c.nodes.mu.Lock()
		n.capa = protocol.CapRelease030
		for conn := range n.conns { // the sentinels connect again, and repeat HELLO
			conn.Close()
		}
		c.nodes.mu.Unlock()
	}
	testkit.Eventually(t, "the upgrades are recorded", func() bool {
		for _, n := range c.leader().group().Nodes {
			if n.KnownLevel != protocol.Release030Level {
				return false
			}
		}
		return true
	})
	testkit.Eventually(t, "the leader's own proposal is refused", func() bool {
		err := leader{c.leader().loop}.await(func(l *loop, done func(error)) { l.commit("mymaster", entry, time.Now(), done) })
		return errors.Is(err, errGated)
	})
	if g := c.leader().group(); g.FeatureLevel != protocol.BaseLevel || g.Settings.ParallelSyncs != 1 {
		t.Fatalf("before the first use: level %d, %+v", g.FeatureLevel, g.Settings)
	}
	testkit.Within(t, testkit.Timeout, "the entry is committed", func() error { return leader{c.leader().loop}.Commit("mymaster", entry) })
	for _, s := range c.sentinels {
		testkit.Eventually(t, s.id+" applies the level and the entry", func() bool {
			return s.group().FeatureLevel == protocol.Release030Level && s.group().Settings.ParallelSyncs == 7
		})
	}
}

// A sentinel that has stopped counts as silent. The proxies of its last report may have been upgraded since.
func TestGateForgetsTheLastReport(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.whole(2)
	ids := slices.Collect(maps.Keys(c.sentinels))
	stopped := ids[0]
	c.stop(stopped)
	last := api.Report{ID: stopped, Version: conf.Version, Level: group.KnownLevel, Proxies: map[string]roster.Report{"mymaster": {Live: roster.List{{Addr: "p:1", Version: "0.2.0", Unnamed: true}}}}}
	testkit.Within(t, testkit.Timeout, "the leader has the last report", func() error {
		_, _, err := leader{c.leader().loop}.Report(last)
		return err
	})
	testkit.Eventually(t, "the report expires", func() (expired bool) {
		c.leader().loop.do(func(l *loop) {
			want := map[string]string{"sentinel " + stopped: "", "sentinel " + ids[1]: conf.Version, "sentinel " + ids[2]: conf.Version}
			delete(want, "sentinel "+l.id)
			expired = maps.Equal(l.versions(l.s.group(), time.Now()), want)
		})
		return expired
	})
}
