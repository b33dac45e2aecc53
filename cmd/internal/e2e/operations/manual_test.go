package operations

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/reload"
	"holdfast/cmd/internal/testonly/docpage"
)

// site is the machines of the manual, with separate units. Each is an address of the loopback network, and a directory in
// place of its root directory. Their services are the units of conf/systemd, which the test runs
// in place of systemd.
type site struct {
	t        *testing.T
	dir      string
	network  string // replaces the prefix 10.0.0.
	ports    int    // the first of the ports that replace those in the manual
	systemd  net.Listener
	others   []string                       // pairs of an address in the manual and the server that replaces it
	password string                         // of the group, in place of SECRET
	files    func(name, text string) string // changes the files of separate-units.md; nil: they stay as they are
	quorum   *quorumCheck                   // made while a sentinel is down for a restart, and after its restart or reload

	mu       sync.Mutex
	services map[string]*child.Process // by machine and unit
}

func newSite(t *testing.T) *site {
	t.Helper()
	ports := freeport.Range(t, 6)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, dir: t.TempDir(), network: fmt.Sprintf("127.%d.%d.", ports>>8, ports&0xff), ports: ports, systemd: ln, password: "SECRET", services: map[string]*child.Process{}}
	go s.beSystemd()
	t.Cleanup(func() {
		ln.Close()
		s.end()
	})
	return s
}

func (s *site) root(machine int) string { return filepath.Join(s.dir, fmt.Sprint("machine", machine)) }

func (s *site) ip(machine int) string { return fmt.Sprint(s.network, machine) }

// The ports of each machine, in place of those that the manual names.
func (s *site) node(machine int) string     { return fmt.Sprintf("%s:%d", s.ip(machine), s.ports) }
func (s *site) proxy(machine int) string    { return fmt.Sprintf("%s:%d", s.ip(machine), s.ports+1) }
func (s *site) sentinel(machine int) string { return fmt.Sprintf("%s:%d", s.ip(machine), s.ports+2) }

// here adapts the addresses and paths in text from the manual to a machine of this site.
func (s *site) here(machine int, text string) string {
	root, at, port := s.root(machine), " -h "+s.ip(machine)+" -p ", func(n int) string { return fmt.Sprint(s.ports + n) }
	text = strings.NewReplacer(
		"10.0.0.", s.network, "0.0.0.0", s.ip(machine), "127.0.0.1", s.ip(machine),
		"16379", port(10000), "26379", port(2), "27379", port(3), "6379", port(0), "6380", port(1), "6381", port(5), "9121", port(4),
		"holdfast cli", "holdfast cli"+at+port(1), "redis-cli", "redis-cli"+at+port(0),
		"holdfast status", harness.Program()+" status --file "+root+"/etc/holdfast/proxy.toml",
		"sentinel raft-members", fmt.Sprintf("sentinel raft-id s%d\nsentinel raft-timeout 600ms\nsentinel raft-members", machine),
		"/etc/", root+"/etc/", "/var/lib/", root+"/var/lib/", "/usr/bin/holdfast", root+"/usr/bin/holdfast",
	).Replace(text)
	return strings.NewReplacer(s.others...).Replace(text)
}

// askSystemd is the script that replaces systemctl on a machine.
const askSystemd = `#!/bin/bash
exec 3<>/dev/tcp/%s
echo %d "$@" >&3
read -r said <&3
[ "$said" = done ] || { echo "$said" >&2; exit 1; }
`

// install gives a machine the program and the files of separate-units.md, and the stand-ins for
// what the commands of the manual need of a system.
func (s *site) install(machine int, program string) {
	s.t.Helper()
	files := docpage.Section(s.t, "separate-units.md", "Set up")
	raft := "[raft]\ntimeout = \"600ms\"\n" // this machine may be busy
	if machine <= 3 {                       // it is among the members, whose addresses are all this machine's
		raft += fmt.Sprintf("id = \"s%d\"\n", machine)
	}
	for name, text := range map[string]string{
		"/etc/holdfast/node.toml":     "port = 6379\nbind-source-addr = \"0.0.0.0\"\n" + files[0].Text,
		"/etc/holdfast/sentinel.toml": "port = 26379\n" + strings.Replace(files[1].Text, "[raft]\n", raft, 1),
		"/etc/holdfast/proxy.toml":    "port = 6380\nhold-timeout = \"60s\"\n" + files[2].Text,
	} {
		if s.files != nil {
			text = s.files(name, text)
		}
		s.write(machine, name, s.here(machine, text))
	}
	s.write(machine, "/stand-ins/systemctl", fmt.Sprintf(askSystemd, strings.Replace(s.systemd.Addr().String(), ":", "/", 1), machine))
	s.write(machine, "/stand-ins/chown", "#!/bin/bash\n") // one user owns all files
	s.upgrade(machine, program)
}

