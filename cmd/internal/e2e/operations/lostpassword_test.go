package operations

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

const lostPassword = "has been used with the group's password"

// Every way to run Holdfast takes the password from HOLDFAST_PASSWORD_FILE, and then does without it only on purpose.
func TestForgottenPasswordIsRefused(t *testing.T) {
	testkit.Long(t)
	for _, command := range []string{
		"node --port PORT",
		"sentinel --port PORT --raft.single yes --raft.listen RAFT",
		"proxy --port PORT --master RAFT",
		"up PORTS",
	} {
		t.Run(strings.Fields(command)[0], func(t *testing.T) {
			harness.Parallel(t)
			dir, addr, ports := t.TempDir(), freeport.Addr(t), harness.ClusterPorts(t)
			_, port, _ := strings.Cut(addr, ":")
			if words := strings.Fields(ports); strings.Contains(command, "PORTS") {
				addr = "127.0.0.1:" + words[slices.Index(words, "--proxy-port")+1]
			}
			args := strings.Fields(strings.NewReplacer("PORTS", ports, "PORT", port, "RAFT", freeport.Addr(t)).Replace(command))
			harness.WriteFile(t, dir+"/secret", "\ufeffSECRET\r\n")
			start := func(variable string, flags ...string) *harness.Daemon {
				cmd := exec.Command(harness.Program(), slices.Concat(args, []string{"--dir", dir + "/data"}, flags)...)
				cmd.Env = append(os.Environ(), "HOLDFAST_PASSWORD_FILE="+variable)
				return harness.Spawn(t, cmd)
			}

			d := start(dir + "/secret")
			harness.AwaitListener(t, addr)
			if _, err := harness.Do(t, time.Minute, addr, "PING"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
				t.Errorf("PING without the password: %v", err)
			}
			d.Shutdown()

			if d = start(""); d.AwaitExit() == nil {
				t.Error("the start without a password has succeeded")
			}
			wants(t, d.Out.String(), lostPassword, "--password-optional yes")

			for _, flags := range [][]string{{"--password-optional", "yes"}, nil} {
				d = start("", flags...)
				harness.AwaitListener(t, addr)
				d.Shutdown()
			}
		})
	}
}

// forEachFile runs a script of sed on all configuration files of some machines.
func (s *site) forEachFile(script string, machines ...int) {
	s.do(docpage.Blocks{docpage.Commands("# on each machine\nsed -i -E '" + script + "' /etc/holdfast/*.toml")}, machines...)
}

const allUnits = " holdfast-node holdfast-sentinel holdfast-proxy"

// The steps of "Remove the password" in docs/security.md. The third machine is down until the last one.
func TestPasswordIsRemovedOnPurpose(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.begin(harness.Program())
	reload := docpage.Blocks{docpage.Commands("# on each machine\nsystemctl reload" + allUnits)}

	s.shell(3, "systemctl stop"+allUnits)
	s.forEachFile("/^password = /d", 1)
	for _, unit := range []string{"node", "sentinel"} {
		if out, err := s.try(1, "systemctl reload holdfast-"+unit); err == nil {
			t.Errorf("the %s has dropped its password at a reload: %s", unit, out)
		}
	}
	wantClosed(t, s.node(1), "wrong", "SECRET")
	s.forEachFile(`1i password = "SECRET"`, 1)

	s.shell(1, s.here(1, "holdfast cli acl setuser default nopass"))
	s.forEachFile("1i password-optional = true", 1, 2, 3)
	s.do(reload, 1, 2)
	s.forEachFile("/^password = /d", 1, 2, 3)
	s.do(reload, 1, 2)
	s.password = ""
	s.shell(3, "systemctl start"+allUnits)
	s.whole()

	s.forEachFile("/^password-optional = /d", 1, 2, 3)
	for m := 1; m <= 3; m++ {
		s.shell(m, "systemctl restart"+allUnits)
		s.whole()
		harness.MustDo(t, s.proxy(m), "SET", "without", "password")
	}
}

// A machine that is down during "Return to requirepass" in docs/migration.md needs only the final files.
func TestReturnToRequirepassWithoutAMachine(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := newSite(t)
	s.begin(harness.Program())
	s.shell(3, "systemctl stop"+allUnits)
	s.returnToRequirepass(1, 2)
	s.shell(3, "systemctl start"+allUnits)
	s.whole()
	wantClosed(t, s.node(3), "wrong", "SECRET")
}
