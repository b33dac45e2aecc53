package conf

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// A machine whose drop-in has its settings must start, although the packaged file names no peers.
func TestUnitChecksOnlyItsOwnCommand(t *testing.T) {
	unit, err := os.ReadFile("systemd/holdfast.service")
	for dropIn, checks := range map[string]bool{"": true, "ExecStartPost=x\n#ExecStart=y": true, "ExecStart=\nExecStart=x": false, "ExecStartPre=x": false} {
		dir := t.TempDir()
		if dropIn != "" {
			err = errors.Join(err, os.WriteFile(dir+"/override.conf", []byte("[Service]\n"+dropIn), 0o600))
		}
		expand := strings.NewReplacer("$$", "$", "/etc/systemd/system/%n.d", dir, "/usr/bin/holdfast", "echo")
		said, failed := exec.Command("sh", "-c", expand.Replace(unitValue(string(unit), "ExecStartPre"))).CombinedOutput()
		if err != nil || failed != nil || strings.Contains(string(said), "holdfast.toml --check") != checks {
			t.Errorf("%q: %s, %v, %v", dropIn, said, err, failed)
		}
	}
}
