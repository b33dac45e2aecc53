package operations

import (
	"os/exec"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// A read-only mount stands for the unit's sandbox, and user 65534 for the service's.
func TestCheckWithTheRightsOfTheService(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.Require(t, "mount", exec.Command("unshare", "-mn", "true").Run())
	const prepare = `set -e; exec 3<"$0"; ip link set lo up; mount -t tmpfs none /mnt; cd /mnt; mkdir -p data/node ro; cat <&3 >holdfast; chmod 755 holdfast
		echo 'peers = ["127.0.0.1"]' >file; echo word >secret; chmod 600 secret; chown -R 65534 data file
		protect() { mount --bind $1 $1; mount -o remount,bind,ro $1; }; protect ro
		check="./holdfast serve file --check" service="setpriv --reuid 65534 --regid 65534 --clear-groups"
		`
	for _, c := range []struct {
		script, says string
		fails        bool
	}{
		{"$check", "", false},
		{"$check --password-file secret", "for the owner of /mnt/data: ", false},
		{"$service $check --password-file secret", "run chown", true},
		{"$service $check --source-password-file secret", "cannot read /mnt/secret", false},
		{"touch data/up.lock; $service $check", "up.lock: permission denied", true},
		{"touch data/other.lock; $service $check", "", false},
		{"mkdir systemd-private-1 t; mount --bind systemd-private-1 t; $check --proxy.unixsocket /mnt/t/s", "private /tmp", false},
		{"STATE_DIRECTORY=/mnt $check --logfile /dev/stdout", "remove the line", false},
		{"chown 0 data/node; $service $check", "data/node: permission denied", false},
		{"$check --dir ro/new", "ReadWritePaths=/mnt/ro/new ", true},
		{"timeout 20 ./holdfast serve file --dir ro", "ReadWritePaths=/mnt/ro ", true},
		{"touch data/up.lock; protect data; $check", "ReadWritePaths=/mnt/data ", false},
		{"$check --logfile ro/log", "ReadWritePaths=/mnt/ro ", false},
		{"$check --node.pidfile ro/pid", "ReadWritePaths=/mnt/ro ", false},
		{"$check --backup-url file:///mnt/ro", "ReadWritePaths=/mnt/ro ", false},
		{"$check --proxy.unixsocket ro/socket", "ReadWritePaths=/mnt/ro ", true},
		{"mkdir systemd-private-1; mount --bind systemd-private-1 data; $check", "systemd deletes", false},
		{"$service $check --proxy.port 443", "CAP_NET_BIND_SERVICE", true},
		{"$service $check --password word --floating-address 192.0.2.1", "floating-address.conf", false},
	} {
		out, err := exec.Command("unshare", "-mn", "sh", "-c", prepare+c.script, harness.Program()).CombinedOutput()
		if (err != nil) != c.fails || !strings.Contains(string(out), c.says) || c.says == "" && len(out) > 0 {
			t.Errorf("%s: %v: %s", c.script, err, out)
		}
	}
}

// The file names a password file that root does not have. That fails the check only if it can reproduce the unit.
func TestCheckWarnsOfWhatItCannotReproduce(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.Require(t, "mount", exec.Command("unshare", "-mn", "true").Run())
	const script = `set -e; exec 3<"$0" 4<"$1/conf/systemd/holdfast.service"; ip link set lo up
		mount -t tmpfs none /run; mkdir -p /run/systemd/system; cd /run; ln -s /proc/$$/fd/3 holdfast
		{ cat <&4; printf '%s\n' [Service] ExecStart= 'ExecStart=/run/holdfast serve /run/file' "$2"; } >unit
		printf '%s\n' 'peers = ["127.0.0.1"]' 'password-file = "/run/missing"' "$3" >file
		printf '%s\n' '#!/bin/sh' 'cat /run/unit' >systemctl
		printf '%s\n' '#!/bin/sh' 'until [ "$1" = -- ]; do case $1 in *=ProtectNewer*) exit 1; esac; shift; done; shift; HOLDFAST_SANDBOXED=1 exec "$@"' >systemd-run
		chmod +x systemctl systemd-run; PATH=/run:$PATH ./holdfast serve /run/file --check`
	check := func(lines, setting, says string, fails bool) {
		out, err := exec.Command("unshare", "-mn", "sh", "-c", script, harness.Program(), harness.Repository(t), lines, setting).CombinedOutput()
		if (err != nil) != fails || !strings.Contains(string(out), says) {
			t.Errorf("%s, %s: %v: %s", lines, setting, err, out)
		}
	}
	for _, line := range []string{
		"LoadCredential=a:/b", "SetCredentialEncrypted=a:b", "DynamicUser=yes", "MountImages=/a:/b", "Unheard=of",
		"Environment=A=%d/b", "StateDirectory=%N", "ExecStartPre=/bin/fetch", "[Unit]\nRequires=secrets.service",
		"ExecStart=/run/holdfast serve /run/file --dir %S/a", "ExecStart=/run/holdfast serve %t/file", "ExecStart=/run/holdfast serve $FILE",
		"ExecStart=+/run/holdfast serve /run/file", "ExecStart=/bin/env A=b /run/holdfast serve file", "ExecStart=/bin/wrapper",
	} {
		key, _, _ := strings.Cut(strings.TrimPrefix(line, "[Unit]\n"), "=")
		check(line, "", "cannot reproduce its "+key+"\n", false)
	}
	check("ProtectNewer=yes", "", "/run/missing", false)
	for _, lines := range []string{"", "MemoryMax=80%", "DynamicUser=no", "LoadCredential=a:/b\nLoadCredential=", "DynamicUser=yes\nExecStart=/run/holdfast serve /other"} {
		check(lines, "", "/run/missing", true)
	}
	for _, setting := range []string{"maxmemroy = 1", `maxmemory = "much"`, "= broken"} {
		check("LoadCredential=a:/b", setting, "/run/file:3", true)
	}
}
