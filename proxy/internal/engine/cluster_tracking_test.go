package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func TestClusterTracking(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--drain-timeout", "60s", "--cluster-split", "yes")
	app, reader, target := connect(t, addr), connect(t, addr), connect(t, addr)
	id := target.do("CLIENT", "ID")
	target.do("SUBSCRIBE", "__redis__:invalidate")
	next := func() string { // the invalidated key, or "" for all keys
		t.Helper()
		v, err := target.Receive(target.ctx)
		if err != nil || len(v.Elems) != 3 {
			t.Fatalf("got %q, %v, want an invalidation", text(v), err)
		}
		return strings.Join(v.Elems[2].Strings(), " ")
	}
	for _, mode := range []string{"NOLOOP", "OPTIN", "OPTOUT", "BCAST"} {
		reader.want("OK", "CLIENT", "TRACKING", "ON", mode, "REDIRECT", id)
		check := func() {
			for _, key := range []string{"a", "b"} { // one in each shard
				testkit.Eventually(t, mode+" invalidates "+key, func() bool {
					if mode == "OPTIN" {
						reader.want("OK", "CLIENT", "CACHING", "YES")
					}
					reader.do("MGET", "a", "b")
					app.want("OK", "SET", key, mode)
					return next() == key
				})
			}
			reader.want(id, "CLIENT", "GETREDIR")
		}
		check()
		for _, disturb := range []func(){
			func() {
				for line := range strings.Lines(servers.Nodes[0].Do("CLIENT", "LIST").Text) {
					if _, feed, _ := strings.Cut(line, " redir="); strings.Contains(line, " flags=t") {
						servers.Nodes[0].Do("CLIENT", "KILL", "ID", strings.Fields(feed)[0])
					}
				}
			},
			func() {
				p = replace(t, p, addr, "--cluster", servers.Seeds(), "--drain-timeout", "60s", "--cluster-split", "yes")
			},
		} {
			disturb()
			testkit.Eventually(t, "all keys are invalidated", func() bool { return next() == "" })
			check()
		}
		reader.want("OK", "CLIENT", "TRACKING", "OFF")
		testkit.Eventually(t, "the tracking connections close", func() bool {
			return !strings.Contains(servers.Nodes[0].Do("CLIENT", "LIST").Text, " flags=t")
		})
	}
}

func TestClusterTrackingFollowsTheSession(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	servers.Each("ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all")
	p, addr := startProxy(t, "--cluster", servers.Seeds())
	app, reader, target := connect(t, addr), connect(t, addr), connect(t, addr)
	id := target.do("CLIENT", "ID")
	target.do("SUBSCRIBE", "__redis__:invalidate")
	reader.want("OK", "CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP", "REDIRECT", id)
	for _, user := range []string{"app", "default", "app"} {
		reader.want("OK", "AUTH", user, "any")
		reader.want("OK", "SET", "{a}own", user)
		app.want("OK", "SET", "{a}other", user)
		if got := target.receive(); got != "[message __redis__:invalidate [{a}other]]" {
			t.Errorf("as %s: got %s, want only the other client's key", user, got)
		}
	}

	reader.want("OK", "WATCH", "{a}own")
	reader.want("OK", "CLIENT", "TRACKING", "OFF")
	replace(t, p, addr, "--cluster", servers.Seeds())
	reader.wantPipeline("{a}", "MULTI => OK", "GET #own => QUEUED", "EXEC => [app]")
}

// After a reload or a reconnect, the connections are open before tracking has been restored on them.
func TestClusterTrackingChangesBeforeItIsRestored(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--cluster", clustertest.Start(t, 2, 0).Seeds())
	c := connect(t, addr)
	c.want("OK", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "a")
	runOnLoops(p, func(l *loop) {
		for tracker := range l.cluster.trackers.All {
			tracker.timer.Stop()
			for qc := range tracker.conns {
				tracker.conns[qc] = nil
			}
		}
	})
	c.want("OK", "CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "b")
}
