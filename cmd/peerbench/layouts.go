package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/up"
)

// layout starts the processes of a deployment, and leaves its port at the one that clients connect to.
type layout func(*deployment, context.Context) error

func (d *deployment) serverAlone(ctx context.Context) error { return d.startNode(ctx) }

func (d *deployment) nodeAlone(ctx context.Context) error {
	return d.startNode(ctx, "node", "--managed", "no")
}

// behind returns the layout that puts p in front of l.
func (l layout) behind(p proxy) layout {
	return func(d *deployment, ctx context.Context) error {
		if err := l(d, ctx); err != nil {
			return err
		}
		return d.startProxy(p, d.addr())
	}
}

// proxy describes how to start a proxy. In both fields, {port} stands for its port, {next} for the one after
// it, {seed} for the address of a server, and {config} for a file with the text of config.
type proxy struct {
	command []string
	config  string
}

var (
	haproxy = proxy{[]string{"haproxy", "-db", "-f", "{config}"}, `global
  maxconn 4096
defaults
  mode tcp
  timeout connect 5s
  timeout client 1m
  timeout server 1m
listen bench
  bind 127.0.0.1:{port}
  server s1 {seed}
`}
	nutcracker = proxy{[]string{"nutcracker", "-c", "{config}", "-a", "127.0.0.1", "-s", "{next}"}, `bench:
  listen: 127.0.0.1:{port}
  redis: true
  hash: fnv1a_64
  distribution: modula
  servers:
   - {seed}:1
`}
)

func holdfastProxy(program string, flags ...string) proxy {
	return proxy{command: append([]string{program, "proxy", "--port", "{port}", "--admin", ""}, flags...)}
}

func (d *deployment) startProxy(p proxy, server string) error {
	port, err := freePorts(2)
	if err != nil {
		return err
	}
	file := filepath.Join(d.dir, "config")
	expand := strings.NewReplacer("{port}", itoa(port), "{next}", itoa(port+1), "{seed}", server, "{config}", file).Replace
	if err := os.WriteFile(file, []byte(expand(p.config)), 0o600); err != nil {
		return err
	}
	var args []string
	for _, arg := range p.command[1:] {
		args = append(args, expand(arg))
	}
	if err := d.spawn(port, p.command[0], args...); err != nil {
		return err
	}
	d.pids[proxyRole] = []int{d.lastPID()}
	return nil
}

// serverGroup returns the layout of a Redis or Valkey master with two replicas, all with the given flags.
// It disables the output buffer limit for replicas: the master does not wait for them, so a burst of large
// values would exceed the limit and disconnect them.
func serverGroup(flags ...string) layout {
	return func(d *deployment, ctx context.Context) error {
		err := d.startNode(ctx, slices.Concat(flags, []string{"--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0"})...)
		if err != nil {
			return err
		}
		master := d.port
		for range 2 {
			if err := d.startNode(ctx, slices.Concat(flags, []string{"--replicaof", "127.0.0.1", itoa(master)})...); err != nil {
				return err
			}
		}
		d.port = master
		return nil
	}
}

// holdfastGroup starts the default group of holdfast up.
func (d *deployment) holdfastGroup(ctx context.Context) error {
	port, err := freePorts(11)
	if err != nil {
		return err
	}
	err = d.spawn(port, d.program, "up", "--dir", d.dir, "--save", "", "--appendonly", d.appendonly,
		"--proxy-port", itoa(port), "--admin-port", itoa(port+1), "--node-port", itoa(port+2),
		"--sentinel-port", itoa(port+5), "--raft-port", itoa(port+8))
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

// redisCluster returns the layout of a Redis Cluster of masters without replicas, among which the slots are
// divided evenly.
func redisCluster(shards int) layout {
	const slots = 16384
	return func(d *deployment, ctx context.Context) error {
		var meetings [][]string
		for i := range shards {
			if err := d.startNode(ctx, "--cluster-enabled", "yes"); err != nil {
				return err
			}
			for _, args := range append([][]string{
				{"CLUSTER", "SET-CONFIG-EPOCH", itoa(i + 1)},
				{"CLUSTER", "ADDSLOTSRANGE", itoa(i * slots / shards), itoa((i+1)*slots/shards - 1)},
			}, meetings...) {
				if _, err := do(d.nodes[i], args...); err != nil {
					return err
				}
			}
			meetings = append(meetings, []string{"CLUSTER", "MEET", "127.0.0.1", itoa(d.port)})
		}
		return await(ctx, d.clusterServes)
	}
}

func (d *deployment) clusterServes() error {
	for i, node := range d.nodes {
		info, err := do(node, "CLUSTER", "INFO")
		if err != nil {
			return err
		}
		if state := resp.ParseInfo(info.Text)["cluster_state"]; state != "ok" {
			return fmt.Errorf("node %d reports the cluster state %q", i, state)
		}
	}
	return nil
}

// startNode starts the contender's program. The directory follows from the node's number, so that a
// restarted node finds its files.
func (d *deployment) startNode(ctx context.Context, args ...string) error {
	dir := filepath.Join(d.dir, "node-"+itoa(len(d.nodes)))
	port, err := freePorts(1)
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	listen := []string{"--port", itoa(port)}
	if d.login.TLS != nil {
		listen = append(d.tlsFlags(), "--port", "0", "--tls-port", itoa(port), "--tls-auth-clients", "no")
	}
	args = slices.Concat(args, listen, []string{"--bind", "127.0.0.1", "--dir", dir, "--save", "", "--appendonly", d.appendonly})
	if err := d.spawn(port, d.program, args...); err != nil {
		return err
	}
	return d.addNode(ctx, d.addr(), d.lastPID())
}
