// Package manual types the manual's procedures for `holdfast serve`. Each test has a network of its own, in which a
// machine is a set of namespaces. So the machines have the manual's addresses, ports, paths and users.
package manual

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/docpage"
)

// Few stories run at once, because each takes seconds to boot its machines, and harness.Parallel sees its load only then.
func TestMain(m *testing.M) { harness.MainWithParallelism(m, 3) }

// gateway is the address of the test's own process.
const gateway = "10.0.0.254"

// site is a network of machines. The machine 10.0.0.N has the number N.
type site struct {
	t        *testing.T
	network  *harness.Network
	dir      string
	machines map[int]*machine
	members  []int    // the machines that "each machine" means
	values   []string // pairs of a placeholder in the manual and its value

	transcript harness.SafeBuffer // logged last, so that the reason of a failure comes first
}

// story runs a test at a site without machines.
func story(t *testing.T, play func(*testing.T, *site)) {
	testkit.Long(t)
	harness.Parallel(t)
	harness.Sandboxed(t, func(t *testing.T) {
		s := &site{t: t, dir: t.TempDir(), machines: map[int]*machine{}, members: []int{1, 2, 3}}
		s.values = []string{"--wait 5m", "--wait 100s"} // status explains a failure only if it ends before the test kills it
		t.Cleanup(func() { t.Logf("the commands were:\n%s", &s.transcript) })
		s.network = harness.NewNetworkAt(t, "lan", "10.0.0")
		s.script(`install -D --target-directory="$1/bin" testdata/*`, s.dir)
		s.installProgram(harness.Program())
		play(t, s)
	})
}

// script runs commands outside the machines.
func (s *site) script(commands string, args ...string) {
	s.t.Helper()
	harness.MustRun(s.t, "bash", append([]string{"-euc", "umask 022; " + commands, "script"}, args...)...)
}

// installProgram replaces the executable on all machines.
func (s *site) installProgram(path string) { s.script(`install "$1" "$2/bin/holdfast"`, path, s.dir) }

// do types blocks on the machines that they name, and returns what they printed.
func (s *site) do(blocks docpage.Blocks) (said string) {
	s.t.Helper()
	for _, b := range blocks.With(s.values...) {
		for _, number := range b.Machines(s.members...) {
			said += s.machines[number].run(b.Type())
		}
	}
	return said
}

// each runs commands on every member.
func (s *site) each(commands string) {
	s.t.Helper()
	s.do(docpage.Blocks{docpage.Commands("# on each machine\n" + commands)})
}

// whole waits until the group is whole, and returns its status.
func (s *site) whole() string {
	s.t.Helper()
	return s.machines[s.members[0]].run("holdfast status --wait 1m")
}

func (s *site) master() *machine {
	s.t.Helper()
	s.whole()
	return s.machineIn(s.machines[s.members[0]].run("holdfast cli -p 26379 sentinel get-master-addr-by-name mymaster"))
}

// machineIn returns the first machine whose address is in text.
func (s *site) machineIn(text string) *machine {
	s.t.Helper()
	var number int
	_, rest, _ := strings.Cut(text, "10.0.0.")
	if fmt.Sscanf(rest, "%d", &number); s.machines[number] == nil {
		s.t.Fatalf("%q names no machine", text)
	}
	return s.machines[number]
}

type machine struct {
	t       *testing.T
	site    *site
	number  int
	ip, dir string
	host    *harness.Host
	init    *harness.Daemon // process 1 of the machine; all others end with it
}

// boot is the script of a machine's process 1. Its arguments are the directories of the machine and of the site.
const boot = `mount -t proc proc /proc; mount -t tmpfs run /run
mount --bind "$2/bin" /usr/local/bin; mount --bind "$1/lib" /var/lib; mount --bind "$1/etc" /etc
echo booted; sleep infinity`

