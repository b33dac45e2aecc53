package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/backend/groupca"
	"holdfast/cmd/internal/child"
)

// hosts are the addresses of the three machines of holdfast serve. A machine's ports are too far apart for the range
// of peerbench, so the machines have a loopback network that nothing else uses.
var hosts = func() []string {
	network := fmt.Sprintf("127.251.%d.", os.Getpid()%256)
	return []string{network + "1", network + "2", network + "3"}
}()

// Ports of a machine, before --port-offset is added.
const nodePort, proxyPort, proxyTLSPort = 6379, 6380, 6381

// machinePorts adds the admin ports, the node's control port, and the sentinel's two.
var machinePorts = []int{nodePort, proxyPort, proxyTLSPort, 9121, 9131, 9141, 16379, 26379, 27379}

// freeOffset returns a --port-offset with which all ports of a machine are free.
func freeOffset() (int, error) {
	for _, i := range rand.Perm(portCount) {
		offset := firstPort + i
		if !slices.ContainsFunc(machinePorts, func(port int) bool { return !isFree(hosts[0], port+offset) }) {
			return offset, nil
		}
	}
	return 0, errors.New("found no free ports for holdfast serve")
}

// serveGroup returns the layout of three machines of holdfast serve, with their defaults and the given flags.
// All CPU time of a machine counts for the role of its node.
func serveGroup(flags ...string) layout {
	return func(d *deployment, ctx context.Context) error {
		offset, err := freeOffset()
		if err != nil {
			return err
		}
		args := append([]string{"serve", "--peers", strings.Join(hosts, ","), "--port-offset", itoa(offset)}, flags...)
		d.port = proxyPort + offset
		if d.login.TLS != nil {
			d.port = proxyTLSPort + offset
			args = slices.Concat(args, d.tlsFlags(), []string{"--raft.tls", "yes", "--proxy.tls-port", itoa(d.port), "--proxy.tls-auth-clients", "no"})
		}
		for _, host := range hosts {
			if err := d.launch(d.program, slices.Concat(args, []string{"--address", host, "--dir", filepath.Join(d.dir, host)})...); err != nil {
				return err
			}
			d.endpoints = append(d.endpoints, net.JoinHostPort(host, itoa(d.port)))
		}
		if err := d.awaitMachines(ctx); err != nil {
			return err
		}
		return d.addMachines(ctx, hosts, nodePort+offset)
	}
}

// awaitMachines waits until every machine has said that it is ready, and its endpoint answers.
func (d *deployment) awaitMachines(ctx context.Context) error {
	exited := func(p *child.Process) bool { return !p.Running() }
	for i, endpoint := range d.endpoints {
		err := await(ctx, func() error {
			switch {
			case slices.ContainsFunc(d.procs, exited):
				return nil
			case !strings.Contains(d.output(i), "ready: "):
				return errors.New("it is not ready")
			}
			return d.asks(endpoint)
		})
		if gone := slices.IndexFunc(d.procs, exited); gone >= 0 {
			i, err = gone, fmt.Errorf("it exited: %v", d.procs[gone].Err())
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return fmt.Errorf("machine %s: %w; output:\n%s", endpoint, err, d.output(i))
		}
	}
	return nil
}

// addMachines registers the machines' nodes, and moves the master to the front.
func (d *deployment) addMachines(ctx context.Context, hosts []string, port int) error {
	var pids []int
	for i, p := range d.procs {
		if len(family(p.PID)) == 1 {
			return errors.New("the kernel does not list the children of a process (CONFIG_PROC_CHILDREN), so their costs cannot be measured")
		}
		if err := d.addNode(ctx, net.JoinHostPort(hosts[i], itoa(port)), p.PID); err != nil {
			return err
		}
		pids = append(pids, p.PID)
	}
	infos, err := d.info("replication")
	for i, in := range infos {
		if in["role"] == "master" {
			d.master = i
			d.nodes[0], d.nodes[i], pids[0], pids[i] = d.nodes[i], d.nodes[0], pids[i], pids[0]
		}
	}
	d.pids[masterRole], d.pids[replicaRole] = pids[:1], pids[1:]
	return err
}

// withTLS returns the layout l with TLS on every link. All processes share one certificate. HAProxy passes
// TLS through.
func (l layout) withTLS() layout {
	return func(d *deployment, ctx context.Context) error {
		ca, err := groupca.New(time.Now())
		if err != nil {
			return err
		}
		issued, err := ca.Component(append([]string{"127.0.0.1"}, hosts...), 24*time.Hour, time.Now())
		if err != nil {
			return err
		}
		cert, key, err := groupca.Encode(issued)
		if err != nil {
			return err
		}
		for name, text := range map[string][]byte{"cert": cert, "key": key, "ca-cert": ca.PublicPEM()} {
			if err := os.WriteFile(d.pemFile(name), text, 0o600); err != nil {
				return err
			}
		}
		d.login.TLS = &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{issued}}
		return l(d, ctx)
	}
}

func (d *deployment) pemFile(name string) string { return filepath.Join(d.dir, name+".pem") }

// tlsFlags returns the flags that Redis and Holdfast have in common under withTLS.
func (d *deployment) tlsFlags() []string {
	return []string{"--tls-replication", "yes",
		"--tls-cert-file", d.pemFile("cert"), "--tls-key-file", d.pemFile("key"), "--tls-ca-cert-file", d.pemFile("ca-cert")}
}