// write writes a file of a machine.
func (s *site) write(machine int, name, text string) {
	s.t.Helper()
	name = s.root(machine) + name
	err := os.MkdirAll(filepath.Dir(name), 0o700)
	if err == nil {
		err = os.WriteFile(name, []byte(text), 0o700)
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// upgrade puts another program in the place of a machine's.
func (s *site) upgrade(machine int, program string) {
	s.t.Helper()
	place := s.root(machine) + "/usr/bin/holdfast"
	os.MkdirAll(filepath.Dir(place), 0o700)
	os.Remove(place)
	if err := os.Symlink(program, place); err != nil {
		s.t.Fatal(err)
	}
}

// do types blocks of commands, and edits the files that the other blocks show. It returns what the commands printed.
func (s *site) do(blocks docpage.Blocks, machines ...int) (said string) {
	s.t.Helper()
	for _, b := range blocks {
		switch b.Language {
		case "sh":
			for _, m := range b.Machines(machines...) {
				said += s.shell(m, s.here(m, b.Type()))
			}
		case "toml":
			for _, m := range machines {
				s.edit(m, b.Text)
			}
		default:
			s.t.Fatalf("a block of %q has the language %q", b.Heading, b.Language)
		}
	}
	return said
}

// withUnits adapts a procedure for `holdfast serve` as "Recovery" in docs/separate-units.md says.
func withUnits(blocks docpage.Blocks, units string) docpage.Blocks {
	return blocks.With("/var/lib/holdfast/data", "/var/lib/holdfast", " holdfast\n", " "+units+"\n")
}

// edit puts lines at the head of the file that the first of them names, in place of those with the same keys.
func (s *site) edit(machine int, text string) {
	s.t.Helper()
	name, lines, _ := strings.Cut(strings.TrimPrefix(text, "# "), "\n")
	if strings.Contains(name, "*") {
		for _, component := range []string{"node", "sentinel", "proxy"} {
			s.edit(machine, strings.Replace(text, "*", component, 1))
		}
		return
	}
	old, err := os.ReadFile(s.root(machine) + name)
	if err != nil {
		s.t.Fatal(err)
	}
	keep := string(old)
	for line := range strings.Lines(lines) {
		key, _, _ := strings.Cut(line, " =")
		keep = regexp.MustCompile(`(?m)^`+key+` = .*\n`).ReplaceAllString(keep, "")
	}
	s.write(machine, name, s.here(machine, lines)+keep)
}

// eventually is do for commands that may have to be typed again: a service that was told to reload has not
// done so yet when systemctl returns.
func (s *site) eventually(blocks docpage.Blocks, machines ...int) (said string) {
	s.t.Helper()
	for _, b := range blocks {
		for _, m := range b.Machines(machines...) {
			harness.Await(s.t, 20*time.Second, "the commands succeed", func() error {
				out, err := s.try(m, s.here(m, b.Type()))
				if err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				said += out
				return nil
			})
		}
	}
	return said
}

// shell runs commands on a machine. Each has to succeed.
func (s *site) shell(machine int, commands string) string {
	s.t.Helper()
	out, err := s.try(machine, commands)
	s.t.Logf("machine %d:\n%s\n%s", machine, commands, out)
	if err != nil {
		s.t.Fatalf("on machine %d: %v", machine, err)
	}
	return out
}

func (s *site) try(machine int, commands string) (out string, err error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-euo", "pipefail", "-c", commands)
	cmd.Dir = s.root(machine)
	cmd.Env = append(os.Environ(), "REDISCLI_AUTH="+s.password, fmt.Sprintf("PATH=%s/stand-ins:%[1]s/usr/bin:%s", s.root(machine), os.Getenv("PATH")))
	b, err := cmd.CombinedOutput()
	return string(b), err
}

// beSystemd does what the machines' systemctl asks for.
func (s *site) beSystemd() {
	for {
		conn, err := s.systemd.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			line, _ := bufio.NewReader(conn).ReadString('\n')
			said := "done"
			if err := s.systemctl(strings.Fields(line)); err != nil {
				said = err.Error()
			}
			fmt.Fprintln(conn, said)
		}()
	}
}

// systemctl is called with a machine, a verb and units.
func (s *site) systemctl(args []string) error {
	machine, verb := args[0], args[1]
	units := slices.DeleteFunc(args[2:], func(a string) bool { return strings.HasPrefix(a, "--") })
	quorum := s.quorum
	if !slices.Contains(units, "holdfast-sentinel") || verb != "restart" && verb != "reload" {
		quorum = nil
	}
	if verb == "restart" && quorum != nil {
		s.stop(machine, "holdfast-sentinel")
		if err := quorum.commit(machine); err != nil {
			return err
		}
	}
	if err := s.control(machine, verb, units); err != nil {
		return err
	}
	return quorum.commit()
}

func (s *site) control(machine, verb string, units []string) error {
	if verb == "stop" || verb == "restart" || verb == "disable" {
		for _, unit := range units {
			s.stop(machine, unit)
		}
	}
	switch verb {
	case "stop", "disable", "daemon-reload":
		return nil
	case "reload": // as ExecReload does
		for _, unit := range units {
			if _, err := reload.Ask(s.t.Context(), s.service(machine, unit).PID); err != nil && !errors.As(err, new(reload.Note)) {
				return err
			}
		}
		return nil
	}
	started := make(chan error, len(units))
	for _, unit := range units { // systemd starts them at the same time
		go func() { started <- s.start(machine, unit) }()
	}
	for range units {
		if err := <-started; err != nil {
			return err
		}
	}
	return nil
}

func (s *site) stop(machine, unit string) {
	if p := s.service(machine, unit); p != nil {
		p.Stop(context.Background(), 20*time.Second)
	}
}

func (s *site) service(machine, unit string) *child.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.services[machine+" "+unit]
}

