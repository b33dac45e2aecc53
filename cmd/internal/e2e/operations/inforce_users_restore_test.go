package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// userBackup is one moment of the group, in each form that can be restored.
type userBackup struct {
	dir      string // has a copy of the master's directory, and a snapshot; it is also the value of the key "moment"
	position string // in the store
	users    accounts
	open     []string
}

var storedPosition = regexp.MustCompile(`\d+-[0-9a-f]+@\d+`)

func (g *userGroup) backUp() {
	master, b := g.leader(), &userBackup{dir: g.t.TempDir(), users: g.rule.commanded()}
	for name := range g.open {
		b.open = append(b.open, name)
	}
	g.send(master, "proxy", "SET", "moment", b.dir)
	harness.Await(g.t, 20*time.Second, "the backup has a snapshot", func() error {
		said, status := master.tool("backup", "now")
		if b.position = storedPosition.FindString(said); status != 0 {
			return fmt.Errorf("%s", said)
		}
		return nil
	})
	master.run("cli", "--rdb", b.dir+"/backup.rdb")
	harness.Await(g.t, 20*time.Second, "the directory is copied", func() error { // a temporary file may vanish meanwhile
		g.must(os.RemoveAll(b.dir + "/node"))
		return os.CopyFS(b.dir+"/node", os.DirFS(master.dir+"/data/node"))
	})
	g.backup = b
}

// restore takes one of the roads to the last backup. The key "moment" shows that the data has returned.
func (g *userGroup) restore(road string, withUsers bool) {
	m, b := g.asked(), g.backup
	g.send(m, "proxy", "SET", "moment", "later")
	args := map[string][]string{
		"url":       {"backup", "restore", "file://" + g.store, "--to", b.position},
		"directory": {"backup", "restore", b.dir + "/node", "--force"},
		"snapshot":  {"cli", "--restore", b.dir + "/backup.rdb"},
	}[road]
	if args = append(args, "--replace"); road == "large" {
		args = []string{"cli", "--restore", g.restoreLarge(m), "--pattern", "no-such-key"}
	}
	if withUsers {
		m.run(append(args, "--users")...)
		g.noteRestoredUsers()
	} else if road != "large" {
		m.run(args...)
	}
	if got := g.send(m, "proxy", "GET", "moment").Text; got != b.dir {
		g.t.Fatalf("the restored key is %q, want %q", got, b.dir)
	}
}

func (g *userGroup) noteRestoredUsers() {
	for name, passwords := range g.backup.users {
		if name != "default" { // a restore leaves it out in a group with a password
			g.rule.command(name, passwords)
		}
	}
	for _, name := range g.backup.open {
		g.settle(name) // the model does not know what the backup has
	}
}

// restoreLarge follows "Restore a very large data set" in docs/recovery.md, and returns the snapshot's path.
func (g *userGroup) restoreLarge(at *userMachine) string {
	file := filepath.Join(g.t.TempDir(), "backup.rdb")
	harness.MustRun(g.t, harness.Program(), "backup", "restore", "file://"+g.store, "--to", g.backup.position, "--output", file)
	g.stopAll(false)
	for _, m := range g.all {
		for name := range strings.FieldsSeq("dump.rdb appendonlydir") {
			path := filepath.Join(m.dir, "data/node", name)
			if err := os.Rename(path, fmt.Sprint(path, ".old-", time.Now().UnixNano())); !os.IsNotExist(err) {
				g.must(err)
			}
		}
	}
	g.must(os.Link(file, at.dir+"/data/node/dump.rdb"))
	g.begin(g.all...)
	return file
}
