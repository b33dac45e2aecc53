package election

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/localconf"
)

func TestNodeLogins(t *testing.T) {
	cfg := new(conf.SentinelConfig)
	cfg.Passwords = []string{"own", "previous"}
	nodes := map[string]group.Node{"known:1": {Native: true}, "listed:1": {}}
	for _, x := range []struct {
		askedAt, master, inFile string
		set                     *string
		first, fallback         string
		replaced                bool // the table in the file
	}{
		{master: "old:1", first: "own"},
		{master: "old:1", inFile: "file", first: "file"},
		{master: "old:1", inFile: "file", set: new("set"), first: "set", fallback: "file"},
		{master: "old:1", set: new("set"), first: "set", fallback: "own"},
		{askedAt: "new:1", master: "new:1"},
		{askedAt: "new:1", master: "new:1", inFile: "file", first: "file"},
		{askedAt: "new:1", master: "known:1", inFile: "file", first: "file"},
		{askedAt: "new:1", master: "listed:1", inFile: "file", replaced: true},
		{askedAt: "new:1", master: "old:1", inFile: "file", replaced: true},
		{askedAt: "new:1", master: "old:1", inFile: "file", set: new("set"), first: "set", replaced: true},
	} {
		g := &group.Group{AskedAt: x.askedAt, Nodes: nodes, Settings: group.Settings{AuthPass: x.set}}
		table := conf.Monitor{Master: x.master, AuthPass: x.inFile}
		if first, fallback := nodeLogins(g, table, cfg); first.Password != x.first || fallback.Password != x.fallback {
			t.Errorf("%+v: logs in with %v, then %v", x, first, fallback)
		}
		if localconf.Describes(table, g) == x.replaced {
			t.Errorf("%+v: Describes = %v", x, x.replaced)
		}
	}
}

func TestCheckRaftPort(t *testing.T) {
	const (
		single   = "sentinel raft-single yes\n"
		remote   = single + "sentinel raft-listen 0.0.0.0:1\n"
		monitor  = "sentinel monitor m 127.0.0.1 1 1\n"
		closed   = "user default on >p +@all\n"
		files    = "tls-port 2\ntls-cert-file c\ntls-key-file k\ntls-ca-cert-file ca\n"
		byMode   = "protected mode"
		byLogin  = "needs a login"
		accepted = ""
	)
	for _, x := range []struct{ lines, want string }{
		{single + "bind *", accepted},
		{remote, byMode},
		{remote + monitor + "sentinel auth-pass m p", byMode},
		{remote + "sentinel sentinel-pass p", byMode},
		{remote + "tls-group-ca ca", byMode},
		{remote + "password p\npassword-optional yes", byMode},
		{remote + "protected-mode no", accepted},
		{remote + "requirepass p", accepted},
		{remote + "password p", accepted},

		{monitor, accepted},
		{monitor + "bind *", byMode},
		{monitor + "bind *\nprotected-mode yes", accepted}, // the raft port stays on loopback
		{monitor + "bind *\n" + closed, byLogin},
		{monitor + "protected-mode no", accepted},

		{closed + single, accepted},
		{closed + single + "sentinel raft-listen localhost:1", accepted},
		{closed + single + "sentinel raft-listen name:1", byLogin},
		{closed + remote, byLogin},
		{closed + remote + "protected-mode no", byLogin},
		{remote + "user default off nopass", byLogin},
		{remote + "user default off nopass\nsentinel sentinel-pass p", accepted},
		{closed + remote + "password p\npassword-optional yes", accepted},
		{closed + remote + "sentinel sentinel-pass p", accepted},
		{closed + remote + "tls-group-ca ca", accepted},
		{closed + remote + "tls-group-ca ca\ntls-group-optional yes", byLogin},
		{closed + remote + files, byLogin},
		{closed + remote + files + "sentinel raft-tls yes", accepted},
		{closed + remote + files + "sentinel raft-tls optional", byLogin},
		{closed + remote + files + "tls-replication yes", byLogin}, // applications have such certificates too
	} {
		file := filepath.Join(t.TempDir(), "sentinel.conf")
		if err := os.WriteFile(file, []byte(x.lines+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		settings, err := conf.Load[conf.SentinelConfig](file, nil)
		if err != nil {
			t.Fatal(err)
		}
		cfg := settings.Config()
		users, err := localconf.Users(cfg).All()
		if err != nil {
			t.Fatal(err)
		}
		err = checkRaftPort(cfg, users, raftListen(cfg, users))
		if (err == nil) != (x.want == accepted) || err != nil && !strings.Contains(err.Error(), x.want) {
			t.Errorf("%q: %v", x.lines, err)
		}
	}
}

// A sentinel neither starts with a raft port that bypasses its login, nor reloads a file that leads to one.
func TestOpenRaftPortIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "sentinel.conf")
	write := func(line string) {
		text := "port 0\ndir " + dir + "\nsentinel raft-single yes\nsentinel raft-listen 0.0.0.0:1\nuser default off\n" + line
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const refusal = "anyone could use the raft port"
	write("")
	if _, _, err := alone(t, file); err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("start: %v", err)
	}
	write("sentinel sentinel-pass p\n")
	s, _, err := alone(t, file)
	if err != nil {
		t.Fatal(err)
	}
	write("")
	if err := s.Reload(); err == nil || !strings.Contains(err.Error(), refusal) {
		t.Errorf("reload: %v", err)
	}
}
