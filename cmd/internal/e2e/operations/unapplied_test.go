package operations

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/reload"
	"holdfast/conf"
)

// changedValue returns a valid value of d that is not its default.
func changedValue(t *testing.T, d *conf.Directive) string {
	candidates := slices.Concat([]string{"yes", "no"}, d.Enum)
	switch d.Type {
	case conf.Bool, conf.Enum, conf.Words:
	case conf.Port:
		return strconv.Itoa(freeport.Port(t))
	case conf.Addr, conf.Addrs:
		return freeport.Addr(t)
	case conf.HostPort:
		return fmt.Sprint("127.0.0.1 ", freeport.Port(t))
	default:
		candidates = []string{"1001", "1001s", "7", "8", fmt.Sprint(d.Min), "7 7", "7 8 9", "normal 1gb 1gb 7", "KEA"}
	}
	initial, _ := d.Parse(d.Default, nil)
	for _, text := range candidates {
		if v, err := d.Parse(text, nil); err == nil && d.Format(v) != d.Format(initial) {
			return text
		}
	}
	t.Fatalf("the test needs a value for %s", d.Name)
	return ""
}

// A reload never passes over a changed directive: it applies it, or prints its name until the change is undone.
func TestReloadAppliesOrReportsEveryDirective(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, part := range []conf.Part{conf.Node, conf.Sentinel, conf.Proxy} {
		t.Run(part.String(), func(t *testing.T) {
			harness.Parallel(t)
			dir, master, raft := t.TempDir(), freeport.Port(t), freeport.Addr(t)
			file := func(name, text string) string {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
					t.Fatal(err)
				}
				return filepath.Join(dir, name)
			}
			identity := certify(t, nil, 90*day, "component")
			pem, copied := savePEM(t, dir+"/a.pem", identity), savePEM(t, dir+"/b.pem", identity)
			script := file("script", "#!/bin/sh\n")
			harness.Execute(t, time.Minute, "ca", "create", dir+"/ca")
			values := map[string]string{
				"bind": "127.0.0.1 127.0.0.2", "bind-source-addr": "127.0.0.1", "announce-ip": "127.0.0.2", "replica-announce-ip": "127.0.0.2",
				"dir": t.TempDir(), "logfile": dir + "/log", "pidfile": dir + "/pid", "unixsocket": dir + "/socket", "loglevel": "verbose", "protected-mode": "yes",
				"user": "app on", "aclfile": file("users", "user app on\n"), "password-file": file("password", "secret"), "rename-command": "flushall wipe",
				"tls-cert-file": copied, "tls-key-file": copied, "tls-ca-cert-file": copied, "tls-client-cert-file": copied, "tls-client-key-file": copied,
				"tls-ca-cert-dir": dir, "tls-group-ca": dir + "/ca", "tls-protocols": "TLSv1.3", "raft.timeout": "300ms", "backup-url": "file://" + dir, "address-map": "127.0.0.2=127.0.0.1",
				"raft.members": "a=" + freeport.Addr(t), "raft.single": "no", "monitor.notification-script": script, "monitor.client-reconfig-script": script,
			}
			lines := map[conf.Part][]string{
				conf.Node:     {`save ""`},
				conf.Sentinel: {"raft.single yes", "raft.id a", "raft.listen " + raft, fmt.Sprint("sentinel monitor m 127.0.0.1 ", master, " 1")},
				conf.Proxy:    {"master " + harness.Local(master)},
			}[part]
			if part == conf.Proxy {
				harness.NewService(t, "node", dir, master).Start(t)
			}
			s := harness.NewService(t, part.String(), dir, freeport.Port(t), append(lines, "tls-cert-file "+pem, "tls-key-file "+pem, "tls-ca-cert-file "+pem)...)
			s.Start(t)
			harness.Await(t, 20*time.Second, "it is ready", func() error {
				if part == conf.Sentinel { // with this, the group is in the raft log
					_, err := harness.Do(t, time.Second, harness.Local(s.Port), "SENTINEL", "SET", "m", "auth-user", "u", "auth-pass", "p")
					return err
				}
				_, err := harness.Do(t, time.Second, harness.Local(s.Port), "PING")
				return err
			})
			text, _ := os.ReadFile(s.File)
			for _, d := range conf.Directives(part) {
				cutsOff := part == conf.Proxy && slices.Contains([]string{"master", "auth-pass", "tls-replication", "tls-group-ca"}, d.Name) // refused after 10 seconds
				if d.Inert != "" || d.Name == "monitor.name" || cutsOff {
					continue
				}
				change := conf.Change{Key: d.Name, Text: values[d.Name]}
				if change.Text == "" {
					change.Text = changedValue(t, d)
				}
				name, ofGroup := strings.CutPrefix(d.Name, "monitor.")
				if ofGroup {
					change.Monitor = "m"
				}
				if err := conf.Rewrite(s.File, part, change); err != nil {
					t.Fatal(err)
				}
				before, _ := os.ReadFile(s.Log)
				_, outcome := reload.Ask(t.Context(), s.Process.PID)
				named := `(?m:^|[ "=(])` + regexp.QuoteMeta(name) + `\b`
				applied := func() bool {
					if part == conf.Proxy { // its new process has read the whole file, but is the child of the first
						return !slices.Contains([]string{"pidfile", "daemonize", "supervised"}, name)
					}
					after, _ := os.ReadFile(s.Log)
					return regexp.MustCompile(`changed.*` + named + `.*needs-restart`).Match(after[len(before):])
				}
				switch note, isNote := errors.AsType[reload.Note](outcome); {
				case outcome != nil && !isNote:
					ofProxy := part == conf.Proxy && slices.Contains([]string{"join", "join-file", "floating-address"}, d.Name)
					if !ofProxy && !slices.Contains([]string{"monitor.quorum", "sentinels", "cluster", "auth-user"}, d.Name) { // these contradict the other lines
						t.Errorf("%s %s is refused: %v", d.Name, change.Text, outcome)
					}
				case !regexp.MustCompile(named).MatchString(string(note)): // the log's line may come after the answer
					testkit.Eventually(t, fmt.Sprintf("%s %s is applied, since %q does not report it", d.Name, change.Text, note), applied)
				}
				file(filepath.Base(s.File), string(text))
				harness.Shell(t, "rm -f %s/*.password-required", s.Dir()) // or the password could not be undone
				if part == conf.Proxy && outcome == nil {
					continue // saves a process; the next reload undoes it
				}
				if _, err := reload.Ask(t.Context(), s.Process.PID); err != nil {
					t.Fatalf("after the change of %s is undone: %v", d.Name, err)
				}
			}
		})
	}
}

