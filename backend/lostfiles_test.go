package backend_test

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/testkit"
)

// contents returns the files at or below path, by their base names.
func contents(t *testing.T, path string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(path, func(file string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[e.Name()], err = os.ReadFile(file)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return files
}

// A tampering does something to path. old is an earlier copy of it.
type tampering struct {
	do     func(path, old string) error
	brings bool // the content of old ends up at path
}

var tamperings = map[string]tampering{
	"deleted": {do: func(path, old string) error {
		return errors.Join(os.Rename(path, old+".gone"), os.RemoveAll(old+".gone"))
	}},
	"moved": {do: func(path, old string) error { return os.Rename(path, old+".moved") }},
	"replaced": {brings: true, do: func(path, old string) error {
		return unix.Renameat2(unix.AT_FDCWD, old, unix.AT_FDCWD, path, unix.RENAME_EXCHANGE) // the node would fill a gap
	}},
	"overwritten": {brings: true, do: func(path, old string) error {
		content, err := os.ReadFile(old)
		return errors.Join(err, os.WriteFile(path, content, 0o600))
	}},
}

var (
	logFlags      = []string{"--appendonly", "yes", "--save", ""}
	snapshotFlags = []string{"--save", "3600 1000"}
)

// tamper grows a node, and tampers with its file that matches pattern. It returns the node and the files that it has put there.
func tamper(t *testing.T, pattern string, flags []string, how tampering) (p *process, brought map[string][]byte) {
	t.Helper()
	p = grown(t, flags...)
	p.must("SAVE")
	testkit.Eventually(t, "the files are written", func() bool {
		return len(p.files("setup")) == 1 && len(p.files("comparison")) == 1 && len(p.files(pattern)) == 1
	})
	for _, name := range []string{"setup", "comparison", "alone"} { // a file is visible before its write has ended
		if p.node.Files.Disturbed(filepath.Join(p.dir, name)) {
			t.Fatalf("%s is not as the node has left it", name)
		}
	}
	path := p.files(pattern)[0]
	relative, _ := filepath.Rel(p.dir, path)
	old := filepath.Join(copied(t, p.dir), relative)
	if how.brings {
		brought = contents(t, old)
	}
	p.mustAll("SET later v", "SAVE", "SET unsaved v")
	if err := how.do(path, old); err != nil {
		t.Fatal(err)
	}
	return p, brought
}

// wantAside checks that the node has set the files aside unchanged.
func (p *process) wantAside(files map[string][]byte) {
	p.t.Helper()
	kept := map[string][]byte{}
	for _, dir := range p.files("unused-*") {
		maps.Copy(kept, contents(p.t, dir))
	}
	for name, content := range files {
		if got, ok := kept[name]; !strings.HasPrefix(name, ".") && (!ok || !bytes.Equal(got, content)) {
			p.t.Errorf("%s was not set aside as it was; there are %q", name, slices.Sorted(maps.Keys(kept)))
		}
	}
	if len(files) == 0 && len(kept) > 0 {
		p.t.Errorf("the node has set its own files aside: %q", slices.Sorted(maps.Keys(kept)))
	}
}

// isRestored reports whether the node says that it has noticed a loss, and has no work left.
func (p *process) isRestored() bool {
	return strings.Contains(p.must("INFO everything").Text, "written what it needs again") && p.persistence("aof_rewrite_in_progress") == "0" &&
		p.persistence("aof_rewrite_scheduled") == "0" && len(p.files("setup"))+len(p.files("node-id"))+len(p.files("epoch")) == 3
}

// Whatever happens to a file of a running node, a crash afterwards loses neither the data nor the identity.
func TestLostFilesAreWrittenAgain(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	var cases sync.WaitGroup // they mostly wait for the node's next look, so all run at once
	defer cases.Wait()
	for _, file := range []struct {
		pattern string
		flags   []string
		folder  bool
	}{
		{"appendonlydir/*.incr.aof", logFlags, false},
		{"appendonlydir/*.base.rdb", logFlags, false},
		{"appendonlydir/*.manifest", logFlags, false},
		{"appendonlydir", logFlags, true},
		{"dump.rdb", snapshotFlags, false},
		{"node-id", logFlags, false},
		{"epoch", logFlags, false},
		{"setup", logFlags, false},
		{"alone", logFlags, false},
		{"comparison", logFlags, false},
		{".", logFlags, true},
		{".", snapshotFlags, true},
	} {
		for way, how := range tamperings {
			if file.folder && way == "overwritten" {
				continue
			}
			cases.Go(func() {
				t.Run(filepath.Base(file.pattern)+" "+way, func(t *testing.T) { survivesTampering(t, file.pattern, file.flags, how) })
			})
		}
	}
}

func survivesTampering(t *testing.T, pattern string, flags []string, how tampering) {
	p, brought := tamper(t, pattern, flags, how)
	if pattern == "." && slices.Equal(flags, logFlags) {
		delete(brought, "dump.rdb") // the node does not depend on it, so it stays until the next save
	}
	if slices.Equal(flags, logFlags) { // a snapshot may be written before this
		p.must("SET meanwhile v")
	}
	testkit.Eventually(t, "the node has written new files", func() bool {
		return p.isRestored() && len(p.files(pattern)) == 1 && len(p.files("dump.rdb"))+len(p.files("appendonlydir/*.manifest")) > 0
	})
	p.wantAside(brought)
	keptOut(t, p.dir, "--dir", p.dir, "--managed", "yes")
	q := life(t, crashed(t, p.dir), flags...)
	if got, want := q.must("DEBUG DIGEST").Text, p.must("DEBUG DIGEST").Text; got != want {
		t.Error("after a crash the node has other data")
	}
	if q.nodeID() != p.nodeID() || q.fact("g 0 0 0", "promised-epoch") != "1" {
		t.Error("after a crash the node has another identity")
	}
}

// A write or a shutdown may come before the node has looked at its files.
func TestLostFilesAreNoticedBeforeAWrite(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		pattern, command string
		flags            []string
	}{
		"rewrite":         {"appendonlydir", "BGREWRITEAOF", logFlags},
		"save":            {"dump.rdb", "SAVE", snapshotFlags},
		"final save":      {"dump.rdb", "PING", snapshotFlags},
		"shutdown":        {"appendonlydir", "PING", logFlags},
		"whole directory": {".", "PING", append(logFlags[:2:2], snapshotFlags...)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p, brought := tamper(t, tc.pattern, tc.flags, tamperings["replaced"])
			if _, err := p.data.Do(t.Context(), tc.command); err != nil && !strings.Contains(err.Error(), "already in progress") { // the node may look first
				t.Fatal(err)
			}
			testkit.Eventually(t, "no rewrite runs", func() bool { return p.persistence("aof_rewrite_in_progress") == "0" })
			digest, incarnation := p.must("DEBUG DIGEST").Text, p.incarnation()
			p.stop()
			p.wantAside(brought)
			if p = life(t, p.dir, tc.flags...); p.must("DEBUG DIGEST").Text != digest || p.incarnation() != incarnation {
				t.Error("the restart has changed the data or the incarnation")
			}
		})
	}
}

