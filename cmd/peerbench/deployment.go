package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/load"
)

// role is what a process does in a deployment.
type role int

const (
	proxyRole role = iota
	masterRole
	replicaRole
	sentinelRole
	roleCount
)

const (
	startWait = 30 * time.Second // time limit for a new process to answer
	stopWait  = 5 * time.Second  // time limit for a process to exit before it is killed
)

// contender describes one of the systems that are compared.
type contender struct {
	title      string
	program    string // path of the server or of holdfast, which runs the nodes
	appendonly string // yes or no
	layout     layout
}

// deployment holds the running processes of a contender.
type deployment struct {
	contender
	dir   string // temporary directory for the processes' files
	port  int    // port of the process started last, which clients connect to
	procs []*child.Process
	login load.Login       // has a TLS configuration if every link uses TLS
	pids  [roleCount][]int // the processes whose CPU time counts
	nodes []*load.Conn     // a direct connection to each node; the master comes first
	data  dataset          // the keys that the nodes currently store

	endpoints []string // the addresses for clients, if there are several
	sentinels []string // the addresses of Redis Sentinels, if clients have to ask them for the master
	master    int      // with holdfast serve, the index of the master's machine in procs
	cgroups   []string // directories to remove when the processes have ended
}

// deploy starts c and returns when its replicas are in sync.
func deploy(ctx context.Context, c contender) (*deployment, error) {
	dir, err := os.MkdirTemp("", "peerbench-")
	if err != nil {
		return nil, err
	}
	d := &deployment{contender: c, dir: dir}
	if err = c.layout(d, ctx); err == nil && len(d.nodes) > 1 {
		err = await(ctx, d.replicated)
	}
	if err != nil {
		d.close()
		return nil, fmt.Errorf("start %s: %w", c.title, err)
	}
	return d, nil
}

// stop stops the processes in the reverse of their start order, so proxies before servers. Their files
// remain, and the layout can start them again.
func (d *deployment) stop() {
	for _, c := range d.nodes {
		c.Close()
	}
	for _, p := range slices.Backward(d.procs) {
		p.Stop(context.Background(), stopWait)
	}
	for _, group := range d.cgroups {
		os.Remove(group)
	}
	*d = deployment{contender: d.contender, dir: d.dir}
}

// close kills the processes, since an orderly shutdown would take seconds to save what is then deleted.
func (d *deployment) close() {
	for _, p := range slices.Backward(d.procs) {
		killFamily(p)
	}
	d.stop()
	os.RemoveAll(d.dir)
}

func (d *deployment) addr() string {
	if d.endpoints != nil {
		return d.endpoints[0]
	}
	return loopback(d.port)
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", itoa(port)) }

// lastPID returns the ID of the process that was started last.
func (d *deployment) lastPID() int { return d.procs[len(d.procs)-1].PID }

// spawn starts a program, and waits until it answers a request on port.
func (d *deployment) spawn(port int, program string, argv ...string) error {
	d.port = port
	if err := d.launch(program, argv...); err != nil {
		return err
	}
	if err := d.awaitAnswer(d.procs[len(d.procs)-1]); err != nil {
		return fmt.Errorf("%s %v: %w; output:\n%s", program, argv, err, d.output(len(d.procs)-1))
	}
	return nil
}

func (d *deployment) logFile(proc int) string { return filepath.Join(d.dir, itoa(proc)+".log") }

// output returns what the process with the given index in d.procs has printed.
func (d *deployment) output(proc int) string {
	said, _ := os.ReadFile(d.logFile(proc))
	return string(said)
}

// launch starts a program, and does not wait for it.
func (d *deployment) launch(program string, argv ...string) error {
	log, err := os.Create(d.logFile(len(d.procs)))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(program, argv...)
	cmd.Stdout, cmd.Stderr = log, log
	p, err := child.Start(cmd)
	if err != nil {
		return err
	}
	d.procs = append(d.procs, p)
	return nil
}

// awaitAnswer waits until process p answers a GET. PING would not do, because a proxy may answer PING
// before it has connected to its server.
func (d *deployment) awaitAnswer(p *child.Process) error {
	for deadline := time.Now().Add(startWait); time.Now().Before(deadline); time.Sleep(5 * time.Millisecond) {
		if !p.Running() {
			return fmt.Errorf("the process exited: %v", p.Err())
		}
		// A new cluster node has no slots yet.
		if err := d.asks(d.addr()); err == nil || strings.Contains(err.Error(), "Hash slot not served") {
			return nil
		}
	}
	return errors.New("the process started, but gave no answer in time to a test GET")
}

func (d *deployment) asks(addr string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	c, err := load.Dial(ctx, addr, d.login)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(time.Second))
	v, err := c.Do("GET", "peerbench")
	return cmp.Or(err, v.Err())
}

// do sends a command, and treats an error reply as a failure.
func do(c *load.Conn, args ...string) (resp.Value, error) {
	c.SetDeadline(time.Now().Add(patience))
	v, err := c.Do(args...)
	if err := cmp.Or(err, v.Err()); err != nil {
		return v, fmt.Errorf("%.40s: %w", strings.Join(args, " "), err)
	}
	return v, nil
}

func itoa(n int) string { return strconv.Itoa(n) }

// addNode registers a running node. The first one is the master.
func (d *deployment) addNode(ctx context.Context, addr string, pid int) error {
	c, err := load.Dial(ctx, addr, d.login)
	if err != nil {
		return err
	}
	r := replicaRole
	if len(d.nodes) == 0 {
		r = masterRole
	}
	d.nodes, d.pids[r] = append(d.nodes, c), append(d.pids[r], pid)
	return nil
}

// fill replaces all keys of the deployment with the given dataset, unless the nodes already store that
// dataset.
func (d *deployment) fill(ctx context.Context, data dataset) error {
	if d.data == data {
		return nil
	}
	c, err := load.Dial(ctx, d.addr(), d.login)
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := do(c, "FLUSHALL"); err != nil {
		return err
	}
	if err := data.filling().write(ctx, c); err != nil {
		return err
	}
	d.data = data
	return d.settle(ctx, true)
}