// start starts a service as its unit says, and returns once it is ready.
func (s *site) start(machine, unit string) error {
	var number int
	fmt.Sscan(machine, &number)
	cmd, err := s.commandOf(number, unit)
	if err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(s.root(number), unit+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	socket := filepath.Join(s.root(number), unit+".notify")
	os.Remove(socket)
	ready, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return err
	}
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	p, err := child.Start(cmd)
	if err != nil {
		return errors.Join(err, ready.Close())
	}
	go func() { <-p.Done(); ready.Close() }()
	s.mu.Lock()
	s.services[machine+" "+unit] = p
	s.mu.Unlock()
	if !slices.Contains(cmd.Args, "--supervised") {
		return nil
	}
	heard := make(chan error, 1)
	go func() {
		for message := make([]byte, 1000); ; { // Redis reports its status before it listens
			if n, err := ready.Read(message); err != nil || strings.Contains(string(message[:n]), "READY=1") {
				heard <- err
				return
			}
		}
	}()
	select {
	case err = <-heard:
	case <-p.Done():
		err = fmt.Errorf("%s on machine %s ended: %v", unit, machine, p.Err())
	case <-time.After(time.Minute):
		err = fmt.Errorf("%s on machine %s is not ready after a minute", unit, machine)
	}
	return err
}

// commandOf is what a unit of Holdfast's packages, or of Debian's for Redis, starts. A drop-in goes before it.
func (s *site) commandOf(machine int, unit string) (*exec.Cmd, error) {
	text, err := os.ReadFile(filepath.Join(harness.Root, "conf", "systemd", unit+".service"))
	switch unit {
	case "redis-server":
		text, err = []byte("\nExecStart=redis-server /etc/redis/redis.conf --supervised systemd --daemonize no\n"), nil
	case "redis-sentinel":
		text, err = []byte("\nExecStart=redis-server /etc/redis/sentinel.conf --sentinel --supervised systemd --daemonize no\n"), nil
	}
	if err != nil {
		return nil, err
	}
	says := func(text, key string) string {
		_, value, _ := strings.Cut(text, "\n"+key+"=")
		value, _, _ = strings.Cut(value, "\n")
		return value
	}
	command, dir := s.here(machine, says(string(text), "ExecStart")), s.here(machine, says(string(text), "WorkingDirectory"))
	if dropIn, err := os.ReadFile(s.root(machine) + "/etc/systemd/system/" + unit + ".service.d/holdfast.conf"); err == nil {
		command = says(string(dropIn), "ExecStart=\nExecStart")
	}
	words := strings.Fields(command)
	cmd := exec.Command(words[0], words[1:]...)
	if cmd.Dir = dir; dir == "" {
		cmd.Dir = s.root(machine)
	}
	return cmd, os.MkdirAll(cmd.Dir, 0o700)
}

func (s *site) kill(machine, unit string) {
	p := s.service(machine, unit)
	p.Signal(syscall.SIGKILL)
	<-p.Done()
}

// lose kills all services of a machine: it is gone.
func (s *site) lose(machine int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, p := range s.services {
		if strings.HasPrefix(name, fmt.Sprint(machine, " ")) {
			p.Signal(syscall.SIGKILL)
			<-p.Done()
		}
	}
}

// end stops all services, and shows their logs if the test has failed.
func (s *site) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all sync.WaitGroup
	for _, p := range s.services {
		all.Go(func() { p.Stop(context.Background(), time.Second) })
	}
	all.Wait()
	if s.t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(s.dir, "*", "*.log"))
		for _, name := range logs {
			b, _ := os.ReadFile(name)
			s.t.Logf("%s:\n%s", name, b[max(0, len(b)-5000):])
		}
	}
}
