package backend_test

import (
	"fmt"
	"os"
	"testing"

	"holdfast/backend/netio/testkit"
)

func (p *process) nodeID() string { return p.fact("g 0 0 0", "node-id") }

// A node keeps its node ID when it restarts, and when its directory is renamed. A copy of the
// directory is another node, even if it replaces the original.
func TestNodeIDBelongsToOneDirectory(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	p := life(t, t.TempDir(), "--managed", "yes")
	id := p.nodeID()
	if len(id) != 40 {
		t.Fatalf("the id is %q", id)
	}
	backup := copied(t, p.dir)
	p.stop()
	if p = life(t, p.dir, "--managed", "yes"); p.nodeID() != id {
		t.Error("a restart changed it")
	}
	p.stop()
	moved := p.dir + "-moved"
	if err := os.Rename(p.dir, moved); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(moved) })
	if p = life(t, moved, "--managed", "yes"); p.nodeID() != id {
		t.Error("a move changed it")
	}
	restored := life(t, backup, "--managed", "yes")
	second := restored.nodeID()
	if second == id || len(second) != 40 {
		t.Errorf("a copy goes by %q, the original by %q", second, id)
	}
	restored.stop()
	if restored = life(t, backup, "--managed", "yes"); restored.nodeID() != second {
		t.Error("the copy did not keep its own id")
	}
}

// A node gets its node ID when a group adopts it.
func TestNodeIDComesWithTheGroup(t *testing.T) {
	t.Parallel()
	p := life(t, t.TempDir())
	if id := p.nodeID(); id != "" {
		t.Errorf("a node without a group goes by %q", id)
	}
	p.group("", "SEAL g 1")
	id := p.nodeID()
	if hello := p.must("HOLDFAST HELLO 1").Pairs()["node-id"].Text; len(id) != 40 || hello != id {
		t.Errorf("PROBE says %q, HELLO %q", id, hello)
	}
}

// A copy of a holder's disk that was made below the file system uses the holder's names, until the
// master sees both.
func TestDiskCloneTakesNamesOfItsOwn(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	flags := []string{"--appendonly", "yes", "--appendfsync", "always", "--write-acks-durable", "yes"}
	all := found(t, 2, 1, flags...)
	m, holder := all[0], all[1]
	m.must("SET k v")
	clone := life(t, crashed(t, holder.dir), flags...)
	names := func(p *process) string { return p.incarnation() + " " + p.nodeID() }
	was := names(holder)
	if names(clone) != was {
		t.Fatalf("the clone goes by %s, the holder by %s", names(clone), was)
	}
	clone.group("", fmt.Sprintf("FOLLOW g 1 127.0.0.1 %d", m.port))
	testkit.Eventually(t, "the clone follows", func() bool { return clone.fact("g 1 0 0", "link") == "up" })
	for _, p := range []*process{holder, m} {
		if clone.incarnation() == p.incarnation() || clone.nodeID() == p.nodeID() {
			t.Errorf("the clone goes by %s, another node by %s", names(clone), names(p))
		}
	}
	if names(holder) != was {
		t.Error("the holder has lost its names")
	}
	renewed := names(clone)
	if again := life(t, crashed(t, clone.dir), flags...); names(again) != renewed {
		t.Errorf("after a crash the clone goes by %s, before it by %s", names(again), renewed)
	}
}

// If two copies have sealed the same epoch, the sentinels tell them apart: one of them takes new
// names.
func TestSealedCopyIsRenamed(t *testing.T) {
	t.Parallel()
	p := life(t, t.TempDir(), "--managed", "yes")
	p.group("", "SEAL g 1")
	id, incarnation := p.nodeID(), p.incarnation()
	sealed := p.group("", "SEAL g 1 RENAME").Pairs()
	if now := sealed["incarnation"].Text; now == incarnation || now != p.incarnation() || p.nodeID() == id {
		t.Errorf("it answers as %q, and goes by %q and %q", now, p.incarnation(), p.nodeID())
	}
	p.group("", "PROMOTE g 1 "+p.runID()+" 1 0")
	incarnation = p.incarnation()
	p.group("", "SEAL g 1 RENAME")
	if p.incarnation() != incarnation {
		t.Error("a master took another name in its epoch")
	}
}
