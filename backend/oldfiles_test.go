package backend_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// files returns the content of a stopped node's directory.
func (n *savingNode) files() map[string][]byte {
	all := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(n.home), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			all[name], err = os.ReadFile(filepath.Join(n.home, name))
		}
		return err
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return all
}

// putFiles gives a stopped node's directory this content. Like the snapshot of a disk, it keeps the inodes.
func (n *savingNode) putFiles(all map[string][]byte) {
	var err error
	for name := range n.files() {
		if _, stays := all[name]; !stays {
			err = errors.Join(err, os.Remove(filepath.Join(n.home, name)))
		}
	}
	for name, content := range all {
		path := filepath.Join(n.home, name)
		if old, missing := os.ReadFile(path); missing != nil || string(old) != string(content) {
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, content, 0o600))
		}
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// Node 2 returns with the files of the step KEEP. RETURN stands for each way in which it can.
func TestAnOldFileRestoresNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, story := range map[string]string{
		"rights":           "KEEP; 012 reload a:1,off; RETURN; = not-in-force; 2 lead; = not-in-force; 2 applied a:1,off; =",
		"a password":       "KEEP; 012 reload a:2; RETURN; = a:2 not-in-force; 2 ignored a:1; 2 lead; 2 ignored a:1,-keys; = a:2 not-in-force; 2 applied a:2; = a:2",
		"a deleted user":   "012 reload a:1 b:1; KEEP; 012 reload a:1; RETURN; 2 lead; = a:1 not-in-force; 2 applied a:1; = a:1; 2 applied a:1 b:1; = a:1 b:1 users-differ",
		"a later deletion": "KEEP; 012 reload a:1 b:1; RETURN; = a:1 b:1 not-in-force; 01 reload a:1; = a:1",
		"the master":       "KEEP; 2 lead; 012 reload a:2; 0 lead; RETURN; = a:2 not-in-force; 2 lead; 2 applied a:1 b:1; = a:2 b:1 not-in-force users-differ",
		"its own edit":     "KEEP; 2 reload a:1 b:1; 2 stop; 2 roll-back; 2 start; = a:1 b:1 not-in-force; HOLDFAST CONFIG RESET user:b; = a:1",
		"a wanted line":    "KEEP; 012 reload a:2; RETURN; = a:2 not-in-force; 01 reload a:1; = a:1",
		"an unread edit":   "2 stop; 2 edit a:1 b:1; 2 snapshot; 2 start; = a:1 b:1 users-differ; 2 reload a:1; RETURN; = a:1 not-in-force",
		"a save":           "KEEP; 012 reload a:2; RETURN; 2 lead; ACL SETUSER b on +@all >1; SAVE; 0 lead; = a:2 b:1 not-in-force",
		"a restart":        "KEEP; 012 reload a:2; RETURN; = a:2 not-in-force; 2 lead; 012 stop; 2 start; 2 lead; 01 start; = a:2 not-in-force",
	} {
		for file, way := range map[string]string{"users.acl": "roll-back", "redis.conf": "restore"} {
			t.Run(name+", "+file, func(t *testing.T) {
				t.Parallel()
				save := map[string]string{"users.acl": "ACL SAVE", "redis.conf": "CONFIG REWRITE"}[file]
				steps := strings.NewReplacer("SAVE", save, "KEEP", "2 stop; 2 snapshot; 2 start", "RETURN", "2 stop; 2 "+way+"; 2 start").Replace(story)
				newFiledGroup(t, file).tell(steps)
			})
		}
	}
}

// Without its versions, the node would seem set back at its next start, and the group would ignore the edit.
func TestAnEditCountsAfterTheVersionsWereDeleted(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	g := newFiledGroup(t, "users.acl")
	if err := os.Remove(filepath.Join(g.nodes[2].home, "user-versions")); err != nil {
		t.Fatal(err)
	}
	g.tell("2 stop; 2 edit a:1,off; 2 start; = users-differ")
}

// An old directory may be copied over that of a running node. The node's versions must not vouch for its users.
func TestReplacedVersionsMakeTheFilesOld(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, story := range map[string]string{"a start": "2 stop; 2 start", "a reload": "2 ignored a:1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newFiledGroup(t, "users.acl")
			old := contents(t, filepath.Join(g.nodes[2].home, "user-versions"))
			g.tell("012 reload a:2; = a:2; 2 edit a:1")
			g.nodes[2].edit("user-versions", string(old["user-versions"]))
			g.tell(story + "; = a:2 not-in-force; 2 applied a:2; = a:2; 2 applied a:2 b:1; = a:2 b:1 users-differ")
		})
	}
}

// Before a restarted node has caught up, it cannot tell whether it was set back.
func TestAReloadBeforeTheCatchUpPromisesNothing(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, story := range map[string]string{
		"set back":  "2 stop; 2 snapshot; 2 start; 012 reload a:2; 2 stop; 2 roll-back; 2 start-alone; 2 unconfirmed a:1 b:1; 2 follow; = a:2 not-in-force; 2 ignored a:1 b:1",
		"restarted": "2 stop; 2 start-alone; 2 applied a:1; 2 unconfirmed a:1 b:1; 2 unconfirmed a:1 b:1; 2 follow; = a:1 b:1 users-differ; 2 applied a:1 b:1",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newFiledGroup(t, "users.acl").tell(story)
		})
	}
}

func TestDamagedVersionsMakeTheFilesOld(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	g := newFiledGroup(t, "users.acl")
	g.tell("2 stop")
	g.nodes[2].edit("user-versions", "{")
	g.tell("2 edit a:2; 2 start; = a:1 not-in-force; 2 applied a:1; = a:1; 2 applied a:2; = a:1 a:2 users-differ")
	if text := g.nodes[2].journaled(protocol.KindDamagedFile); !strings.Contains(text, "user-versions") {
		t.Errorf("the history says %q", text)
	}
}

func TestFilesOfMachinesWithoutAHistory(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, story := range map[string]string{
		"an old password": "012 reload a:2; 1 lead; 2 stop; 2 empty a:1; 2 start; = a:2 not-in-force; 2 lead; 2 refuses ACL LOAD; 2 applied a:2 b:1; = a:2 b:1 users-differ",
		"a new password":  "2 stop; 2 empty a:2 b:1; 2 start; = a:1 a:2 b:1 users-differ users-differ; 2 applied a:2,off b:1; = b:1 users-differ users-differ",
		"a new machine":   "012 reload a:2; + a:1; = a:2 not-in-force; 3 applied a:2,off; = users-differ",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			newFiledGroup(t, "users.acl").tell(story)
		})
	}
}
