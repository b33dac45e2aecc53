package serve

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"holdfast/conf"
)

// checked returns the configuration that the first peer gets from a file and flags.
func checked(t *testing.T, dir, text, flags string) (plan, *configs, error) {
	t.Helper()
	file := filepath.Join(dir, "holdfast.toml")
	must(t, os.WriteFile(file, []byte(text), 0o600))
	o, err := parse(append([]string{file, "--dir", dir}, strings.Fields(flags)...))
	if err != nil {
		return plan{}, nil, err
	}
	p := plan{options: o, self: o.peers[0]}
	cfg, err := p.check(p.membership(p.presumed()))
	return p, cfg, err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestInvalidConfigurations(t *testing.T) {
	for _, c := range []struct{ file, flags, want string }{
		{"", "", "no machines are named"},
		{"", "--peers 127.0.0.1 --backup-url file://mnt/backup", "three slashes"},
		{"", "--peers 127.0.0.1 --backup-url s3://bucket?ca-file=/missing.pem", "ca-file: open /missing.pem"},
		{"", "--peers 127.0.0.1 --backup-url s3://bucket --backup-credentials id:secret", "not the keys themselves"},
		{"", "--peers a,A", "a is listed twice"},
		{"", "--peers a:6379", "without a port"},
		{"", "--peers 0.0.0.0", "names no machine"},
		{"", "--peers --join", "peers: needs a value"},
		{"", "--peers a --port-offset 50000", "from 0 to 38156"},
		{"", "--peers a --port-offset -1", "port-offset"},
		{"", "--peers a --port 1", "proxy.port"},
		{"", "--peers a --slaveof x", "sets this directive itself"},
		{"", "--peers a --raft-id x", "sets this directive itself"},
		{"", "--peers a --sentinel.name x", "sets this directive itself"},
		{"", "--peers a --cluster h:1", "sets this directive itself"},
		{"", "--peers a --requirepass x", "use password-file"},
		{"", "--peers a --unixsocket x", "node.unixsocket"},
		{"", "--peers a,b,c", "without a password"},
		{"", "--peers 127.0.0.1 --proxy.bind *", "without a password"},
		{"", "--peers 127.0.0.1 --raft.listen 0.0.0.0:1", "without a password"},
		{"", "--peers a --password-file missing", "missing: no such file"},
		{"", "--peers 127.0.0.1 --quorum 2", "exceeds the number"},
		{"", "--peers 127.0.0.1 --proxy.port 6379", "would share"},
		{"", "--peers a --protected-mode no --proxy.port 9131", "would share port 9131"},
		{"", "--peers 127.0.0.1 --node.logfile missing/log", "the node cannot open its logfile"},
		{"", "--peers 127.0.0.1 --sentinel.aclfile missing", "the sentinel cannot open its aclfile"},
		{"peers = 3", "", "holdfast.toml:1: peers: the value has the wrong type"},
		{"[node]\nmaxmemroy = 1", "", "holdfast.toml:2: node.maxmemroy: unknown key; did you mean maxmemory?"},
		{"[node]\nmaxmemory = 'much'", "", "holdfast.toml:2: node.maxmemory"},
		{"[proxy]\npeers = ['a']", "", "above the first table"},
	} {
		if _, _, err := checked(t, t.TempDir(), c.file, c.flags); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q %s: got %v, want %q", c.file, c.flags, err, c.want)
		}
	}
}

func TestSampleIsValid(t *testing.T) {
	sample, err := conf.ReadText("../../../conf/holdfast.toml")
	must(t, err)
	for _, text := range []string{sample, regexp.MustCompile(`(?m)^#(\w)`).ReplaceAllString(sample, "$1")} {
		_, _, err := checked(t, t.TempDir(), text, "--peers a,b,c --password-file= --tls-group-ca= --protected-mode no")
		must(t, err)
	}
}

func TestOnlyTheUsersDirectivesAreReplaced(t *testing.T) {
	dir := t.TempDir()
	p, cfg, err := checked(t, dir, "maxclients = 5\n[proxy]\nmaxclients = 6", "--peers ::1 --node.maxclients 7")
	must(t, err)
	if got := [3]int{cfg.sentinel.MaxClients, cfg.proxy.MaxClients, cfg.node.MaxClients}; got != [3]int{5, 6, 7} {
		t.Errorf("maxclients: %v", got)
	}
	must(t, p.write(p.membership(p.presumed())))
	must(t, conf.Rewrite(File(dir, conf.Node), conf.Node, conf.Change{Key: "loglevel", Text: "debug"}))
	_, cfg, err = checked(t, dir, "", "--peers ::1")
	must(t, err)
	if cfg.node.MaxClients != 10000 || cfg.node.LogLevel != "debug" {
		t.Errorf("maxclients %d, loglevel %s: want the default, and what the node wrote", cfg.node.MaxClients, cfg.node.LogLevel)
	}
}

