package storage

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

func (g *nomads) besides(s *harness.Service) []*harness.Service {
	return slices.DeleteFunc(slices.Clone(g.nodes), func(n *harness.Service) bool { return n == s })
}

// awaitField waits until a number in the INFO of one of the nodes is as wanted, and returns that node.
func (g *nomads) awaitField(field string, wanted func(int) bool, nodes ...*harness.Service) (found *harness.Service) {
	g.t.Helper()
	harness.Await(g.t, 30*time.Second, field+" is as wanted", func() error {
		var seen []string
		for _, found = range nodes {
			info, _ := g.do(found, "INFO", "everything")
			if n, err := strconv.Atoi(resp.ParseInfo(info)[field]); err == nil && wanted(n) {
				return nil
			}
			seen = append(seen, resp.ParseInfo(info)[field])
		}
		return fmt.Errorf("it is %q", seen)
	})
	return found
}

// servingAmong waits until one of the nodes serves as the master.
func (g *nomads) servingAmong(nodes ...*harness.Service) *harness.Service {
	g.t.Helper()
	return g.awaitField("holdfast_serving", func(n int) bool { return n == 1 }, nodes...)
}

// awaitOffsetsKnown waits until each sentinel has seen each replica at the master's offset. The nodes keep no backlog
// for a replica that the leader last saw in its first resync.
func (g *nomads) awaitOffsetsKnown(master *harness.Service) {
	g.t.Helper()
	want, _ := strconv.Atoi(resp.ParseInfo(harness.MustDo(g.t, harness.Local(master.Port), "INFO", "replication"))["master_repl_offset"])
	for _, s := range g.sentinels {
		harness.Await(g.t, 30*time.Second, s.Name+" knows the offsets", func() error {
			replicas, err := harness.Do(g.t, time.Second, harness.Local(s.Port), "SENTINEL", "REPLICAS", "mymaster")
			for _, r := range replicas.Elems {
				if at, _ := strconv.Atoi(r.Pairs()["slave-repl-offset"].Text); at < want {
					return fmt.Errorf("a replica is at %d of %d", at, want)
				}
			}
			return err
		})
	}
}

// burst adds the given megabytes to the replication stream, but little to the dataset.
func (g *nomads) burst(master *harness.Service, megabytes int) {
	g.t.Helper()
	for range 4 * megabytes {
		g.write(master, "filler", strings.Repeat("x", 256<<10))
	}
}

// fullResyncs counts the full resyncs that the nodes have started, across restarts.
func (g *nomads) fullResyncs() (count int) {
	g.t.Helper()
	for _, n := range g.nodes {
		log, err := os.ReadFile(n.Log)
		if err != nil {
			g.t.Fatal(err)
		}
		count += strings.Count(string(log), "Full resync from master")
	}
	return count
}

// A replica restarts, and then the master. Each misses more than repl-backlog-size and maxmemory.
func TestCleanRestartsNeedNoFullResync(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, files := range []string{"appendonly yes", "save 3600 1"} {
		t.Run(files, func(t *testing.T) {
			harness.Parallel(t)
			g := newNomads(t, client.Options{}, []string{files, "maxmemory 10mb", "maxmemory-policy allkeys-lru"}, nil)
			g.write(g.whole(), "never evicted", "1")
			before := g.fullResyncs()
			master := g.whole()
			for _, n := range []*harness.Service{g.besides(master)[0], master} {
				n.Process.Stop(t.Context(), 20*time.Second)
				g.burst(g.servingAmong(g.besides(n)...), 12)
				n.Start(t)
				g.write(g.whole(), "restarted", n.Name)
				g.reads("restarted", n.Name)
			}
			if more := g.fullResyncs() - before; more > 0 {
				t.Errorf("%d full resyncs", more)
			}
			g.reads("never evicted", "1")
			for _, n := range g.nodes {
				g.awaitField("mem_total_replication_buffers", func(bytes int) bool { return bytes < 2<<20 }, n)
			}
		})
	}
}

