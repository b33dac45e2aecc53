package engine

import (
	"bytes"
	"crypto/rand"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

const allKeys = "[message __redis__:invalidate nil]"

// trackInto turns tracking on for reader, and returns the connection that receives its invalidations.
func trackInto(t *testing.T, addr string, reader *conn, options string) (target *conn) {
	t.Helper()
	target = connect(t, addr)
	id := target.do("CLIENT", "ID")
	target.do("SUBSCRIBE", "__redis__:invalidate")
	reader.want("OK", strings.Fields("CLIENT TRACKING ON REDIRECT "+id+" "+options)...)
	return target
}

// awaitInvalidation reads and writes a new key in the slot of "a" until that key alone is invalidated. Only all
// keys, and those of earlier calls, may be invalidated first.
func awaitInvalidation(t *testing.T, app, reader, target *conn) {
	t.Helper()
	key := "{a}written" + rand.Text()
	testkit.Eventually(t, key+" is invalidated", func() bool {
		reader.do("GET", key)
		app.want("OK", "SET", key, "v")
		got := target.receive()
		for strings.Contains(got, "{a}written") && !strings.Contains(got, key) {
			got = target.receive()
		}
		if got != allKeys && got != "[message __redis__:invalidate ["+key+"]]" {
			t.Fatalf("got %s for a write to %s", got, key)
		}
		return got != allKeys
	})
	app.want("1", "DEL", key)
}

func TestClusterMigrationInvalidatesNoSingleKey(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--event-loops", "1")
	app, slot := connect(t, addr), servers.Slot("a")
	for _, mode := range []string{"", "OPTOUT", "BCAST", "BCAST NOLOOP PREFIX {a}"} {
		for _, finished := range []bool{false, true} { // whether the slot has moved when the proxy reads the invalidation
			app.want("OK", "SET", "{a}cached", "v")
			reader := connect(t, addr)
			target := trackInto(t, addr, reader, mode)
			reader.want("v", "GET", "{a}cached")
			to := servers.Nodes[0]
			if servers.Owner(slot) == to {
				to = servers.Nodes[1]
			}
			var move *clustertest.Move
			runOnLoops(p, func(*loop) {
				move = servers.BeginMove(slot, to)
				if move.Keys("{a}cached"); finished {
					move.Finish()
				}
			})
			if got := target.receive(); got != allKeys {
				t.Errorf("mode %q, finished %v: got %s", mode, finished, got)
			}
			if !finished {
				move.Finish()
			}
			awaitInvalidation(t, app, reader, target)
			reader.want("OK", "CLIENT", "TRACKING", "OFF")
		}
	}
}

// The event loop may learn of a slot's new owner before it reads what that node has sent during the import.
func TestClusterInvalidationOlderThanTheLayout(t *testing.T) {
	t.Parallel()
	p, addr := startProxy(t, "--cluster", clustertest.Start(t, 2, 0).Seeds(), "--event-loops", "1")
	app, reader := connect(t, addr), connect(t, addr)
	target := trackInto(t, addr, reader, "BCAST")
	runOnLoops(p, func(l *loop) {
		l.cluster.moveListeners()
		for tracker := range l.cluster.trackers.All {
			tracker.takePush(tracker.feeds.to(l.anyShard()).master, resp.AppendCommand(bytes.Clone(invalidation), "a"))
		}
	})
	awaitInvalidation(t, app, reader, target)
}

func TestClusterTrackingWithoutPermissionForExists(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	servers.Each("ACL", "SETUSER", "ann", "on", "nopass", "~*", "+@all", "-exists")
	_, addr := startProxy(t, "--cluster", servers.Seeds())
	app, reader := connect(t, addr), connect(t, addr)
	reader.want("OK", "AUTH", "ann", "x")
	target := trackInto(t, addr, reader, "")
	for range 3 {
		awaitInvalidation(t, app, reader, target)
	}
	if log := text(servers.Nodes[1].Do("ACL", "LOG")); !strings.HasPrefix(log, "[[count 1 ") {
		t.Errorf("the proxy should ask once: %s", log)
	}
}

// CLIENT CACHING NO also holds for a read that the proxy has to send again.
func TestClusterReadStaysUntrackedWhenSentAgain(t *testing.T) {
	t.Parallel()
	servers := clustertest.Start(t, 2, 0)
	p, addr := startProxy(t, "--cluster", servers.Seeds(), "--event-loops", "1")
	app, reader, slot := connect(t, addr), connect(t, addr), servers.Slot("a")
	target := trackInto(t, addr, reader, "OPTOUT")
	var move *clustertest.Move
	for _, cause := range []struct {
		name          string
		before, after func()
	}{
		{"lost connection", func() {
			for line := range strings.Lines(servers.Nodes[1].Do("CLIENT", "LIST").Text) {
				if strings.Contains(line, " flags=t") {
					servers.Nodes[1].Do("CLIENT", "KILL", "ID", strings.Fields(line)[0][len("id="):])
				}
			}
		}, func() {}},
		{"ASK", func() { move = servers.BeginMove(slot, servers.Nodes[0]) }, func() { move.Finish() }},
		{"MOVED", func() { servers.MoveSlots(slot, slot, servers.Nodes[1]) }, func() {}},
	} {
		key, id := "{a}"+cause.name, reader.do("CLIENT", "ID")
		reader.want("OK", "CLIENT", "CACHING", "NO")
		runOnLoops(p, func(l *loop) { // the loop routes the read before it can notice the change
			cause.before()
			for c := range l.clients.Values {
				if itoa(int(c.id)) == id {
					c.Data(c.conn, resp.AppendCommand(nil, "GET", key))
				}
			}
		})
		reader.wantFrames("nil")
		cause.after()
		awaitInvalidation(t, app, reader, target)
		app.want("OK", "SET", key, "v")
		awaitInvalidation(t, app, reader, target)
	}
}
