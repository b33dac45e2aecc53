package storage

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A replica's lost disk is replaced by a copy of a running replica's disk. They count as separate
// holders: a write that only the copy confirmed survives the master, and no node is promoted
// before the copy was asked.
func TestCopiedDiskIsAnotherHolder(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	// The master must not be considered down during the burst of writes.
	patience := []string{"sentinel down-after-milliseconds mymaster 10000"}
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes"}, patience)
	master := g.whole()
	var replicas []*harness.Service
	for _, n := range g.nodes {
		if n != master {
			replicas = append(replicas, n)
		}
	}
	source, restored := replicas[0], replicas[1]
	g.write(master, "before", "1")
	restored.Kill()
	// A copy that spans the rewrite after the first resync could lack a file that its manifest names.
	g.awaitField("aof_rewrite_in_progress", func(n int) bool { return n == 0 }, source)
	harness.Await(t, 10*time.Second, "the disk is copied", func() error { // the source may rename a file meanwhile
		return errors.Join(os.RemoveAll(restored.Dir()), os.CopyFS(restored.Dir(), os.DirFS(source.Dir())))
	})
	restored.Start(t)
	master = g.whole()
	for _, name := range []string{"node-id", "incarnation"} {
		ids := map[string]string{}
		for _, n := range g.nodes {
			b, err := os.ReadFile(filepath.Join(n.Dir(), name))
			id, _, _ := strings.Cut(string(b), ",")
			if other := ids[id]; err != nil || other != "" {
				t.Errorf("%s and %s share %s in %s (%v)", other, n.Name, id, name, err)
			}
			ids[id] = n.Name
		}
	}

	source.Process.Signal(syscall.SIGSTOP)
	for range 24 { // more than the sockets hold for the source
		g.write(master, "filler", strings.Repeat("x", 1<<20))
	}
	g.write(master, "after", "2")
	restored.Process.Signal(syscall.SIGSTOP)
	master.Kill()
	source.Process.Signal(syscall.SIGCONT)
	for _, s := range g.sentinels {
		s.AwaitLog(t, "promotion = safe: waiting for replicas")
	}
	restored.Process.Signal(syscall.SIGCONT)
	master.Start(t)
	g.whole()
	g.reads("after", "2")
}

// A second process on a node's directory, such as a new container while the old one is stopping,
// fails with an error that names the first process and says what to do.
func TestSecondProcessOnADirectory(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir := t.TempDir()
	first := harness.NewService(t, "node", dir, freeport.Port(t), "managed yes")
	first.Start(t)
	first.AwaitLog(t, "Ready to accept connections")
	_, said, status := harness.Execute(t, 20*time.Second, "node", "--port", fmt.Sprint(freeport.Port(t)), "--dir", first.Dir(), "--managed", "yes")
	if want := fmt.Sprintf("%s is in use by process %d", first.Dir(), first.Process.PID); status != 1 || !strings.Contains(said, want) || !strings.Contains(said, "set dir") {
		t.Errorf("status %d, %q; want %q", status, said, want)
	}
	first.Kill()
	second := harness.NewService(t, "node", dir, freeport.Port(t), "dir "+first.Dir(), "managed yes")
	second.Start(t) // at once: the kernel may not be done with the first
	second.AwaitLog(t, "Ready to accept connections")
}
