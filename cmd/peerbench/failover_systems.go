package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
)

const sentinelPort = 26379

func machineAddr(i, port int) string { return net.JoinHostPort(networkHosts[i], itoa(port)) }

// startMachines runs holdfast serve with its defaults and the given flags, but without a password, like the peers.
func (n network) startMachines(ctx context.Context, d *deployment, flags ...string) error {
	for i, host := range networkHosts {
		err := n.launch(d, i, append([]string{"serve", "--peers", strings.Join(networkHosts, ","), "--address", host, "--protected-mode", "no",
			"--dir", filepath.Join(d.dir, host)}, flags...)...)
		if err != nil {
			return err
		}
		d.endpoints = append(d.endpoints, machineAddr(i, proxyPort))
	}
	return d.awaitMachines(ctx)
}

// serveGroup is the layout of holdfast serve with a floating address.
func (n network) serveGroup(d *deployment, ctx context.Context) error {
	if err := n.startMachines(ctx, d, "--floating-address", floatingHost); err != nil {
		return err
	}
	d.endpoints = []string{net.JoinHostPort(floatingHost, itoa(proxyPort))}
	if err := await(ctx, func() error { return promoteHolder(ctx) }, func() error { return d.asks(d.endpoints[0]) }); err != nil {
		return err
	}
	return d.addMachines(ctx, networkHosts, nodePort)
}

// promoteHolder returns nil if the master's machine holds the floating address, and otherwise asks for a switchover to
// the holder. That is the worst case: if another machine holds the address, no client loses its connection.
func promoteHolder(ctx context.Context) error {
	sentinel := machineAddr(0, sentinelPort)
	t, err := view.AskTopology(ctx, []string{sentinel}, "mymaster")
	if err != nil {
		return err
	}
	node := net.JoinHostPort(t.Floating.Holder, itoa(nodePort))
	send := func(addr string, args ...string) {
		if c, _, err := probe(ctx, addr, args...); err == nil {
			c.Close()
		}
	}
	switch {
	case !t.Serves() || t.Floating.Holder == "":
	case t.Master.Addr == node:
		return nil
	default:
		send(node, "CONFIG", "SET", "replica-priority", "1")
		poll.Sleep(ctx, time.Second) // the leader reads the priority
		send(sentinel, "SENTINEL", "FAILOVER", "mymaster")
		poll.Sleep(ctx, time.Second)
	}
	return fmt.Errorf("the master is %s, and the floating address is at %q", t.Master.Addr, t.Floating.Holder)
}

// sentinelConfig has Holdfast's detection time. After a split vote Sentinel waits for twice its
// failover-timeout, so the default of 3 minutes would decide the worst round.
const sentinelConfig = `protected-mode no
sentinel monitor mymaster %s %d 2
sentinel down-after-milliseconds mymaster 1000
sentinel failover-timeout mymaster 3000
`

// sentinelGroup is the layout of a Redis or Valkey server and a Sentinel on each machine.
func (n network) sentinelGroup(d *deployment, ctx context.Context) error {
	for i, host := range networkHosts {
		dir := filepath.Join(d.dir, host)
		args := []string{"--dir", dir, "--protected-mode", "no", "--appendonly", d.appendonly, "--repl-diskless-sync-delay", "0"}
		if i > 0 {
			args = append(args, "--replicaof", networkHosts[0], itoa(nodePort))
		}
		if err := cmp.Or(os.Mkdir(dir, 0o700), n.launch(d, i, args...)); err != nil {
			return err
		}
		if err := await(ctx, func() error { return d.addNode(ctx, machineAddr(i, nodePort), d.lastPID()) }); err != nil {
			return fmt.Errorf("%w; output:\n%s", err, d.output(i))
		}
	}
	// A Sentinel that starts before the replicas are in sync learns of them only 10 seconds later.
	if err := await(ctx, d.replicated); err != nil {
		return err
	}
	for i, host := range slices.Backward(networkHosts) { // clients ask the one on the master's machine last
		file := filepath.Join(d.dir, host, "sentinel.conf")
		if err := cmp.Or(os.WriteFile(file, fmt.Appendf(nil, sentinelConfig, networkHosts[0], nodePort), 0o600), n.launch(d, i, file, "--sentinel")); err != nil {
			return err
		}
		d.sentinels = append(d.sentinels, machineAddr(i, sentinelPort))
	}
	d.endpoints = []string{machineAddr(0, nodePort)}
	return await(ctx, func() error { return d.sentinelsReady(ctx) })
}

