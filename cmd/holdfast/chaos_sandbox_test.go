package main_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

var keepLogsIn = flag.String("logs", "", "directory that gets the whole logs of TestBadDays and TestDrillAtSize")

// inSandbox is set in the process that sandboxed starts.
const inSandbox = "HOLDFAST_TEST_SANDBOX"

// sandboxed runs the test again in a process with network and mount namespaces of its own, and
// calls play there. Its firewall rules and mounts affect nobody else and end with the process.
func sandboxed(t *testing.T, play func(t *testing.T)) {
	if os.Getenv(inSandbox) != "" {
		mustRun(t, "ip", "link", "set", "lo", "up")
		play(t)
		return
	}
	args := []string{"-test.run", "^" + t.Name() + "$", "-test.v"}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.Command(os.Args[0], args...)
	cmd.Env = append(os.Environ(), inSandbox+"=yes", programInHub+"="+program)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS}
	said := new(safeBuffer)
	cmd.Stdout = io.MultiWriter(t.Output(), said)
	cmd.Stderr = cmd.Stdout
	process, err := child.Start(cmd)
	require(t, "netns", err)
	<-process.Done()
	if err := process.Err(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(said.String(), "--- SKIP") {
		t.Skip("skipped in its namespaces, for the reason above")
	}
}

func mustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v: %s", name, args, err, out)
	}
	return string(out)
}

// taggedCluster is a group whose components the kernel can tell apart, also after a restart: each
// has its own group ID, which firewall rules match, and each node its own memory cgroup.
type taggedCluster struct {
	*cluster
	cgroups map[string]string // directories, by the node's address
}

// noMemoryLimit is more than any test uses.
const noMemoryLimit = 64 << 30

// startTaggedCluster runs the supervisor of `holdfast up` in this process, with a script in place
// of the program.
func startTaggedCluster(t *testing.T, dir, args string) *taggedCluster {
	t.Helper()
	opts, err := up.Parse(append([]string{"--dir", dir}, strings.Fields(clusterPorts(t)+" "+args)...))
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	c := &taggedCluster{cluster: &cluster{t: t, opts: opts, out: new(safeBuffer), done: done}, cgroups: map[string]string{}}
	supervisor, err := up.New(opts, c.writeLauncher(), c.out)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		if err := supervisor.Run(ctx); err != nil {
			fmt.Fprintln(c.out, err)
		}
	}()
	t.Cleanup(func() {
		if t.Failed() {
			c.keepLogs()
		}
		if *keepLogsIn != "" {
			mustRun(t, "sh", "-c", `mkdir -p "$1" && for d in "$0"/*/; do cp "$d/log" "$1/$(basename "$d").log"; done`, dir, *keepLogsIn)
		}
		cancel()
		<-done
	})
	if err := c.awaitReady(); err != nil {
		t.Fatal(err)
	}
	return c
}

// writeLauncher returns the path of a script that tags a component and then becomes the program.
func (c *taggedCluster) writeLauncher() string {
	plan, err := up.Plan(c.opts)
	if err != nil {
		c.t.Fatal(err)
	}
	script := "#!/bin/sh\ncase \"$* \" in\n"
	for _, p := range plan {
		script += fmt.Sprintf("*'--dir %s '*) tag=%s", p.Dir, tagOf(p.Addr))
		if p.Kind == conf.Node {
			procs := memoryGroup(c.t, noMemoryLimit)
			c.cgroups[p.Addr] = filepath.Dir(procs)
			script += "; echo $$ >" + procs
		}
		script += ";;\n"
	}
	script += fmt.Sprintf("esac\nexec setpriv --pdeathsig keep --clear-groups --regid $tag '%s' \"$@\"\n", program)
	path := filepath.Join(c.t.TempDir(), "holdfast")
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		c.t.Fatal(err)
	}
	return path
}

// tagOf returns the group ID of the component at addr, which is the number of its port.
func tagOf(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }

// limitMemory sets the memory limit of a node.
func (c *taggedCluster) limitMemory(node up.Process, bytes int64) {
	c.t.Helper()
	file := filepath.Join(c.cgroups[node.Addr], "memory.limit_in_bytes")
	if _, err := os.Stat(file); err != nil {
		file = filepath.Join(c.cgroups[node.Addr], "memory.max")
	}
	await(c.t, 10*time.Second, "the kernel has reclaimed enough cached pages", func() error {
		return os.WriteFile(file, []byte(strconv.FormatInt(bytes, 10)), 0o644)
	})
}

// noneRanOutOfMemory fails the test if the kernel has killed a node. The supervisor starts such a
// node again, so nothing else would show it.
func (c *taggedCluster) noneRanOutOfMemory() {
	c.t.Helper()
	for addr, dir := range c.cgroups {
		events, err := os.ReadFile(filepath.Join(dir, "memory.oom_control"))
		if err != nil {
			events, err = os.ReadFile(filepath.Join(dir, "memory.events"))
		}
		if !strings.Contains(string(events), "oom_kill 0\n") {
			c.t.Errorf("the kernel killed the node at %s for its memory: %q, %v", addr, events, err)
		}
	}
}

// numberInInfo returns a numeric field of a component's INFO.
func (c *cluster) numberInInfo(node up.Process, field string) (n int64) {
	c.t.Helper()
	await(c.t, 20*time.Second, node.Addr+" reports "+field, func() error {
		v, err := do(c.t, 10*time.Second, node.Addr, "INFO")
		if err == nil {
			_, value, _ := strings.Cut(v.Text, "\n"+field+":")
			_, err = fmt.Sscan(value, &n)
		}
		return err
	})
	return n
}

// forceFullResync makes a replica ask for a snapshot while it still has its old data, and returns
// when the master has accepted the request.
func (c *cluster) forceFullResync(replica up.Process) {
	c.t.Helper()
	master := c.master()
	before := c.numberInInfo(master, "sync_full")
	mustDo(c.t, replica.Addr, "DEBUG", "CHANGE-REPL-ID")
	mustDo(c.t, replica.Addr, "CLIENT", "KILL", "TYPE", "master")
	await(c.t, 20*time.Second, "a full resync begins", func() error {
		if c.numberInInfo(master, "sync_full") == before {
			return errors.New("the master counts none")
		}
		return nil
	})
}
