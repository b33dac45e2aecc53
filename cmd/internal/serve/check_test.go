package serve

import (
	"fmt"
	"os"
	"strings"
	"testing"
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
