package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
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

// contender describes one of the systems that are compared: its program, its persistence setting and
// its processes.
type contender struct {
	program    string // path of the server or of holdfast
	appendonly string // yes or no
	layout     layout
}

// layout starts the processes of a deployment.
type layout func(*deployment, context.Context) error

// deployment holds the running processes of one of the compared systems.
type deployment struct {
	contender
	*stack
	pids  [roleCount][]int
	nodes []*load.Conn // a direct connection to each node; the master comes first
	data  dataset      // the keys that the nodes currently store
}

// deploy starts c and returns when its replicas are in sync.
func deploy(ctx context.Context, c contender) (*deployment, error) {
	st, err := newStack(map[string]string{"server": c.program, "holdfast": c.program, "haproxy": "haproxy"})
	if err != nil {
		return nil, err
	}
	d := &deployment{contender: c, stack: st}
	if err = c.layout(d, ctx); err == nil {
		err = await(ctx, d.replicated)
	}
	if err != nil {
		d.close()
		return nil, fmt.Errorf("start %s: %w", c.program, err)
	}
	return d, nil
}

func (d *deployment) close() {
	for _, c := range d.nodes {
		c.Close()
	}
	d.stop()
}

func (d *deployment) serverAlone(ctx context.Context) error { return d.startNode(ctx, "server") }

func (d *deployment) nodeAlone(ctx context.Context) error {
	return d.startNode(ctx, "holdfast", "node", "--managed", "no")
}

// serverGroup starts a Redis or Valkey master with two replicas behind HAProxy. It disables the output
// buffer limit for replicas: the master does not wait for them, so a burst of large values would
// exceed the limit and disconnect them.
func (d *deployment) serverGroup(ctx context.Context) error {
	err := d.startNode(ctx, "server", "--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0")
	if err != nil {
		return err
	}
	master := d.port
	for range 2 {
		if err := d.startNode(ctx, "server", "--replicaof", "127.0.0.1", itoa(master)); err != nil {
			return err
		}
	}
	if err := d.haproxyTo(loopback(master)); err != nil {
		return err
	}
	d.pids[proxyRole] = []int{d.lastPID()}
	return nil
}

// holdfastGroup starts the default group of holdfast up.
func (d *deployment) holdfastGroup(ctx context.Context) error {
	port, err := freePorts(11)
	if err != nil {
		return err
	}
	err = d.spawnAt(port, "holdfast", []string{"up", "--dir", d.dir, "--save", "", "--appendonly", d.appendonly,
		"--proxy-port", itoa(port), "--admin-port", itoa(port + 1), "--node-port", itoa(port + 2),
		"--sentinel-port", itoa(port + 5), "--raft-port", itoa(port + 8)})
	if err != nil {
		return err
	}
	var state *up.State
	if err := await(ctx, func() (err error) { state, err = up.ReadState(d.dir); return err }); err != nil {
		return err
	}
	d.pids[proxyRole] = []int{state.Proxies[0].PID}
	for _, p := range state.Sentinels {
		d.pids[sentinelRole] = append(d.pids[sentinelRole], p.PID)
	}
	for _, p := range state.Nodes {
		if err := d.addNode(ctx, p.Addr, p.PID); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) startNode(ctx context.Context, program string, args ...string) error {
	dir, err := os.MkdirTemp(d.dir, "node-")
	if err != nil {
		return err
	}
	err = d.spawn(program, func(port int) []string {
		return append(args, "--bind", "127.0.0.1", "--port", itoa(port), "--dir", dir, "--save", "", "--appendonly", d.appendonly)
	})
	if err != nil {
		return err
	}
	return d.addNode(ctx, d.addr(), d.lastPID())
}

// addNode registers a running node. The first one is the master.
func (d *deployment) addNode(ctx context.Context, addr string, pid int) error {
	c, err := load.Dial(ctx, addr, load.Login{})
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
	c, err := load.Dial(ctx, d.addr(), load.Login{})
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	if v, err := c.Do("FLUSHALL"); err != nil || v.Err() != nil {
		return fmt.Errorf("FLUSHALL: %w", errors.Join(err, v.Err()))
	}
	if err := data.filling().write(ctx, c); err != nil {
		return err
	}
	d.data = data
	return d.settle(ctx, true)
}
