package backend_test

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// keptOut makes sure that a node cannot start because the directory is in use.
func keptOut(t *testing.T, dir string, flags ...string) {
	t.Helper()
	err := run(t, flags...)
	if err == nil || !strings.Contains(err.Error(), dir+" is in use by another process") || !strings.Contains(err.Error(), "set dir") {
		t.Errorf("a start with %v: %v; want that %s is in use", flags, err, dir)
	}
}

// No other node may use the directory of a group's node, whichever starts first.
func TestOneProcessHasTheDirectoryOfAGroupsNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	p := life(t, dir, "--managed", "yes")
	keptOut(t, dir, "--dir", dir, "--managed", "yes")
	keptOut(t, dir, "--dir", dir)
	p.stop()
	alone := life(t, dir, "--managed", "no")
	keptOut(t, dir, "--dir", dir, "--managed", "yes")
	alone.stop()
	life(t, dir, "--managed", "yes")
}

// Nodes without a group may share a directory, as redis-servers may, but not the directory of their
// append-only files. No group adopts a node that shares its directory.
func TestNodesWithoutAGroupShareADirectory(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	log := filepath.Join(dir, "appendonlydir")
	p := life(t, dir, "--appendonly", "yes")
	q := life(t, dir)
	keptOut(t, log, "--dir", dir, "--appendonly", "yes")
	if err := q.attempt("CONFIG SET appendonly yes").Text; !strings.Contains(err, log+" is in use") {
		t.Errorf("appendonly was switched on: %q", err)
	}
	q.group("ERR a node of a group needs a directory of its own", "SEAL g 1")
	if q.nodeID() != "" {
		t.Error("it has a lasting id, and no group")
	}
	p.stop()
	q.group("", "SEAL g 1")
	keptOut(t, dir, "--dir", dir)
}

// CONFIG SET dir refuses a directory that another node has locked. After a change the old directory
// is free.
func TestChangedDirectoryIsLocked(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	home, taken, free := t.TempDir(), t.TempDir(), t.TempDir()
	p := life(t, home, "--managed", "yes", "--enable-protected-configs", "yes")
	p.group("", "SEAL g 7")
	life(t, taken, "--managed", "yes")
	if err := p.attempt("CONFIG SET dir " + taken).Text; !strings.Contains(err, taken+" is in use") {
		t.Errorf("it went into another node's directory: %q", err)
	}
	p.must("CONFIG SET dir " + free)
	keptOut(t, free, "--dir", free)
	keptOut(t, home, "--dir", home)
	p.group("", "SEAL g 8")
	p.must("CONFIG SET dir " + home + "/")
	if there := life(t, free); there.fact("g 0 0 0", "promised-epoch") != "8" {
		t.Error("what the node had promised is not known in the directory that it was told to use")
	}
	p.stop()
	if p = life(t, home); p.fact("g 0 0 0", "promised-epoch") != "8" {
		t.Error("what the node had promised is not known where it started")
	}
}