// What an operator's edits and mistakes lead to on one machine of `holdfast serve`.
func TestEditsOfAMachine(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	s := &scene{t: t}
	m := &servedMachine{scene: s, host: nextNetwork() + "1", dir: t.TempDir(), process: harness.NewDaemon(t, "the machine")}
	m.args = []string{"serve", "holdfast.toml", "--peers", m.host, "--address", m.host, "--port-offset", strconv.Itoa(sceneOffset), "--password-file", "password",
		"--node.hz", "20", "--node.pidfile", m.dir + "/node.pid"}
	write := func(name, text string) { s.must(os.WriteFile(filepath.Join(m.dir, name), []byte(text), 0o600)) }
	reloadWith := func(text string, status int, want ...string) {
		t.Helper()
		write("holdfast.toml", text)
		_, stderr, got := harness.Execute(t, time.Minute, "reload", strconv.Itoa(m.process.PID))
		if got != status || (stderr == "") != (want == nil) || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(stderr, w) }) {
			t.Fatalf("%q: status %d and %q, want %d and %q", text, got, stderr, status, want)
		}
	}

	write("holdfast.toml", "node.hz = 30")
	write("password", "# the group's\nsecret\n")
	m.start()
	s.await("a new group refuses a comment", func() bool { return strings.Contains(m.process.Out.String(), "delete that line") })
	if <-m.process.Done(); m.process.Err() == nil || m.pid("node") != 0 {
		t.Fatal("it has not failed")
	}
	write("password", "secret\n")
	m.start()
	s.await("it is ready", func() bool { return strings.Contains(m.process.Out.String(), "ready: ") })

	harness.Execute(t, time.Minute, "ca", "create", m.dir+"/ca")
	for range 2 {
		reloadWith(fmt.Sprintf("backup-url = 'file://%s'\ntls-group-ca = 'ca'\nparallel-syncs = 2\nnode.hz = 40", t.TempDir()), 0,
			"restart: backup-url", "tls-group-ca takes effect at a restart", "SENTINEL SET mymaster parallel-syncs 2", "hz is ignored in the file")
	}
	reloadWith("node.hz = 20", 0)

	for _, status := range []int{1, 0} { // only a port that the machine has never had is checked in advance
		busy, err := net.Listen("tcp", m.at(9120))
		s.must(err)
		reloadWith("metrics = true", status, "metrics", m.at(9120))
		busy.Close()
		reloadWith("metrics = true", 0)
		reloadWith("", 0)
	}
	reloadWith(fmt.Sprintf("metrics = true\nnode.admin = %q\nproxy.admin = %q", m.at(9132), m.at(9122)), 0, "restart: admin")
	allUp := func() bool { return m.metric("holdfast_component_up") == 3 }
	s.await("the node is found at its old port, and the proxy at its new one", allUp)
	old := m.pid("node")
	m.signal("node", syscall.SIGKILL)
	s.await("the next node is found at the new port", func() bool { return m.pid("node") != old && m.pid("node") != 0 && allUp() })

	write("password", "secret\n# the group's\n")
	reloadWith("", 0, "not a comment but a valid password")
}
