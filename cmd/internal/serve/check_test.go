package serve

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// The check tries its ports. No other test has this address, or listens at these ports on all addresses.
const checkHost, checkOffset = "127.78.0.1", "121"

func TestCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	dir, _ := os.Getwd()
	must(t, os.WriteFile("bad", []byte("nonsense\n"), 0o600))
	for text, want := range map[string]string{
		`maxmemory = "1gb"`:                   "[] <nil>",
		`logfile = "log"`:                     "[] <nil>",
		`logfile = "data/log"`:                "[] <nil>",
		`hold-timeout = 30`:                   "holdfast.toml:2: hold-timeout 30 has no unit",
		`maxmemroy = "1gb"`:                   "did you mean maxmemory",
		`maxmemory = 4gb # all`:               `write maxmemory = "4gb"`,
		`maxmemory 4gb`:                       `write maxmemory = "4gb"`,
		`dir: /srv/data`:                      `write dir = "/srv/data"`,
		`dir = “/srv”`:                        `write dir = "/srv"`,
		`bind = [::1, 127.0.0.1]`:             `write bind = ["::1", "127.0.0.1"]`,
		`backup-url = s3://id:key@b`:          `write backup-url = "s3://…@b"`,
		"[proxy]\nnode.maxmemory = 1":         "write node.maxmemory = … above the first table",
		"[proxy]\naclfile = 'a'":              "write node.aclfile = … above the first table",
		"timeout = 1\n[node]\ntimeout = 2":    "[] <nil>",
		`rename-command = ["flushall x"]`:     "[] <nil>",
		`proxy.unixsocket = "data/proxy/s"`:   "[] <nil>",
		`proxy.unixsocket = "bad"`:            "[] holdfast.toml:2: proxy.unixsocket",
		`backup-url = "file://DIR/new/b"`:     "[] <nil>",
		`backup-url = "file://DIR/bad/b"`:     "not a directory] <nil>",
		`AWS_SECRET_ACCESS_KEY=hush`:          `KEY = "…"`,
		`rename-command CONFIG hush`:          `command = "…"`,
		`metrics = True`:                      `write metrics = true`,
		"[x]\nunixsocket = 'a'":               "write proxy.unixsocket",
		`export AWS_SESSION_TOKEN=hush`:       `export = "…"`,
		`sentinel.quorum = "x"`:               "quorum",
		`proxy.port = 6500`:                   "would share port",
		`logfile = "missing/log"`:             "logfile",
		`dir = "bad/data"`:                    "not a directory",
		`password-file = "missing"`:           "missing",
		`tls-group-ca = "bad"`:                "tls-group-ca",
		`node.aclfile = "DIR/bad"`:            "bad:1",
		`sentinel.aclfile = "DIR/bad"`:        "bad:1",
		`node.user = ["app on +nosuch"]`:      "nosuch",
		`node.rename-command = ["flushal x"]`: "No such command",
		"raft.tls = 'yes'\ntls-cert-file = 'bad'\ntls-key-file = 'bad'\ntls-ca-cert-file = 'bad'": "bad",
	} {
		must(t, os.WriteFile("holdfast.toml", []byte("peers = ['"+checkHost+"']\n"+strings.ReplaceAll(text, "DIR", dir)), 0o600))
		if got := fmt.Sprint(Check(t.Context(), []string{"holdfast.toml", "--address", checkHost, "--port-offset", checkOffset}, false)); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
		if files, _ := os.ReadDir("."); len(files) != 2 {
			t.Fatalf("%s leaves %v", text, files)
		}
	}
}

func TestCheckOfAMachineThatIsNoPeer(t *testing.T) {
	if _, err := Check(t.Context(), []string{"--peers", "127.0.0.1", "--address", checkHost}, false); !strings.Contains(fmt.Sprint(err), "not among the peers") {
		t.Error(err)
	}
}

// If the check failed here, systemd would try the start again for ever.
func TestRemovedMachinePassesTheCheck(t *testing.T) {
	dir := t.TempDir()
	for file, text := range map[string]string{raftLog(dir): "", removedFile(dir): "", File(dir, conf.Sentinel): "raft.members = ['127.0.0.1=127.0.0.1:27379']"} {
		must(t, os.MkdirAll(filepath.Dir(file), 0o700))
		must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	warnings, err := Check(t.Context(), []string{"--peers", "127.0.0.1", "--dir", dir, "--password-file", dir + "/deleted"}, true)
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "was removed") {
		t.Error(warnings, err)
	}
}

// The directives are found by their names and descriptions, so that a new one cannot be forgotten.
func TestCheckTriesEveryPath(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	namesPath, tried := regexp.MustCompile(`^\S*(file|-dir|-ca|socket):|: (a )?(file (with|that|of|made)|program that)`), 0
	for _, kind := range kinds {
		for _, d := range conf.Directives(kind) {
			if d.Inert != "" || !namesPath.MatchString(d.Name+": "+d.Doc) {
				continue
			}
			tried++
			name := strings.TrimPrefix(d.Name, supervise.MonitorPrefix)
			warnings, err := Check(t.Context(), []string{"--peers", checkHost, "--address", checkHost, "--port-offset", checkOffset, "--backup-url", "s3://bucket?endpoint=http://127.0.0.1:1",
				"--" + kind.String() + "." + name, "/missing/file"}, false)
			if !strings.Contains(fmt.Sprint(warnings, err), "/missing") && !strings.Contains(fmt.Sprint(err), name) {
				t.Errorf("%s.%s: %q, %v", kind, name, warnings, err)
			}
		}
	}
	if tried < 40 {
		t.Errorf("only %d directives name a path", tried)
	}
}

func TestTakenPortFailsOnlyTheCheckOfAStart(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer other.Close()
	for _, starting := range []bool{false, true} {
		warnings, err := Check(t.Context(), []string{"--peers", checkHost, "--address", checkHost, "--port-offset", checkOffset, "--dir", t.TempDir(), "--admin", other.Addr().String()}, starting)
		if (err != nil) != starting || !strings.Contains(fmt.Sprint(warnings, err), "the proxy cannot listen") {
			t.Errorf("starting %v: %q, %v", starting, warnings, err)
		}
	}
}

func TestCheckOfARunningMember(t *testing.T) {
	held, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer held.Close()
	dir := t.TempDir()
	flags := fmt.Sprintf("--peers %s --address %[1]s --port-offset %s --dir %s --failover-timeout 5000 ", checkHost, checkOffset, dir)
	lock, err := supervise.LockDir(t.Context(), dir)
	must(t, err)
	defer lock.Close()
	admin := "--admin " + held.Addr().String()
	for _, c := range []struct{ running, checked, want string }{
		{admin, admin, "[] <nil>"},
		{"", admin, "the proxy cannot listen"},
		{"", "--down-after-milliseconds 7777", "down-after-milliseconds is ignored"},
	} {
		p, _, err := checked(t, dir, "", flags+c.running)
		must(t, err)
		must(t, p.write(p.membership(p.presumed())))
		must(t, os.WriteFile(raftLog(dir), nil, 0o600))
		if got := fmt.Sprint(Check(t.Context(), strings.Fields(flags+c.checked), false)); !strings.Contains(got, c.want) {
			t.Errorf("%q after %q: %s", c.checked, c.running, got)
		}
	}
}
