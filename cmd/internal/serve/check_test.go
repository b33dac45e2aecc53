package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/conf"
)

func TestCheck(t *testing.T) {
	t.Chdir(t.TempDir())
	dir, _ := os.Getwd()
	must(t, os.WriteFile("bad", []byte("nonsense\n"), 0o600))
	for text, want := range map[string]string{
		`maxmemory = "1gb"`:                   "[] <nil>",
		`logfile = "log"`:                     "[] <nil>",
		`logfile = "data/log"`:                "[] <nil>",
		`hold-timeout = 30`:                   "holdfast.toml:2: hold-timeout 30 has no unit",
		`address = "127.0.0.2"`:               "not among the peers",
		`maxmemroy = "1gb"`:                   "did you mean maxmemory",
		`sentinel.quorum = "x"`:               "quorum",
		`proxy.port = 6379`:                   "would share port",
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
		must(t, os.WriteFile("holdfast.toml", []byte("peers = ['127.0.0.1']\n"+strings.ReplaceAll(text, "DIR", dir)), 0o600))
		if got := fmt.Sprint(Check(t.Context(), []string{"holdfast.toml"})); !strings.Contains(got, want) {
			t.Errorf("%s: %s", text, got)
		}
		if files, _ := os.ReadDir("."); len(files) != 2 {
			t.Fatalf("%s leaves %v", text, files)
		}
	}
}

// If the check failed here, systemd would try the start again for ever.
func TestRemovedMachinePassesTheCheck(t *testing.T) {
	dir := t.TempDir()
	for file, text := range map[string]string{raftLog(dir): "", removedFile(dir): "", File(dir, conf.Sentinel): "raft.members = ['127.0.0.1=127.0.0.1:27379']"} {
		must(t, os.MkdirAll(filepath.Dir(file), 0o700))
		must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	warnings, err := Check(t.Context(), []string{"--peers", "127.0.0.1", "--dir", dir, "--password-file", dir + "/deleted"})
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "was removed") {
		t.Error(warnings, err)
	}
}