// sentinelsReady returns nil if every Sentinel is connected to the other two and to both replicas.
func (d *deployment) sentinelsReady(ctx context.Context) error {
	for _, addr := range d.sentinels {
		for list, healthy := range map[string]string{"SENTINELS": "sentinel", "REPLICAS": "slave"} {
			c, v, err := probe(ctx, addr, "SENTINEL", list, "mymaster")
			if err != nil {
				return err
			}
			c.Close()
			known := 0
			for _, fields := range v.Elems {
				for i := 1; i < len(fields.Elems); i += 2 {
					if fields.Elems[i-1].Text == "flags" && fields.Elems[i].Text == healthy {
						known++
					}
				}
			}
			if known != 2 {
				return fmt.Errorf("SENTINEL %s at %s lists %d healthy ones", list, addr, known)
			}
		}
	}
	return nil
}

// haproxyToMaster sends clients to the server that reports the role of master, and closes the connections to
// one that no longer does.
var haproxyToMaster = proxy{haproxy.command, `defaults
  mode tcp
  timeout connect 1s
  timeout client 1m
  timeout server 1m
listen master
  bind 127.0.0.1:{port}
  option tcp-check
  tcp-check send info\ replication\r\n
  tcp-check expect string role:master
  default-server check inter 100ms fall 3 rise 1 on-marked-down shutdown-sessions
  server m0 ` + machineAddr(0, nodePort) + `
  server m1 ` + machineAddr(1, nodePort) + `
  server m2 ` + machineAddr(2, nodePort) + "\n"}

// haproxyGroup is sentinelGroup behind HAProxy, which runs beside the clients and never fails.
func (n network) haproxyGroup(d *deployment, ctx context.Context) error {
	if err := n.sentinelGroup(d, ctx); err != nil {
		return err
	}
	d.endpoints, d.sentinels = nil, nil
	if err := d.startProxy(haproxyToMaster, ""); err != nil {
		return err
	}
	d.endpoints = []string{d.addr()}
	return await(ctx, func() error {
		if strings.Count(d.output(len(d.procs)-1), " is DOWN") < 2 {
			return errors.New("HAProxy still sends clients to a replica")
		}
		return nil
	})
}

// reconnect is one attempt of a client to reach the master, after it has lost its connection. It asks the
// Sentinels, if there are any, or else tries the endpoint.
func (d *deployment) reconnect(ctx context.Context, _ string) (*load.Conn, error) {
	for _, sentinel := range d.sentinels {
		c, v, err := probe(ctx, sentinel, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
		if err != nil {
			continue
		}
		if c.Close(); len(v.Elems) == 2 {
			if c := dialMaster(ctx, net.JoinHostPort(v.Elems[0].Text, v.Elems[1].Text)); c != nil {
				return c, nil
			}
		}
	}
	if d.sentinels == nil {
		if c := dialMaster(ctx, d.endpoints[0]); c != nil {
			return c, nil
		}
	}
	return nil, errors.New("no master answers")
}

// dialMaster returns a connection to addr, or nil unless a master answers there. Without the question, each
// attempt at an HAProxy that has no server would count as another write with an unknown outcome.
func dialMaster(ctx context.Context, addr string) *load.Conn {
	c, v, err := probe(ctx, addr, "ROLE")
	if err != nil {
		return nil
	}
	if len(v.Elems) == 0 || v.Elems[0].Text != "master" {
		c.Close()
		return nil
	}
	return c
}

// probe connects and sends one command. It gives up soon, so that a dead machine hardly delays a client.
func probe(ctx context.Context, addr string, args ...string) (c *load.Conn, v resp.Value, err error) {
	deadline := time.Now().Add(100 * time.Millisecond)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	if c, err = load.Dial(ctx, addr, load.Login{}); err != nil {
		return nil, v, err
	}
	c.SetDeadline(deadline)
	if v, err = c.Do(args...); err != nil {
		c.Close()
	}
	return c, v, err
}