// A crash during the rewrite must not find an old copy in the place of the node's file.
func TestOverwrittenFileLeavesBeforeTheRewriteEnds(t *testing.T) {
	t.Parallel()
	p := grown(t, logFlags...)
	p.must("CONFIG SET rdb-key-save-delay 30000000")
	file, old := p.files("appendonlydir/*.incr.aof")[0], []byte("#old\r\n")
	if err := os.WriteFile(file, old, 0o600); err != nil {
		t.Fatal(err)
	}
	p.must("SET meanwhile v")
	testkit.Eventually(t, "the file is set aside", func() bool { return len(p.files("unused-aof-*/*.incr.aof")) == 1 })
	if p.persistence("aof_rewrite_in_progress") == "0" && p.persistence("aof_rewrite_scheduled") == "0" {
		t.Error("the file has stayed until the end of the rewrite")
	}
	p.wantAside(map[string][]byte{filepath.Base(file): old})
	p.must("CONFIG SET rdb-key-save-delay 0")
	p.must("CONFIG SET appendonly no")
}

// A program that keeps replacing a file must not fill the disk, and still loses none of its files.
func TestFilesAreSetAsideUpToALimit(t *testing.T) {
	t.Parallel()
	const limit = 32
	p := grown(t, "--save", "")
	file := filepath.Join(p.dir, "dump.rdb")
	p.must("SAVE")
	for i := range limit + 1 {
		if err := os.WriteFile(file, []byte("foreign"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ask(t, p.data, "SAVE"); (err != nil) != (i == limit) {
			t.Fatalf("after %d replacements SAVE answers %v", i+1, err)
		}
	}
	aside := p.files("unused-rdb-*")
	if got := contents(t, file)["dump.rdb"]; len(aside) != limit || string(got) != "foreign" {
		t.Fatalf("there are %d directories, and the file has %q", len(aside), got)
	}
	if err := os.RemoveAll(aside[0]); err != nil {
		t.Fatal(err)
	}
	p.must("SAVE")
}

// A directory that is moved back later lacks writes, so it must not vouch for them.
func TestMovedDirectoryLosesItsEvidence(t *testing.T) {
	t.Parallel()
	p, moved := grown(t, logFlags...), filepath.Join(t.TempDir(), "moved")
	testkit.Eventually(t, "it has evidence", func() bool { return len(p.files("alone")) == 1 })
	if err := os.Rename(p.dir, moved); err != nil {
		t.Fatal(err)
	}
	p.stop()
	if _, ok := contents(t, moved)["alone"]; ok {
		t.Error("the evidence is still there")
	}
}

// Redis servers may share a snapshot file, and so may nodes without a group.
func TestSharedSnapshotIsNotSetAside(t *testing.T) {
	t.Parallel()
	p := begin(t, t.TempDir(), snapshotFlags...).loaded()
	q := begin(t, p.dir, snapshotFlags...).loaded()
	for _, node := range []*process{p, q, p} {
		node.must("SAVE")
	}
	p.wantAside(nil)
}

func TestAnotherNameOfTheDirectoryMakesNoFileForeign(t *testing.T) {
	t.Parallel()
	p, link := grown(t, "--enable-protected-configs", "yes"), filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(p.dir, link); err != nil {
		t.Fatal(err)
	}
	p.must("CONFIG SET dir " + link)
	p.group("", "SEAL g 2")
	p.stop()
	p.wantAside(nil)
}
