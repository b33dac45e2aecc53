package backend_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// filesOfUsers configures the default user of a server in both syntaxes.
var filesOfUsers = map[string][2]string{
	"nothing":              {"", ""},
	"requirepass":          {"requirepass old\n", "requirepass = \"old\"\n"},
	"a user line":          {"user default on >old ~* &* +@all\n", "user = [\"default on >old ~* &* +@all\"]\n"},
	"both":                 {"requirepass other\nuser default on >old ~* &* +@all\n", "requirepass = \"other\"\nuser = [\"default on >old ~* &* +@all\"]\n"},
	"another user":         {"requirepass old\nuser bob on >p +ping\n", "requirepass = \"old\"\nuser = [\"bob on >p +ping\"]\n"},
	"an included password": {"requirepass other\ninclude INCLUDED\n", ""},
	"a file of users":      {"requirepass other\naclfile users.acl\n", "requirepass = \"other\"\naclfile = \"users.acl\"\n"},
}

// Passwords that were changed stay changed. After CONFIG REWRITE and a restart, the same passwords
// are valid as before, as with redis-server.
func TestPasswordsStayChanged(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, syntaxes := range filesOfUsers {
		for _, change := range []string{"ACL SETUSER default >new", "ACL SETUSER default resetpass >new", "ACL SETUSER default nopass",
			"CONFIG SET requirepass new", "CONFIG SET requirepass ", "ACL SETUSER default off"} {
			t.Run(name+", "+change, func(t *testing.T) {
				t.Parallel()
				var redis string
				t.Run("redis-server", func(t *testing.T) { redis = afterRewrite(t, beginRedisFile, "redis.conf", syntaxes[0], change) })
				for i, file := range []string{"redis.conf", "node.toml"} {
					if i == 1 && syntaxes[1] == "" && syntaxes[0] != "" {
						continue
					}
					if got := afterRewrite(t, beginFile, file, syntaxes[i], change); redis != "" && got != redis {
						t.Errorf("%s: %s; at a redis-server %s", file, got, redis)
					}
				}
			})
		}
	}
}

// afterRewrite starts a server with a file, makes a change and lets the server rewrite the file. It
// returns the passwords that are valid after the next start.
func afterRewrite(t *testing.T, start func(t *testing.T, dir, file string, flags ...string) *process, name, text, change string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, name)
	text = strings.ReplaceAll(text, "INCLUDED", filepath.Join(dir, "included.conf"))
	for path, text := range map[string]string{file: text, filepath.Join(dir, "included.conf"): "requirepass old\n", filepath.Join(dir, "users.acl"): "user default on >old ~* &* +@all\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := start(t, dir, file)

	_, _ = ask(t, p.data, "AUTH", "old")
	for _, words := range [][]string{strings.Split(change, " "), {"CONFIG", "REWRITE"}} {
		if _, err := ask(t, p.data, words...); err != nil {
			t.Fatalf("%q: %v", words, err)
		}
	}
	before := lettingIn(t, p)
	p.stop()
	after := lettingIn(t, start(t, dir, file))
	if after != before && !strings.Contains(text, "aclfile") { // ACL SAVE writes that file
		t.Errorf("%s, %s: %s after the restart, %s before", name, change, after, before)
	}
	return after
}

// lettingIn returns the passwords of the default user that are valid.
func lettingIn(t *testing.T, p *process) string {
	t.Helper()
	var all []string
	for _, password := range []string{"", "old", "new", "other"} {
		c := p.dial(p.port)
		words := []string{"PING"}
		if password != "" {
			words = []string{"AUTH", password}
		}
		if _, err := ask(t, c, words...); err == nil {
			all = append(all, strconv.Quote(password))
		}
		c.Close()
	}
	return "lets in with " + strings.Join(all, " ")
}

// beginRedisFile is beginFile with a redis-server.
func beginRedisFile(t *testing.T, dir, file string, flags ...string) *process {
	t.Helper()
	path := testkit.RequireProgram(t, "redis-server")
	p := &process{t: t, port: freeport.Port(t), done: make(chan error, 1)}
	cmd := exec.Command(path, file, "--port", strconv.Itoa(p.port), "--bind", "127.0.0.1", "--save", "", "--dir", dir)
	cmd.Args = append(cmd.Args, flags...)
	cmd.Stdout = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.end = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		p.done <- nil
	}
	t.Cleanup(p.stop)
	p.data = p.dial(p.port)
	return p
}

// The command line configures users again at the next start. So the file gets the rest, or stays
// unchanged if it would contradict the command line.
func TestUsersOfTheCommandLine(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "redis.conf")
	if err := os.WriteFile(file, []byte("# ours\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	flags := []string{"--requirepass", "old", "--user", "bob on >p +ping"}
	p := beginFile(t, dir, file, flags...)
	p.must("AUTH old")
	p.must("CONFIG SET requirepass new")
	p.must("CONFIG REWRITE")
	users := strings.Join(p.must("ACL LIST").Strings(), "\n")
	p.stop()
	p = beginFile(t, dir, file, flags...)
	p.must("AUTH new")
	if got := strings.Join(p.must("ACL LIST").Strings(), "\n"); got != users {
		t.Errorf("after the restart:\n%s\nwant\n%s", got, users)
	}
	p.must("ACL DELUSER bob")
	before, _ := os.ReadFile(file)
	refused(t, p.data, "ERR Rewriting config file: cannot save the users: an included file or the command line defines some of them differently", "CONFIG REWRITE")
	if after, _ := os.ReadFile(file); string(after) != string(before) {
		t.Errorf("the file was changed all the same:\n%s", after)
	}
}
