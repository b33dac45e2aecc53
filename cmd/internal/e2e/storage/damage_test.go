package storage

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The master's file loses its end, so the failover seems safe. Only the replica that returns last knows of the loss.
func TestLossThatOnlyAReplicaKnowsIsAnnounced(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	g := newNomads(t, client.Options{}, []string{"appendonly yes", "appendfsync always", "write-acks-durable yes"}, nil)
	master := g.whole()
	replicas := slices.DeleteFunc(slices.Clone(g.nodes), func(n *harness.Service) bool { return n == master })
	late, intact := replicas[0], replicas[1]
	g.awaitField("holdfast_write_acks", func(n int) bool { return n == 1 }, master)
	g.stop(late)
	g.write(master, "before", "kept")
	files, _ := filepath.Glob(filepath.Join(master.Dir(), "appendonlydir", "*.incr.aof"))
	file := slices.Max(files)
	before, err := os.Stat(file)
	if err != nil {
		t.Fatal(err)
	}
	g.write(master, "after", "lost")
	harness.MustDo(t, harness.Local(intact.Port), "GET", "after") // waits until the replica knows that it is confirmed
	g.write(master, "last", "lost")                               // and until that is in its file
	for _, s := range slices.Concat(g.sentinels, []*harness.Service{master, intact}) {
		s.Kill()
	}
	if err := os.Truncate(file, before.Size()); err != nil {
		t.Fatal(err)
	}
	for _, s := range slices.Concat(g.sentinels, []*harness.Service{master, late}) {
		s.Start(t)
	}
	g.servingAmong(master, late)
	intact.Start(t)
	for _, s := range g.sentinels {
		s.AwaitLog(t, harness.Local(intact.Port)+" discarded acknowledged writes")
	}
}
