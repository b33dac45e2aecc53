package backend_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// setUpAs gives a master a key, a user and a function library of this name, and a setting.
func (p *process) setUpAs(name string) {
	p.mustAll("SET k "+name, "ACL DELUSER old", "FUNCTION FLUSH", fmt.Sprintf("CONFIG SET maxmemory %d0gb", len(name)))
	doAll(p.t, p.data, []string{"FUNCTION", "LOAD", "#!lua name=" + name + "\nredis.register_function('f', function() return '\xff' end)"})
	p.must("ACL SETUSER " + name + " on >p")
}

func (p *process) setupAndFunctions() string { return setupOf(p.t, p) + p.must("FUNCTION DUMP").Text }

func (p *process) fileText(name string) string {
	text, _ := os.ReadFile(filepath.Join(p.dir, name))
	return string(text)
}

// replaceDataFiles stops a node, and does what recovery.md says for a very large data set.
func (p *process) replaceDataFiles(snapshot string) {
	p.stop()
	if err := errors.Join(os.RemoveAll(filepath.Join(p.dir, "appendonlydir")), os.WriteFile(filepath.Join(p.dir, "dump.rdb"), []byte(snapshot), 0o600)); err != nil {
		p.t.Fatal(err)
	}
}

func TestOperatorsSnapshotChangesOnlyTheData(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name, appendOnly string
		foreign          bool   // the snapshot is from a server outside the group
		left             bool   // the node's own snapshot stays in place
		kept             string // replaces the file "setup"
		wantOld          bool
	}{
		{name: "of the group", appendOnly: "yes"},
		{name: "of the group, without appendonly", appendOnly: "no"},
		{name: "foreign", appendOnly: "yes", foreign: true},
		{name: "foreign, without appendonly", appendOnly: "no", foreign: true},
		{name: "the node's own", appendOnly: "no", left: true},
		{name: "damaged record", appendOnly: "yes", kept: "g:*3\r\n", wantOld: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			flags := []string{"--managed", "yes", "--appendonly", c.appendOnly}
			p := begin(t, t.TempDir(), flags...).loadedAsMember()
			p.leadAlone(1)
			source := p
			if c.foreign {
				source = begin(t, t.TempDir())
			}
			source.setUpAs("old")
			source.must("SAVE")
			snapshot, want := source.fileText("dump.rdb"), source.setupAndFunctions()
			if p.setUpAs("current"); !c.wantOld {
				want = p.setupAndFunctions()
			}
			if c.left {
				p.stop()
			} else {
				p.replaceDataFiles(snapshot)
			}
			if c.kept != "" {
				if err := os.WriteFile(filepath.Join(p.dir, "setup"), []byte(c.kept), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for epoch := 2; epoch <= 3; epoch++ { // these nodes save no snapshot when they stop
				p = begin(t, p.dir, flags...).loadedAsMember()
				p.leadAlone(epoch)
				if got, key := p.setupAndFunctions(), p.must("GET k").Text; got != want || key != "old" {
					t.Errorf("epoch %d has the key %q and\n%q\nwant\n%q", epoch, key, got, want)
				}
				p.stop()
			}
		})
	}
}

// Running nodes store their setup. It leaves the position of an old snapshot alone, so a replica continues from there.
func TestReplicaWithOperatorsSnapshot(t *testing.T) {
	t.Parallel()
	all := found(t, 3, 1)
	m, r := all[0], all[1]
	stored := func(text string) {
		for _, p := range all {
			testkit.Eventually(t, "the file has "+text, func() bool { return strings.Contains(p.fileText("setup"), text) })
		}
	}
	m.setUpAs("old")
	m.mustAll("SAVE", "FUNCTION DELETE old")
	m.setUpAs("current")
	stored("current")
	m.must("ACL SETUSER latest")
	stored("latest")

	r.replaceDataFiles(m.fileText("dump.rdb"))
	partial := m.info("sync_partial_ok")
	r = begin(t, r.dir, "--managed", "yes").loadedAsMember()
	r.followIn(1, m)
	settle(t, m, r)
	if got, want := r.setupAndFunctions(), m.setupAndFunctions(); got != want || m.info("sync_partial_ok") == partial {
		t.Errorf("after %s partial resyncs the replica has\n%q\nwant\n%q", m.info("sync_partial_ok"), got, want)
	}
}

// A replica that has the same old data gets the kept setup and functions from the stream.
func TestKeptSetupReachesTheReplicas(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	all[0].setUpAs("old")
	all[0].must("SAVE")
	all[0].setUpAs("current")
	snapshot, want := all[0].fileText("dump.rdb"), all[0].setupAndFunctions()
	for i, p := range all {
		p.replaceDataFiles(snapshot)
		if i == 1 && os.Remove(filepath.Join(p.dir, "setup")) != nil {
			t.Fatal("the replica has kept nothing")
		}
		all[i] = begin(t, p.dir, "--managed", "yes").loadedAsMember()
	}
	takesOver(t, all[0], 2, all[1])
	settle(t, all[0], all[1])
	if got, full := all[1].setupAndFunctions(), all[0].info("sync_full"); got != want || full != "0" {
		t.Errorf("after %s full resyncs the replica has\n%q\nwant\n%q", full, got, want)
	}
}

// After a crash, or a time under 0.3.0, the data is newer than the file.
func TestOutdatedKeptSetupIsIgnored(t *testing.T) {
	t.Parallel()
	flags := []string{"--managed", "yes", "--appendonly", "yes"}
	p := begin(t, t.TempDir(), flags...).loadedAsMember()
	p.leadAlone(1)
	p.must("ACL SETUSER early on >old")
	testkit.Eventually(t, "the user is kept", func() bool { return strings.Contains(p.fileText("setup"), "early") })
	outdated := p.fileText("setup")
	p.mustAll("ACL SETUSER early resetpass >new", "SET k v")
	want := p.setupAndFunctions()
	p.stop()
	if err := os.WriteFile(filepath.Join(p.dir, "setup"), []byte(outdated), 0o600); err != nil {
		t.Fatal(err)
	}
	p = begin(t, p.dir, flags...).loadedAsMember()
	if p.leadAlone(2); p.setupAndFunctions() != want {
		t.Errorf("the node has\n%q\nwant\n%q", p.setupAndFunctions(), want)
	}
}