// An earlier release must find no directive of the backup, neither in the node's file nor in the record.
func TestBackupIsMaskedForEarlierReleases(t *testing.T) {
	dir := t.TempDir()
	p, _, err := checked(t, dir, `backup-url = "file:///mnt/backup"`, "--peers ::1 --backup-retention 30d")
	must(t, err)
	must(t, p.write(p.membership(p.presumed())))
	must(t, conf.Rewrite(File(dir, conf.Node), conf.Node, conf.Change{Key: "backup-interval", Text: "3s"}))
	node, err := conf.Load[conf.NodeConfig](File(dir, conf.Node), nil)
	must(t, err)
	if c := node.Config(); c.BackupURL != "file:///mnt/backup" || c.BackupRetention != 720*time.Hour || c.BackupInterval != 3*time.Second {
		t.Errorf("the node reads %q, %v and %v", c.BackupURL, c.BackupRetention, c.BackupInterval)
	}
	text, _ := os.ReadFile(File(dir, conf.Node))
	if keys := p.record().Keys["node"]; regexp.MustCompile(`(?m)^backup-`).Match(text) || strings.Contains(strings.Join(keys, " "), "backup-") {
		t.Errorf("the record lists %v, and the node's file has:\n%s", keys, text)
	}
	_, cfg, err := checked(t, dir, "", "--peers ::1")
	must(t, err)
	if cfg.node.BackupURL != "" || cfg.node.BackupRetention != 168*time.Hour || cfg.node.BackupInterval != 3*time.Second {
		t.Errorf("%q, %v and %v: want the defaults, and what the node wrote", cfg.node.BackupURL, cfg.node.BackupRetention, cfg.node.BackupInterval)
	}
}

func TestKeysRemovedForAnEarlierReleaseStayRemoved(t *testing.T) {
	dir := t.TempDir()
	p, _, err := checked(t, dir, "", "--peers ::1 --availability-zone a --tls-auth-clients-user CN")
	must(t, err)
	must(t, p.write(p.membership(p.presumed())))
	text, err := os.ReadFile(filepath.Join(dir, recordFile))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, recordFile), []byte(strings.NewReplacer("masked_keys", "dropped", "checksum", "dropped").Replace(string(text))), 0o600))
	_, cfg, err := checked(t, dir, "", "--peers ::1")
	must(t, err)
	if cfg.node.Zone != "" || cfg.proxy.AuthClientsUser != "off" {
		t.Errorf("availability-zone is %q, and tls-auth-clients-user %q", cfg.node.Zone, cfg.proxy.AuthClientsUser)
	}
}

func TestUndoKeepsWhatComponentsWrote(t *testing.T) {
	dir := t.TempDir()
	previous, _, err := checked(t, dir, "", "--peers ::1")
	must(t, err)
	must(t, previous.write(previous.membership(previous.presumed())))
	must(t, conf.Rewrite(File(dir, conf.Node), conf.Node, conf.Change{Key: "maxclients", Text: "7"}))
	next, _, err := checked(t, dir, "maxclients = 5", "--peers ::1 --proxy.port 7000")
	must(t, err)
	r, err := newRevision(previous)
	must(t, err)
	must(t, r.write(next))
	must(t, conf.Rewrite(File(dir, conf.Proxy), conf.Proxy, conf.Change{Key: "loglevel", Text: "debug"}))
	must(t, r.undo())
	cfg, err := previous.check(nil)
	must(t, err)
	if cfg.node.MaxClients != 7 || cfg.sentinel.MaxClients == 5 || cfg.proxy.MaxClients == 5 || cfg.proxy.LogLevel != "debug" {
		t.Errorf("maxclients %d, %d and %d, loglevel %s", cfg.node.MaxClients, cfg.sentinel.MaxClients, cfg.proxy.MaxClients, cfg.proxy.LogLevel)
	}
}

// A machine that has run with the password refuses settings without it, unless the reload that added it was undone.
func TestUndoRemovesNewPasswordMarks(t *testing.T) {
	dir := t.TempDir()
	previous, _, err := checked(t, dir, "", "--peers ::1")
	must(t, err)
	must(t, previous.write(previous.membership(previous.presumed())))
	next, cfg, err := checked(t, dir, "", "--peers ::1 --password secret")
	must(t, err)
	r, err := newRevision(previous)
	must(t, err)
	must(t, r.write(next))
	must(t, conf.PasswordMarkOf(cfg.sentinel).Update())
	if _, err := previous.check(nil); err == nil || !strings.Contains(err.Error(), "--password-optional") {
		t.Errorf("without the password: %v", err)
	}
	must(t, r.undo())
	_, err = previous.check(nil)
	must(t, err)
}

func TestOnlyNewPortsMustBeFree(t *testing.T) {
	_, running, err := checked(t, t.TempDir(), "", "--peers 127.0.0.1")
	must(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer ln.Close()
	_, next, err := checked(t, t.TempDir(), "", "--peers 127.0.0.1 --admin "+ln.Addr().String())
	must(t, err)
	if next.listeners(running.ports()...).CheckFree() == nil {
		t.Error("a port in use was accepted")
	}
	must(t, next.listeners(next.ports()...).CheckFree())
}
