package operations

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The directory of holdfast up gives every tool the ports, the password and the CA.
func TestToolsTakeTheDirectoryOfUp(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	harness.MustRun(t, harness.Program(), "ca", "create", ca)
	for _, flags := range []string{"--requirepass secret", "--password secret --tls-group-ca " + ca} {
		c := harness.StartCluster(t, "--nodes 1 --sentinels 1 "+flags)
		tools := map[string]string{
			"cli set k v": "OK", "health --timeout 1m": "", "status --wait 1m": "whole", "check-server": "",
			fmt.Sprintf("cli -p %d get k2", c.Opts.NodePort):               "",
			fmt.Sprintf("cli -p %d sentinel masters", c.Opts.SentinelPort): "mymaster",
		}
		if strings.Contains(flags, "tls") {
			tools["cli --tls ping"], tools["token list"] = "PONG", ""
		}
		for line, want := range tools {
			tool, rest, _ := strings.Cut(line, " ")
			out, stderr, status := harness.Execute(t, 2*time.Minute, append([]string{tool, "--dir=" + c.Opts.Dir}, strings.Fields(rest)...)...)
			if status != 0 || !strings.Contains(out, want) || strings.Contains(out+stderr, "NOAUTH") {
				t.Errorf("up %s: %s exits %d: %s%s", flags, line, status, out, stderr)
			}
		}
		file := filepath.Join(c.Opts.Dir, "up-flags.json")
		if info, err := os.Stat(file); err != nil || info.Mode() != 0o600 {
			t.Errorf("the file with the password: %v, %v", info, err)
		}
		c.Stop()
		if _, err := os.Stat(file); err == nil {
			t.Error("the file with the password is left")
		}
	}
}