// newMachine boots a machine on which the package has just been installed. It replaces any with the same address.
func (s *site) newMachine(number int) *machine {
	s.t.Helper()
	m := &machine{t: s.t, site: s, number: number, ip: fmt.Sprint("10.0.0.", number)}
	m.dir = filepath.Join(s.dir, m.ip)
	if old := s.machines[number]; old != nil {
		old.lose()
	}
	s.machines[number] = m
	s.script(`rm -rf "$1"/{etc,lib,home}; mkdir -p "$1"/{etc,lib,home}; cd "$1"
		printf '%s\n' root:x:0:0::/root:/bin/bash holdfast:x:999:999::/var/lib/holdfast:/usr/sbin/nologin >etc/passwd
		printf '%s\n' root:x:0: holdfast:x:999: >etc/group
		echo 127.0.0.1 localhost >etc/hosts
		install -d -o 999 -g 999 -m 750 etc/holdfast lib/holdfast
		install -o 999 -g 999 -m 640 "$2"/conf/*.toml etc/holdfast`, m.dir, harness.Repository(s.t))

	m.host = s.network.NewHost(s.t, number)
	m.host.Shell("ip route add default via %s", gateway)
	cmd := m.host.Command(context.Background(), "bash", "-euc", boot+" & wait", "init", m.dir, s.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	m.init = harness.Spawn(s.t, cmd)
	m.init.AwaitOutput("booted")
	s.t.Cleanup(func() {
		if log, _ := os.ReadFile(m.journal()); s.t.Failed() && s.machines[number] == m {
			s.t.Logf("the journal of %s ends with:\n%s", m.ip, log[max(0, len(log)-8000):])
		}
	})
	return m
}

func (m *machine) journal() string { return filepath.Join(m.dir, "journal") }

// lose cuts the machine's power: its peers get no notice.
func (m *machine) lose() {
	if m.init.Running() {
		m.host.Unplug()
		m.init.Signal(syscall.SIGKILL)
		<-m.init.Done()
		m.host.Remove()
	}
}

// start runs commands in the background.
func (m *machine) start(commands string) *harness.Daemon {
	cmd := m.shell(context.Background(), commands)
	cmd.WaitDelay = 100 * time.Millisecond // an orphan may keep the output open until the machine ends
	return harness.Spawn(m.t, cmd)
}

// shell returns a shell of root on the machine, which ends at the first command that fails. It has no password in its
// environment, because the tools must find that by themselves.
func (m *machine) shell(ctx context.Context, commands string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--target", strconv.Itoa(m.init.PID), "--mount", "--net", "--pid",
		"bash", "-euo", "pipefail", "-c", "umask 022; cd\n"+commands)
	cmd.Env = []string{
		"PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + filepath.Join(m.dir, "home"),
		"GOMAXPROCS=1", // all machines share the host's processors, so spinning threads would only waste time
		"MACHINES=" + m.site.dir, "JOURNAL=" + m.journal(), "UNITS=" + filepath.Join(harness.Repository(m.t), "conf/systemd"),
	}
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

func (m *machine) try(commands string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), 2*time.Minute)
	defer cancel()
	out, err := m.shell(ctx, commands).CombinedOutput()
	return string(out), err
}

func (m *machine) run(commands string) string {
	m.t.Helper()
	began := time.Now()
	out, err := m.try(commands)
	fmt.Fprintf(&m.site.transcript, "%s, %v:\n%s\n%s\n", m.ip, time.Since(began).Round(time.Millisecond), commands, out)
	if err != nil {
		m.t.Fatalf("%s: %v:\n%s\n%s", m.ip, err, commands, out)
	}
	return out
}

// foreground types a command that keeps its terminal. It returns a function that stops the command.
func (m *machine) foreground(b docpage.Block) (stop func()) {
	m.t.Helper()
	m.write("foreground.sh", "echo $$ >foreground.pid\n"+b.Type())
	m.start("setsid --wait bash -euo pipefail foreground.sh")
	return func() {
		const group = "-$(<foreground.pid)" // a terminal also signals the whole process group
		m.run("kill -- " + group)
		m.await("kill -0 -- "+group+" || echo stopped", "stopped")
	}
}

// await repeats commands until they print all the texts, whether or not they succeed.
func (m *machine) await(commands string, texts ...string) {
	m.t.Helper()
	began := time.Now()
	harness.Await(m.t, 20*time.Second, m.ip+": "+commands, func() error {
		out, _ := m.try(commands)
		if err := harness.CheckText(out, texts...); err != nil {
			harness.Sleep(250) // each attempt starts processes
			return err
		}
		return nil
	})
	fmt.Fprintf(&m.site.transcript, "%s, %v until %q:\n%s\n", m.ip, time.Since(began).Round(time.Millisecond), texts, commands)
}

// expect checks the reply of `holdfast cli`, with spaces in place of its line breaks.
func (m *machine) expect(want, args string) {
	m.t.Helper()
	if got := strings.Join(strings.Fields(m.run("holdfast cli "+args)), " "); got != want {
		m.t.Fatalf("%s: got %q, want %q", args, got, want)
	}
}

func (m *machine) refuses(commands, saying string) {
	m.t.Helper()
	if out, err := m.try(commands); err == nil || !strings.Contains(out, saying) {
		m.t.Fatalf("%s: %s: want a failure with %q, got %v\n%s", m.ip, commands, saying, err, out)
	}
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	m.run("cat >" + name + " <<'END'\n" + text + "END")
}

// info returns a field of INFO at a port.
func (m *machine) info(port, field string) string {
	m.t.Helper()
	return strings.TrimSpace(m.run("holdfast cli -p " + port + " info | sed -n 's/^" + field + "://p'"))
}

func wants(t *testing.T, text string, wanted ...string) {
	t.Helper()
	harness.Must(t, harness.CheckText(text, wanted...))
}
