package operations

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/e2e/harness"
)

// wantReload runs `holdfast reload`, which must succeed silently or, if reason is set, fail with it.
func wantReload(t *testing.T, pid int, reason string) {
	t.Helper()
	_, stderr, status := harness.Execute(t, time.Minute, "reload", strconv.Itoa(pid))
	if (status == 0) != (reason == "") || (stderr == "") != (reason == "") || !strings.Contains(stderr, reason) {
		t.Errorf("reload: status %d, %q; want %q", status, stderr, reason)
	}
}

// linkedProxy is a proxy whose program is a symbolic link, with one client.
type linkedProxy struct {
	*child.Process
	t         *testing.T
	link, log string
	addr      string
	client    func(request, want string)
}

// startLinkedProxy starts target through a link, by a name in which DIR is the link's directory.
func startLinkedProxy(t *testing.T, target, name, master string) *linkedProxy {
	t.Helper()
	dir, port := t.TempDir(), freeport.Port(t)
	p := &linkedProxy{t: t, link: filepath.Join(dir, "holdfast"), log: filepath.Join(dir, "log"), addr: harness.Local(port)}
	p.pointAt(target)
	cmd := exec.Command(p.link, "proxy", "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--master", master, "--logfile", p.log)
	cmd.Args[0], cmd.Dir, cmd.Env = strings.ReplaceAll(name, "DIR", dir), dir, append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
	p.Process = harness.Spawn(t, cmd).Process
	harness.AwaitDo(t, time.Minute, harness.Local(port), "PING")
	p.client = dialFor(t.Context(), t, harness.Local(port))
	p.client("WATCH k", "OK")
	return p
}

func (p *linkedProxy) pointAt(target string) {
	p.t.Helper()
	if err := errors.Join(os.Symlink(target, p.link+".new"), os.Rename(p.link+".new", p.link)); err != nil {
		p.t.Fatal(err)
	}
}

func (p *linkedProxy) pointAtScript(script string) {
	p.t.Helper()
	if err := os.WriteFile(p.link+".txt", []byte("#!/bin/bash\n"+script+"\n"), 0o700); err != nil {
		p.t.Fatal(err)
	}
	copyProgram(p.t, p.link+".txt", p.link+".sh") // a file that this process wrote may still be open in a fork
	p.pointAt(p.link + ".sh")
}

func TestReloadRunsTheProgramAtThePath(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	var p *linkedProxy
	for _, name := range []string{"DIR/holdfast", "./holdfast", "holdfast"} {
		p = startLinkedProxy(t, harness.Program(), name, master)
		p.pointAt("missing")
		wantReload(t, p.PID, "no such file")
	}
	for range 2 { // while the first process serves, and while a child does
		for script, reason := range map[string]string{
			`exit 3`:              "exit status 3",
			`exec sleep 600 3>&-`: "did not become ready",
			fmt.Sprintf(`exec %q "$@" --prot 1`, harness.Program()): "prot",
		} {
			p.pointAtScript(script)
			wantReload(t, p.PID, reason)
		}
		p.pointAt(harness.Program())
		var both sync.WaitGroup
		for range 2 {
			both.Go(func() { wantReload(t, p.PID, "") })
		}
		both.Wait()
		p.client("SET other v", "OK")
	}
	bystander := harness.Spawn(t, exec.Command("sleep", "600"))
	wantReload(t, bystander.PID, "not a node, sentinel or proxy")
}

// systemd sends SIGTERM to every process of a unit. The process that serves after a reload gets another from
// its parent.
func TestReloadedProxyDrainsWhenEveryProcessIsStopped(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	for _, reloads := range []int{1, 3} {
		p := startLinkedProxy(t, harness.Program(), "DIR/holdfast", master)
		for range reloads {
			wantReload(t, p.PID, "")
		}
		logged, _ := os.ReadFile(p.log)
		started := regexp.MustCompile(`Started the new process.*pid=(\d+)`).FindAllSubmatch(logged, -1)
		serving, _ := strconv.Atoi(string(started[reloads-1][1]))
		harness.MustDo(t, master, "CLIENT", "PAUSE", "600000", "WRITE")
		reply := harness.Pipelined(t, p.addr, []string{"SET", "other", "v"})
		harness.Await(t, time.Minute, "the write waits at the master", func() error {
			return harness.CheckText(harness.MustDo(t, master, "INFO", "clients"), "blocked_clients:1")
		})
		p.Signal(syscall.SIGTERM)
		harness.Await(t, time.Minute, "the proxy drains", func() error {
			if _, err := harness.Do(t, time.Second, p.addr, "PING"); err == nil {
				return errors.New("it accepts clients")
			}
			return nil
		})
		if err := harness.Signal(serving, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		harness.MustDo(t, master, "CLIENT", "UNPAUSE")
		harness.WantNext(t, "the write in flight", reply, "OK")
		if <-p.Done(); p.Err() != nil {
			t.Errorf("after %d reloads the proxy ends with %v", reloads, p.Err())
		}
	}
}

// A stop may hit the new process of a reload before that can handle the signal. The proxy has not failed.
func TestStopDuringAReload(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	p := startLinkedProxy(t, harness.Program(), "DIR/holdfast", master)
	p.pointAtScript(`trap 'sleep 0.3; exit 143' TERM; touch "$0.started"; while :; do sleep 0.05; done`) // outlasts the old one
	p.Signal(syscall.SIGHUP)
	harness.Await(t, time.Minute, "the new process runs", func() error { _, err := os.Stat(p.link + ".started"); return err })
	p.Signal(syscall.SIGTERM)
	if <-p.Done(); p.Err() != nil {
		t.Errorf("the proxy ends with %v", p.Err())
	}
}

// After an upgrade by reload the first process is still the released program. Outcomes are reported all the
// same, and the release can take over again.
func TestReloadUnderAReleasedParent(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	master := harness.StartServer(t, exec.Command(harness.Program(), "node", "--save", "", "--managed", "no"))
	installed := filepath.Join(t.TempDir(), "holdfast")
	copyProgram(t, released, installed)
	p := startLinkedProxy(t, installed, "DIR/holdfast", master)
	p.link = installed // the release has resolved the link
	p.pointAt(harness.Program())
	if _, stderr, status := harness.Execute(t, time.Minute, "reload", strconv.Itoa(p.PID)); status != 0 {
		t.Fatal(stderr)
	}
	harness.AwaitLogged(t, p.log, "took over the clients", 1)
	p.pointAtScript("exit 3")
	wantReload(t, p.PID, "exit status 3")
	for _, next := range []string{harness.Program(), released, harness.Program()} {
		p.pointAt(next)
		wantReload(t, p.PID, "")
	}
	harness.AwaitLogged(t, p.log, "took over the clients", 4)
	harness.ReplaceProxy(t, p.PID, p.log)
	p.client("MULTI", "OK")
	p.client("SET k v", "QUEUED")
	p.client("EXEC", "OK")
}
