package sandbox

import (
	"os"
	"strings"
	"testing"
)

func TestTransientUnitHasTheSandboxOfTheService(t *testing.T) {
	packaged, err := os.ReadFile("../../../conf/systemd/holdfast.service")
	if err != nil {
		t.Fatal(err)
	}
	u := parseUnit(string(packaged) + `
# /etc/systemd/system/holdfast.service.d/disk.conf
[Service]
#ReadWritePaths=/commented
ReadWritePaths = /a\
/b
ExecStart=
ExecStart=/opt/holdfast serve "/etc/other.toml"
StateDirectory=. no/such
ExecStopPost=/bin/false

# /etc/systemd/system/holdfast.service.d/headless.conf
ReadWritePaths=/ignored
`)
	got := strings.Join(u.transient(t.Context(), u.command...).Args, "\n")
	for text, want := range map[string]bool{
		"=User=holdfast\n": true, "=ProtectSystem=strict\n": true, "=ProtectHome=yes\n": true, "=PrivateTmp=yes\n": true,
		"=StateDirectory=no/such\n": true, "=ReadWritePaths=/var/lib/.\n": true, "=StateDirectory=.": false,
		"=WorkingDirectory=/var/lib/holdfast\n": true, "=EnvironmentFile=-/etc/default/holdfast\n": true, "=ReadWritePaths=/a /b\n": true,
		"=RuntimeDirectoryPreserve=yes\n": true, "--\n/opt/holdfast\nserve\n/etc/other.toml": true,
		"Exec": false, "Restart": false, "/commented": false, "/ignored": false,
	} {
		if strings.Contains(got, text) != want {
			t.Errorf("%q should be there: %v, in:\n%s", text, want, got)
		}
	}
}
