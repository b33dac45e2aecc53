package conf

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// With ProtectSystem=strict a component can write only where its unit allows it.
func TestUnitsAllowWhatTheirProgramWrites(t *testing.T) {
	writes := []struct {
		by        Part
		what, dir string
	}{
		{Node, "CONFIG REWRITE, replicaof, ACL SAVE", "/etc/holdfast"},
		{Sentinel, "the monitored addresses, users, ACL SAVE", "/etc/holdfast"},
		{Proxy, "the list of sentinels", "/etc/holdfast"},
		{Node, "snapshots, the append-only file, temporary files", "/var/lib/holdfast/NAME"},
		{Sentinel, "raft.db and its snapshots", "/var/lib/holdfast/NAME"},
		{All, "logfile", "/var/log/holdfast"},
		{All, "pidfile, unixsocket", "/run/holdfast/NAME"},
	}
	roots := map[string]string{"ReadWritePaths": "", "StateDirectory": "/var/lib/", "LogsDirectory": "/var/log/", "RuntimeDirectory": "/run/"}
	for _, part := range parts {
		unit, err := os.ReadFile("systemd/holdfast-" + part.String() + ".service")
		if err != nil {
			t.Fatal(err)
		}
		var writable []string
		for key, root := range roots {
			for dir := range strings.FieldsSeq(unitValue(string(unit), key)) {
				writable = append(writable, root+dir)
			}
		}
		for _, w := range writes {
			if dir := strings.ReplaceAll(w.dir, "NAME", part.String()); w.by&part != 0 && !slices.Contains(writable, dir) {
				t.Errorf("the %s cannot write to %s: %s", part, dir, w.what)
			}
		}
		equal(t, "ExecReload", unitValue(string(unit), "ExecReload"), "/usr/bin/holdfast reload $MAINPID")
	}
	// systemd sets the owner of the other directories.
	packages, err := os.ReadFile("packages/nfpm.yaml")
	_, etc, _ := strings.Cut(string(packages), "dst: /etc")
	if etc, _, _ = strings.Cut(etc, "\n"); !strings.Contains(etc, "owner: holdfast") {
		t.Errorf("the packages do not give /etc/holdfast to the units' user: %q, %v", etc, err)
	}
}

// The units that run a node give it the keys of the backup, and the directory that the sample suggests. Both are
// optional, so that the units also start without them.
func TestUnitsAllowABackup(t *testing.T) {
	for _, name := range []string{"holdfast", "holdfast-node"} {
		unit, err := os.ReadFile("systemd/" + name + ".service")
		if err != nil {
			t.Fatal(err)
		}
		for _, line := range []string{"EnvironmentFile=-/etc/default/holdfast", "ReadWritePaths=-/var/backups/holdfast"} {
			if !slices.Contains(strings.Split(string(unit), "\n"), line) {
				t.Errorf("%s.service lacks %s", name, line)
			}
		}
	}
}
