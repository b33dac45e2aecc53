package main_test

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
)

func (g *nomads) besides(s *service) []*service {
	return slices.DeleteFunc(slices.Clone(g.nodes), func(n *service) bool { return n == s })
}

// awaitField waits until a number in the INFO of one of the nodes is as wanted, and returns that node.
func (g *nomads) awaitField(field string, wanted func(int) bool, nodes ...*service) (found *service) {
	g.t.Helper()
	await(g.t, 30*time.Second, field+" is as wanted", func() error {
		var seen []string
		for _, found = range nodes {
			info, _ := g.do(found, "INFO", "everything")
			if n, err := strconv.Atoi(infoField(info, field)); err == nil && wanted(n) {
				return nil
			}
			seen = append(seen, infoField(info, field))
		}
		return fmt.Errorf("it is %q", seen)
	})
	return found
}

// servingAmong waits until one of the nodes serves as the master.
func (g *nomads) servingAmong(nodes ...*service) *service {
	g.t.Helper()
	return g.awaitField("holdfast_serving", func(n int) bool { return n == 1 }, nodes...)
}

// burst writes so many megabytes into the stream, and little into the data.
func (g *nomads) burst(master *service, megabytes int) {
	g.t.Helper()
	for range 4 * megabytes {
		g.write(master, "filler", strings.Repeat("x", 256<<10))
	}
}

// fullResyncs counts those that the nodes have begun so far, over all their restarts.
func (g *nomads) fullResyncs() (count int) {
	g.t.Helper()
	for _, n := range g.nodes {
		log, err := os.ReadFile(n.log)
		if err != nil {
			g.t.Fatal(err)
		}
		count += strings.Count(string(log), "Full resync from master")
	}
	return count
}

// A replica restarts, and then the master. Each misses more than repl-backlog-size and maxmemory.
func TestCleanRestartsNeedNoFullResync(t *testing.T) {
	t.Parallel()
	for _, files := range []string{"appendonly yes", "save 3600 1"} {
		t.Run(files, func(t *testing.T) {
			t.Parallel()
			g := newNomads(t, client.Options{}, []string{files, "maxmemory 10mb", "maxmemory-policy allkeys-lru"}, nil)
			g.write(g.whole(), "never evicted", "1")
			before := g.fullResyncs()
			master := g.whole()
			for _, n := range []*service{g.besides(master)[0], master} {
				n.p.Stop(t.Context(), 20*time.Second)
				g.burst(g.servingAmong(g.besides(n)...), 12)
				n.start(t)
				g.write(g.whole(), "restarted", n.name)
				g.reads("restarted", n.name)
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
	t.Parallel()
	for _, bound := range []string{"1gb", "0"} {
		t.Run("repl-backlog-max-size "+bound, func(t *testing.T) {
			t.Parallel()
			g := newNomads(t, client.Options{}, []string{`save ""`, "repl-backlog-max-size " + bound}, nil)
			master := g.whole()
			ahead, behind := g.besides(master)[0], g.besides(master)[1]
			for i := range 20 {
				g.write(master, fmt.Sprint(i), "1")
			}
			mustDo(t, local(ahead.port), "CONFIG", "SET", "rdb-key-save-delay", "20000000")
			behind.p.Signal(syscall.SIGSTOP)
			g.burst(master, 24) // more than the sockets hold
			master.kill()
			behind.p.Signal(syscall.SIGCONT)
			g.write(ahead, "after", "1")
			if bound == "0" {
				g.sentinels[0].says(t, "+write-acks-degraded", "still loading: "+local(behind.port))
				return
			}
			awaitKey(t, local(behind.port), "after", "1")
			g.awaitField("sync_full", func(n int) bool { return n == 0 }, ahead)
		})
	}
}

// A master that takes minutes to save is replaced meanwhile, long before down-after.
func TestMasterIsReplacedWhileItSaves(t *testing.T) {
	t.Parallel()
	g := newNomads(t, client.Options{}, []string{"save 3600 1", "repl-timeout 3600"}, nil)
	master := g.whole()
	for i := range 20 {
		g.write(master, fmt.Sprint(i), "1")
	}
	mustDo(t, local(g.sentinels[0].port), "SENTINEL", "SET", "mymaster", "down-after-milliseconds", "600000")
	mustDo(t, local(master.port), "CONFIG", "SET", "rdb-key-save-delay", "20000000")
	master.p.Signal(syscall.SIGTERM)
	g.write(g.servingAmong(g.besides(master)...), "after", "1")
	master.kill()
}

// Everything loses power, and one replica never returns. The old master's disk has every answered write.
func TestPowerCutWithOneReplicaMissing(t *testing.T) {
	t.Parallel()
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes"}, nil)
	master := g.whole()
	g.write(master, "answered", "1")
	g.reads("answered", "1")
	for _, s := range slices.Concat(g.sentinels, g.nodes) {
		s.kill()
	}
	g.nodes = g.besides(g.besides(master)[0])
	for _, s := range slices.Concat(g.nodes, g.sentinels) {
		s.start(t)
	}
	g.write(g.servingAmong(g.nodes...), "after", "1")
	g.reads("answered", "1")
	if lacks(g.sentinels[0].log, "+possible-loss") == nil {
		t.Error("a loss was announced")
	}
}

// Since the master's disk may stand in for a holder, no holder shows a write that this disk lacks.
func TestHolderWaitsForTheDiskOfADurableMaster(t *testing.T) {
	t.Parallel()
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes", "enable-debug-command yes"}, nil)
	master := g.whole()
	g.write(master, "k", "synced")
	g.reads("k", "synced")
	mustDo(t, local(master.port), "DEBUG", "AOF-FLUSH-SLEEP", "30000000")
	if _, err := do(t, 300*time.Millisecond, local(master.port), "SET", "k", "unsynced"); err == nil {
		t.Fatal("the master answered before its disk had the write")
	}
	if v, _ := do(t, 300*time.Millisecond, local(g.besides(master)[0].port), "GET", "k"); v.Text == "unsynced" {
		t.Error("a replica shows the write")
	}
	master.kill()
}