// The master dies while one replica is far behind, and a full resync would take minutes. The new master
// has kept what that replica lacks; if it may not, it serves without the replica and says so.
func TestFailoverDoesNotWaitForAResync(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, bound := range []string{"1gb", "0"} {
		t.Run("repl-backlog-max-size "+bound, func(t *testing.T) {
			harness.Parallel(t)
			g := newNomads(t, client.Options{}, []string{`save ""`, "repl-backlog-max-size " + bound}, nil)
			master := g.whole()
			ahead, behind := g.besides(master)[0], g.besides(master)[1]
			for i := range 20 {
				g.write(master, fmt.Sprint(i), "1")
			}
			for _, n := range []*harness.Service{ahead, behind} { // either may have been the first choice of master
				harness.MustDo(t, harness.Local(n.Port), "CONFIG", "RESETSTAT")
			}
			harness.MustDo(t, harness.Local(ahead.Port), "CONFIG", "SET", "rdb-key-save-delay", "20000000")
			g.awaitOffsetsKnown(master)
			behind.Freeze(t)
			g.burst(master, 24) // more than the sockets hold
			master.Kill()
			behind.Thaw()
			g.write(g.servingAmong(ahead, behind), "after", "1") // on a busy machine, behind may catch up and win
			if bound == "0" {
				g.sentinels[0].AwaitLog(t, "+write-acks-degraded", "still loading: "+harness.Local(behind.Port))
				return
			}
			harness.AwaitKey(t, harness.Local(behind.Port), "after", "1")
			g.awaitField("sync_full", func(n int) bool { return n == 0 }, ahead)
			g.awaitField("sync_full", func(n int) bool { return n == 0 }, behind)
		})
	}
}

// A master that takes minutes to save is replaced meanwhile, long before down-after.
func TestMasterIsReplacedWhileItSaves(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newNomads(t, client.Options{}, []string{"save 3600 1", "repl-timeout 3600"}, nil)
	master := g.whole()
	for i := range 20 {
		g.write(master, fmt.Sprint(i), "1")
	}
	harness.MustDo(t, harness.Local(g.sentinels[0].Port), "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "600000")
	harness.MustDo(t, harness.Local(master.Port), "CONFIG", "SET", "rdb-key-save-delay", "20000000")
	master.Process.Signal(syscall.SIGTERM)
	g.write(g.servingAmong(g.besides(master)...), "after", "1")
	master.Kill()
}

// Everything loses power, and one replica never returns. The old master's disk has every acknowledged write.
func TestPowerCutWithOneReplicaMissing(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes"}, nil)
	master := g.whole()
	g.write(master, "answered", "1")
	g.reads("answered", "1")
	for _, s := range slices.Concat(g.sentinels, g.nodes) {
		s.Kill()
	}
	g.nodes = g.besides(g.besides(master)[0])
	for _, s := range slices.Concat(g.nodes, g.sentinels) {
		s.Start(t)
	}
	g.write(g.servingAmong(g.nodes...), "after", "1")
	g.reads("answered", "1")
	if harness.CheckContains(g.sentinels[0].Log, "+possible-loss") == nil {
		t.Error("a loss was announced")
	}
}

// The master's disk can substitute for a holder, so no holder may expose a write that this disk
// lacks.
func TestHolderWaitsForTheDiskOfADurableMaster(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	patience := []string{"sentinel down-after-milliseconds mymaster 10000"} // the master and the holders must stay the same
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes", "enable-debug-command yes"}, patience)
	master := g.whole()
	g.write(master, "k", "synced")
	g.reads("k", "synced")
	harness.MustDo(t, harness.Local(master.Port), "DEBUG", "AOF-FLUSH-SLEEP", "30000000")
	if _, err := harness.Do(t, 300*time.Millisecond, harness.Local(master.Port), "SET", "k", "unsynced"); err == nil {
		t.Fatal("the master answered before its disk had the write")
	}
	if v, _ := harness.Do(t, 300*time.Millisecond, harness.Local(g.besides(master)[0].Port), "GET", "k"); v.Text == "unsynced" {
		t.Error("a replica shows the write")
	}
	master.Kill()
}
