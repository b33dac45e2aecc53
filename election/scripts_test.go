package election

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/consensus/memnet"
	"holdfast/election/internal/events"
	"holdfast/election/topology"
)

// recorder is a script that writes down how it is called. Its value is the path.
type recorder string

func newRecorder(t *testing.T) recorder {
	path := filepath.Join(t.TempDir(), "script")
	syscall.ForkLock.RLock() // a process that starts now would inherit the open file, and a file that is being written cannot be executed
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte("#!/bin/sh\necho \"$*\" >> \"$0.calls\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return recorder(path)
}

// calls are the arguments of each call so far.
func (r recorder) calls() []string {
	text, _ := os.ReadFile(string(r) + ".calls") // none before the first call
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

func (r recorder) wasCalled(args string) bool { return slices.Contains(r.calls(), args) }

// After a failover every sentinel has called its own two scripts, and one of them as the leader.
func TestScriptsOfAFailover(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	notified, reconfigured := map[string]recorder{}, map[string]recorder{}
	for _, id := range ids {
		notified[id], reconfigured[id] = newRecorder(t), newRecorder(t)
	}
	c := newCluster(t, 3, func(c *cluster) {
		c.adjust = func(cfg *conf.SentinelConfig) {
			m := &cfg.Monitors[0]
			m.NotificationScript, m.ClientReconfigScript = string(notified[cfg.Raft.ID]), string(reconfigured[cfg.Raft.ID])
		}
	})
	old := c.whole(2)
	c.nodes.nodes[old.Master.Addr].kill()
	now := c.until("another master", func(t *topology.Topology) bool { return t.Master.Addr != old.Master.Addr })
	was, is := strings.ReplaceAll(old.Master.Addr, ":", " "), strings.ReplaceAll(now.Master.Addr, ":", " ")
	leaders := 0
	for _, id := range ids {
		for _, event := range []string{"+sdown master mymaster " + was, "+failover-end master mymaster " + was, "+switch-master mymaster " + was + " " + is} {
			testkit.Eventually(t, id+" to call its notification-script with "+event, func() bool { return notified[id].wasCalled(event) })
		}
		for _, call := range notified[id].calls() {
			if name, _, _ := strings.Cut(call, " "); events.Level(name) != slog.LevelWarn {
				t.Errorf("%s called its notification-script with %s, which is no warning", id, call)
			}
		}
		leads, follows := fmt.Sprintf("mymaster leader start %s %s", was, is), fmt.Sprintf("mymaster observer start %s %s", was, is)
		testkit.Eventually(t, id+" to call its client-reconfig-script", func() bool {
			return reconfigured[id].wasCalled(leads) || reconfigured[id].wasCalled(follows)
		})
		if reconfigured[id].wasCalled(leads) {
			leaders++
		}
		if calls := reconfigured[id].calls(); len(calls) != 1 {
			t.Errorf("%s called its client-reconfig-script %d times: %q", id, len(calls), calls)
		}
	}
	if leaders != 1 {
		t.Errorf("%d sentinels called client-reconfig-script as the leader", leaders)
	}
}

// The scripts are a sentinel's own. SENTINEL SET changes them here alone, and the other options everywhere.
func TestSetScripts(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, quiet, func(c *cluster) {
		adjust := c.adjust
		c.adjust = func(cfg *conf.SentinelConfig) {
			if adjust != nil {
				adjust(cfg)
			}
			cfg.DenyScripts = false
		}
	})
	c.whole(2)
	script := newRecorder(t)
	set := func(want string, options ...string) {
		t.Helper()
		v, err := c.do("s1", append([]string{"SENTINEL", "SET", "mymaster"}, options...)...)
		if !strings.HasPrefix(v.Text, want) {
			t.Errorf("SENTINEL SET %q: %s, %v", options, v.Text, err)
		}
	}
	set("ERR Notification script seems non existing or non executable", "quorum", "3", "notification-script", string(script)+".absent")
	set("ERR Client reconfiguration script seems non existing or non executable", "client-reconfig-script", filepath.Dir(string(script)))
	if got := c.master("s1", "quorum"); got != "2" {
		t.Errorf("an option beside a wrong one was applied: the quorum is %s", got)
	}
	set("OK", "quorum", "3", "Notification-Script", string(script))
	testkit.Eventually(t, "the new script to be called", func() bool {
		return script.wasCalled("+set master mymaster " + strings.ReplaceAll(c.nodes.order[0], ":", " ") + " notification-script " + string(script))
	})
	testkit.Eventually(t, "the quorum at the others", func() bool { return c.master("s2", "quorum") == "3" && c.master("s3", "quorum") == "3" })
	if here, there := c.master("s1", "notification-script"), c.master("s2", "notification-script"); here != string(script) || there != "" {
		t.Errorf("s1 calls %q, s2 calls %q", here, there)
	}
	set("OK", "notification-script", "")
	if got := c.master("s1", "notification-script"); got != "" {
		t.Errorf("s1 calls %q", got)
	}
}

// SIGHUP brings into force what the file says now about one sentinel, among it who may change the scripts, and a new group.
func TestSettingsAreReadAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, script := filepath.Join(dir, "sentinel.toml"), newRecorder(t)
	port, raft := freeport.Port(t), freeport.Addr(t)
	write := func(first, groups string) {
		t.Helper()
		text := fmt.Sprintf("bind = [\"127.0.0.1\"]\nport = %d\ndir = %q\n%s\n[raft]\nsingle = true\nlisten = %q\n", port, dir, first, raft)
		if err := os.WriteFile(file, []byte(text+groups), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	group := func(name, more string) string {
		return fmt.Sprintf("[[monitor]]\nname = %q\nmaster = %q\n%s", name, freeport.Addr(t), more) // nobody is there
	}
	write("", group("m", ""))
	s, log, err := alone(t, file)
	if err != nil {
		t.Fatal(err)
	}
	do := connect(t, s.Addr(), "")
	testkit.Eventually(t, "m to be monitored", func() bool { return strings.Contains(do("SENTINEL MASTERS"), "name m ") })
	set := "SENTINEL SET m notification-script " + string(script)
	if got := do(set); !strings.Contains(got, "denied for security reasons") {
		t.Errorf("before: %s", got)
	}
	write("deny-scripts-reconfig = false\nmaxclients = 77\nannounce-port = 5\nlogfile = \"other\"\n", group("m", "quorum = 1\nfailover-timeout = 7000\n")+group("n", ""))
	s.Reread()
	if got := do(set); got != "OK" {
		t.Errorf("the changed file does not let SENTINEL SET change a script: %s", got)
	}
	if got := do("INFO clients") + do("SENTINEL CONFIG GET announce-port"); !strings.Contains(got, "maxclients:77") || !strings.Contains(got, "announce-port 5") {
		t.Error(got)
	}
	testkit.Eventually(t, "n to be monitored", func() bool { return strings.Contains(do("SENTINEL MASTERS"), "name n ") })
	for _, want := range []string{"needs-restart=logfile", "SENTINEL SET m failover-timeout 7000"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
	s.Reread()
	if got := fmt.Sprint(s.Unapplied()); !strings.HasPrefix(got, "[logfile]") || !strings.Contains(got, "failover-timeout is ignored") {
		t.Errorf("unapplied after a second reload: %s", got)
	}
}

// The file names the scripts, at the start and at SIGHUP, and SENTINEL SET writes them there.
func TestScriptsInFile(t *testing.T) {
	t.Parallel()
	for _, syntax := range []struct{ name, text, option string }{
		{"sentinel.toml", "bind = [\"127.0.0.1\"]\nport = %d\ndir = %q\ndeny-scripts-reconfig = false\n[raft]\nsingle = true\n[[monitor]]\nname = \"m\"\nmaster = %q\n", "notification-script = %q\n"},
		{"sentinel.conf", "bind 127.0.0.1\nport %d\ndir %q\nsentinel deny-scripts-reconfig no\nsentinel raft-single yes\nsentinel monitor m %s 1\n", "sentinel notification-script m %q\n"},
	} {
		t.Run(syntax.name, func(t *testing.T) {
			t.Parallel()
			first, second, third := newRecorder(t), newRecorder(t), newRecorder(t)
			dir, master := t.TempDir(), freeport.Addr(t) // nobody is there
			if syntax.name == "sentinel.conf" {
				master = strings.ReplaceAll(master, ":", " ")
			}
			file, text := filepath.Join(dir, syntax.name), fmt.Sprintf(syntax.text, freeport.Port(t), dir, master)
			write := func(script string) {
				t.Helper()
				if err := os.WriteFile(file, []byte(text+fmt.Sprintf(syntax.option, script)), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			log := new(logBuffer)
			load := func() (*Sentinel, error) {
				t.Helper()
				settings, err := conf.Load[conf.SentinelConfig](file, nil)
				if err != nil {
					t.Fatal(err)
				}
				return New(settings, slog.New(slog.NewTextHandler(log, nil)))
			}
			write(string(first))
			s, err := load()
			if err != nil {
				t.Fatal(err)
			}
			s.network = memnet.New[consensus.Greeting]()
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { s.Close() })
			monitored := "master m " + strings.ReplaceAll(master, ":", " ")
			testkit.Eventually(t, "the script of the start to be called", func() bool { return first.wasCalled("+monitor " + monitored + " quorum 1") })

			write(string(second))
			s.Reread()
			if v, err := doAt(s.Addr(), "SENTINEL", "SET", "m", "failover-timeout", "9000"); err != nil || v.Text != "OK" {
				t.Fatal(v.Text, err)
			}
			testkit.Eventually(t, "the new script of the file to be called", func() bool { return second.wasCalled("+set " + monitored + " failover-timeout 9000") })

			if v, err := doAt(s.Addr(), "SENTINEL", "SET", "m", "notification-script", string(third)); err != nil || v.Text != "OK" {
				t.Fatal(v.Text, err)
			}
			if b, err := os.ReadFile(file); !strings.Contains(string(b), string(third)) || strings.Contains(string(b), string(second)) {
				t.Errorf("the file has\n%s%v", b, err)
			}

			write("/absent")
			s.Reread()
			if got := s.scripts.Paths("m"); len(got) != 1 || got[0][1] != string(third) || !strings.Contains(log.String(), "nothing was changed") {
				t.Errorf("after a wrong file the scripts are %v; the log has\n%s", got, log)
			}
			want := file + ": notification-script of m: Notification script seems non existing or non executable: /absent: no such file or directory."
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log does not say what is wrong with the file:\n%s", log)
			}
			s.Close()
			if s, err = load(); err != nil {
				t.Fatal(err)
			}
			s.network = memnet.New[consensus.Greeting]()
			if err := s.Start(); err != nil {
				t.Fatalf("a sentinel does not start with that file: %v", err)
			}
			defer s.Close()
			if !strings.Contains(log.String(), "A script will not be called: "+want) {
				t.Errorf("the log does not say that the script is not called:\n%s", log)
			}
		})
	}
}
