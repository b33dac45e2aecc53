package harness

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/up"
)

// Cluster is a group that `holdfast up` runs.
type Cluster struct {
	T    *testing.T
	Opts up.Options
	Cmd  *exec.Cmd
	Out  *SafeBuffer
	Done <-chan struct{}
	Stop func()
}

// Fast holds the flags with which a failure is detected within a second, and requests do not
// time out on a busy machine.
const Fast = "--down-after-milliseconds 1000 --restart-after 1s --hold-timeout 60s --write-acks-timeout 60s "

// StartCluster runs `holdfast up` on free ports and waits until it is ready. At the end of the
// test it stops the group and checks that no process is left.
func StartCluster(t *testing.T, args string) *Cluster {
	t.Helper()
	return StartClusterIn(t, t.TempDir(), ClusterPorts(t), args)
}

// StartClusterIn is StartCluster with a given directory and port flags.
func StartClusterIn(t *testing.T, dir, ports, args string) *Cluster {
	t.Helper()
	c := LaunchCluster(t, Program(), dir, ports, args)
	if err := c.AwaitReady(); err != nil {
		t.Fatal(err)
	}
	return c
}

// LaunchCluster runs the `up` subcommand of program, which may be a holdfast executable of any
// release. It does not wait for the group to be ready.
func LaunchCluster(t *testing.T, program, dir, ports, args string) *Cluster {
	t.Helper()
	all := append([]string{"--dir", dir}, strings.Fields(ports+" "+args)...)
	opts, err := up.Parse(all)
	if err != nil {
		t.Fatal(err)
	}
	c := &Cluster{T: t, Opts: opts, Out: new(SafeBuffer)}
	c.Cmd = exec.Command(program, append([]string{"up"}, all...)...)
	c.Cmd.Stdout, c.Cmd.Stderr = c.Out, c.Out
	running, err := child.Start(c.Cmd) // the child dies with the test process, even after a test timeout
	if err != nil {
		t.Fatal(err)
	}
	c.Done = running.Done()
	c.Stop = sync.OnceFunc(c.stopAndCheck)
	t.Cleanup(c.Stop)
	return c
}

// StartReleased is StartCluster with another holdfast executable, such as the previous release.
func StartReleased(t *testing.T, released, args string) *Cluster {
	t.Helper()
	c := LaunchCluster(t, released, t.TempDir(), ClusterPorts(t), args)
	Must(t, c.AwaitReady())
	return c
}

// ClusterPorts returns flags with free ports for up to 5 components of each kind.
func ClusterPorts(t *testing.T) string {
	base := freeport.Range(t, 25)
	return fmt.Sprintf("--node-port %d --sentinel-port %d --raft-port %d --proxy-port %d --admin-port %d",
		base, base+5, base+10, base+15, base+20)
}

// Ports returns the flags that start a group on the same ports again.
func (c *Cluster) Ports() string {
	o := &c.Opts
	return fmt.Sprintf("--node-port %d --sentinel-port %d --raft-port %d --proxy-port %d --admin-port %d",
		o.NodePort, o.SentinelPort, o.RaftPort, o.ProxyPort, o.AdminPort)
}

// AwaitReady waits until the group serves. It returns an error if `up` exits first.
func (c *Cluster) AwaitReady() (err error) {
	c.T.Helper()
	Await(c.T, 30*time.Second, "the group is ready", func() error {
		select {
		case <-c.Done:
			err = fmt.Errorf("up ended:\n%s", c.Out)
			return nil
		default:
		}
		if !strings.Contains(c.Out.String(), "ready:") { // check the output, because up.json may be left over from a killed `holdfast up`
			return errors.New("it has not said so")
		}
		return nil
	})
	return err
}

func (c *Cluster) stopAndCheck() {
	state, _ := up.ReadState(c.Opts.Dir)
	c.Cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-c.Done:
	case <-time.After(time.Minute):
		c.Cmd.Process.Kill()
		<-c.Done
		c.T.Errorf("up did not stop within a minute:\n%s", c.Out)
	}
	if state != nil {
		c.CheckNoneLeft(state)
	}
	if c.T.Failed() {
		c.T.Logf("up said:\n%s", c.Out)
		c.PrintLogs()
	}
}

// CheckNoneLeft waits until every process of the group has exited.
func (c *Cluster) CheckNoneLeft(s *up.State) {
	c.T.Helper()
	for _, p := range slices.Concat(s.Nodes, s.Sentinels, s.Proxies) {
		Await(c.T, 5*time.Second, fmt.Sprintf("process %d at %s is gone", p.PID, p.Addr), func() error {
			if p.PID != 0 && IsAlive(p.PID) {
				return errors.New("it is there")
			}
			return nil
		})
	}
}

// PrintLogs prints the end of every component's log.
func (c *Cluster) PrintLogs() {
	logs, _ := filepath.Glob(filepath.Join(c.Opts.Dir, "*", "log"))
	for _, file := range logs {
		b, _ := os.ReadFile(file)
		c.T.Logf("%s:\n%s", file, b[max(0, len(b)-4000):])
	}
}

// State returns the contents of up.json.
func (c *Cluster) State() *up.State {
	c.T.Helper()
	s, err := up.ReadState(c.Opts.Dir)
	if err != nil {
		c.T.Fatal(err)
	}
	return s
}

// Components returns all nodes, sentinels and proxies.
func (c *Cluster) Components() []up.Process {
	s := c.State()
	return slices.Concat(s.Nodes, s.Sentinels, s.Proxies)
}

// Proxy returns the address of the first proxy.
func (c *Cluster) Proxy() string { return Local(c.Opts.ProxyPort) }

// AddressesOf returns the addresses of the processes.
func AddressesOf(parts []up.Process) (addrs []string) {
	for _, p := range parts {
		addrs = append(addrs, p.Addr)
	}
	return addrs
}
