package localconf

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// With resolve-hostnames no, a sentinel that knows a node by host name would fail to restart.
func TestHostNamesInUse(t *testing.T) {
	f := &File{cfg: &conf.SentinelConfig{Monitors: []conf.Monitor{{Master: "10.0.0.1:1", Replicas: []string{"[::1]:2"}}}}}
	state := group.NewState()
	if name := f.hostName(state); name != "" {
		t.Errorf("%s is no host name", name)
	}
	state.Groups["m"] = &group.Group{Nodes: map[string]group.Node{"node3:1": {}}}
	if name := f.hostName(state); name != "node3" {
		t.Errorf("found %q", name)
	}
}

// CONFIG SET saves its changes to the file, and returns an error if it cannot.
func TestConfigInFile(t *testing.T) {
	for _, name := range []string{"sentinel.toml", "sentinel.conf"} {
		path := filepath.Join(t.TempDir(), name)
		text := "# mine\nport = 1\n"
		if name == "sentinel.conf" {
			text = "# mine\nport 1\n"
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		settings := conf.Of(conf.SentinelConfig{})
		f := &File{Path: path, settings: settings}
		if err := f.Set([]conf.Pair{{Name: "announce-port", Value: "7"}, {Name: "sentinel-pass", Value: "a b"}, {Name: "announce-hostnames", Value: "yes"}}); err != nil {
			t.Fatal(err)
		}
		b, err := os.ReadFile(path)
		if got := string(b); err != nil || !strings.HasPrefix(got, text) || !strings.Contains(got, "announce-port") || !strings.Contains(got, "a b") || !strings.Contains(got, "hostnames") {
			t.Errorf("%s:\n%s%v", name, got, err)
		}
		if now := f.settings.Config(); now.AnnouncePort != 7 || now.SentinelPass != "a b" {
			t.Errorf("%+v", now)
		}
		f.Path = filepath.Join(t.TempDir(), "gone")
		if err := f.Set([]conf.Pair{{Name: "announce-port", Value: "8"}}); err == nil || f.settings.Config().AnnouncePort != 8 {
			t.Errorf("without the file: %v, port %d", err, f.settings.Config().AnnouncePort)
		}
	}
}
