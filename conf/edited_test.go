package conf

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// editedNode is a node with a main file, an included file, and a setting that a command has changed.
type editedNode struct {
	*Settings[NodeConfig]
	t *testing.T
}

const beforeEdit = "include *.inc\r\nmaxclients 50\r\n"

func newEditedNode(t *testing.T) editedNode {
	t.Chdir(t.TempDir())
	write(t, "a.inc", "timeout 5\n")
	s, err := Load[NodeConfig](write(t, "redis.conf", beforeEdit), nil)
	n := editedNode{s, t}
	n.must(err)
	n.must(s.Put(Pair{"maxclients", "60"}))
	return n
}

func (n editedNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n editedNode) follow(port string) error {
	return errors.Join(n.Put(Pair{"replicaof", "127.0.0.1 " + port}), n.RewriteOnly("replicaof"))
}

func (n editedNode) refuses(file string, save func() error) {
	n.t.Helper()
	before, _ := ReadText("redis.conf")
	err := save()
	after, _ := ReadText("redis.conf")
	if !IsEdited(err) || !strings.Contains(err.Error(), file) || after != before {
		n.t.Fatalf("%v; the file has %q", err, after)
	}
	equal(n.t, "warnings", strings.Join(n.NotInForce(), "\n"), err.Error())
}

func TestRewriteRefusesEveryEditUntilAReload(t *testing.T) {
	edits := map[string]struct {
		file string
		make func(editedNode)
	}{
		"value":   {"redis.conf", func(n editedNode) { write(n.t, "redis.conf", strings.Replace(beforeEdit, "50", "70", 1)) }},
		"comment": {"redis.conf", func(n editedNode) { write(n.t, "redis.conf", beforeEdit+"# mine\r\n") }},
		"emptied": {"redis.conf", func(n editedNode) { write(n.t, "redis.conf", "") }},
		"link": {"redis.conf", func(n editedNode) {
			n.must(errors.Join(os.Remove("redis.conf"), os.Symlink(write(n.t, "other", "timeout 6\n"), "redis.conf")))
		}},
		"save undone":      {"redis.conf", func(n editedNode) { n.must(n.Rewrite(false)); write(n.t, "redis.conf", beforeEdit) }},
		"include changed":  {"a.inc", func(n editedNode) { write(n.t, "a.inc", "timeout 6\n") }},
		"include appeared": {"b.inc", func(n editedNode) { write(n.t, "b.inc", "timeout 6\n") }},
		"include vanished": {"a.inc", func(n editedNode) { n.must(os.Remove("a.inc")) }},
	}
	for name, e := range edits {
		for event, happen := range map[string]func(editedNode){
			"nothing":   func(editedNode) {},
			"failovers": func(n editedNode) { n.must(errors.Join(n.follow("1"), n.follow("2"))) },
			"failed reload": func(n editedNode) {
				_ = n.Reread(func(*NodeConfig, []Pair, []string) error { return os.ErrInvalid })
			},
		} {
			t.Run(name+"/"+event, func(t *testing.T) {
				n := newEditedNode(t)
				e.make(n)
				happen(n)
				n.refuses(e.file, func() error { return n.Rewrite(false) })
				n.must(n.Reread(func(_ *NodeConfig, changes []Pair, _ []string) error {
					return errors.Join(n.Put(changes...), n.follow("3")) // a failover during the reload is no edit
				}))
				equal(t, "warnings", len(n.NotInForce()), 0)
				n.must(errors.Join(n.Rewrite(false), n.follow("4"), n.Rewrite(false)))
			})
		}
	}
}

func TestSingleWritesKeepAnEditedLine(t *testing.T) {
	n := newEditedNode(t)
	write(t, "redis.conf", beforeEdit+"replicaof 127.0.0.1 9\r\n")
	set := func(text string) error { return n.RewriteFile(n.File(), Change{Key: "replicaof", Text: text}) }
	n.refuses("redis.conf", func() error { return n.follow("1") })
	n.refuses("redis.conf", func() error { return set("127.0.0.1 1") })
	n.must(errors.Join(set("127.0.0.1 9"), set("127.0.0.1 1"), n.CheckUnedited())) // as when components share a file
}

func TestRewriteKeepsAnEditThatAReloadLeftForARestart(t *testing.T) {
	n := newEditedNode(t)
	write(t, "redis.conf", "databases 32\ntimeout 9\n")
	n.must(errors.Join(n.Reread(func(*NodeConfig, []Pair, []string) error { return nil }), n.Rewrite(false)))
	got, _ := ReadText("redis.conf")
	equal(t, "file", got, "databases 32\ntimeout 9\n")
}

func TestAnEditDuringAWriteStays(t *testing.T) {
	n := newEditedNode(t)
	n.must(updateText("a.inc", ReadText, func(text string) (string, error) {
		write(t, "a.inc", "edited\n")
		return text + "added\n", nil
	}))
	got, _ := ReadText("a.inc")
	equal(t, "file", got, "edited\nadded\n")
}
