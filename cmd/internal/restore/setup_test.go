package restore

import (
	"crypto/sha1"
	"crypto/sha256"
	"fmt"
	"testing"

	"holdfast/cmd/internal/cli"
)

func rules(password, permissions string) string {
	return fmt.Sprintf("on #%x ~* resetchannels %s", sha256.Sum256([]byte(password)), permissions)
}

func TestUsers(t *testing.T) {
	s := startNode(t)
	s.do("ACL SETUSER ops on >now ~* +@all; ACL SETUSER repl on >now +psync; ACL SETUSER app on >now +get; ACL SETUSER newer on >now")
	var changes []string
	for _, name := range []string{"default", "ops", "repl", "app", "lost"} {
		changes = append(changes, "user|"+name+"|"+rules("then", "-@all +set (~x* +get)"))
	}
	snapshot := handmade(setupField(append(changes, "user|newer|")...))
	o := Options{Server: cli.Options{User: "ops", Password: "now"}}
	s.restores(snapshot, o, "(default, ops, repl, app, lost); --users")
	s.want("ACL GETUSER lost", "")

	o.Users = true
	s.restores(snapshot, o, "Left out the user default", "Left out the user ops", "Left out the user repl", "these users: app, lost")
	connect(t, s.addr).do("PING; AUTH ops now; AUTH repl now; AUTH newer now; AUTH app then; AUTH lost then; SET k v; GET x")

	s.do("ACL SETUSER ops -acl|setuser")
	o.Replace = true
	s.refuses(snapshot, o, "ACL SETUSER", "NOPERM")
}

func TestNamesOfUsersAreText(t *testing.T) {
	s, rights := startNode(t), rules("then", "+get")
	snapshot := handmade(setupField("user|jürgen|"+rights, "user|a\x1b[2Jb|"+rights))
	s.restores(snapshot, Options{}, `(jürgen, a\x1b[2Jb); --users`)
	s.restores(snapshot, Options{Users: true}, `these users: jürgen, a\x1b[2Jb`)
	connect(t, s.addr).do("AUTH jürgen then; AUTH a\x1b[2Jb then")
}

func TestKeepsAccess(t *testing.T) {
	const all = " ~* &* +@all"
	for _, c := range []struct {
		old, restored string
		want          bool
	}{
		{"on >a" + all, "on >a >b" + all, true},
		{"on nopass +get", "on nopass" + all, true},
		{"on >a" + all, "on >b" + all, false},
		{"on >a" + all, "off >a" + all, false},
		{"on >a" + all, "on >a" + all + " -psync", false},
		{"on >a" + all, "on nopass" + all, false},
		{"on nopass" + all, "on >a" + all, false},
		{"on >a +unknown", "on >a" + all, false},
	} {
		if keepsAccess(parseUser(c.old), parseUser(c.restored)) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestSettingsAndScripts(t *testing.T) {
	s := startNode(t)
	s.fill("a", 400, 10000)
	snapshot := withSetup(s.snapshot(), "loaded||return 1", "evaluated||return 2", "setting|group.pause|1 99999999999999 true",
		"setting|maxmemory|1073741824", "setting|maxmemory-policy|allkeys-lru", "setting|min-replicas-to-write|2",
		"setting|backup-retention|1h", "setting|dbfilename|other.rdb", "setting|of-a-later-release|1")
	exist := fmt.Sprintf("SCRIPT EXISTS %x %x", sha1.Sum([]byte("return 1")), sha1.Sum([]byte("return 2")))
	s.restores(snapshot, Options{Replace: true}, "(1); --functions", "(maxmemory, ", "--settings")
	s.want(exist, "0 0")
	s.want("CONFIG GET maxmemory", "maxmemory 0")

	s.do("FLUSHALL SYNC")
	s.limitMemory(1<<20, "allkeys-random")
	s.restores(snapshot, Options{Settings: true, Functions: true, Scope: Scope{Pattern: "a*"}}, "Restored 400 keys",
		"Left out the setting min-replicas-to-write", "Left out the setting backup-retention", "Left out the setting dbfilename", "Left out the setting of-a-later")
	s.want(exist, "1 0")
	s.want("CONFIG GET maxmemory", "maxmemory 1073741824")
	s.want("CONFIG GET maxmemory-policy", "maxmemory-policy allkeys-lru")
	s.want("SET k v", "OK")
}
