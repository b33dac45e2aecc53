package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"

	"holdfast/cmd/internal/child"
)

// networkHosts are the addresses of the machines of a network.
var networkHosts = []string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}

// clientHost is the address of peerbench in a network.
const clientHost = "192.0.2.254"

// floatingHost is the floating address of Holdfast's machines.
const floatingHost = "192.0.2.100"

// network is three machines, each a network namespace that an idle process keeps alive. The namespace of
// peerbench has the bridge between them, and holds the clients.
type network []*child.Process

// inNewNamespace reports whether no interface is up, not even the loopback. Only then does peerbench change
// addresses and routes, so it never touches those of the host.
func inNewNamespace() bool {
	all, err := net.Interfaces()
	return err == nil && !slices.ContainsFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 })
}

// newNamespaces returns the attributes of a process with its own network, in which it is root.
func newNamespaces() *syscall.SysProcAttr {
	attr := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Getuid() != 0 {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	return attr
}

// runInNewNamespace runs peerbench with the given arguments in a new network namespace.
func runInNewNamespace(ctx context.Context, w io.Writer, args ...string) error {
	cmd := exec.Command("/proc/self/exe", args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w, os.Stderr, newNamespaces()
	p, err := child.Start(cmd)
	if err != nil {
		return fmt.Errorf("create a network namespace, which needs root or user namespaces: %w", err)
	}
	defer context.AfterFunc(ctx, func() { p.Signal(syscall.SIGTERM) })()
	<-p.Done()
	return p.Err()
}

// newMachines creates machines without links. They end with this process.
func newMachines() (n network, _ error) {
	for range networkHosts {
		cmd := exec.Command("sleep", "infinity")
		cmd.SysProcAttr = newNamespaces()
		p, err := child.Start(cmd)
		if err != nil {
			return nil, err
		}
		n = append(n, p)
	}
	return n, nil
}

// newNetwork creates the machines, and the bridge between them.
func newNetwork() (network, error) {
	n, err := newMachines()
	if err := errors.Join(err, ip(nil, "link set lo up; link add hub address 02:00:00:00:00:fe up type bridge; addr add %s/24 dev hub", clientHost)); err != nil {
		return nil, err
	}
	for i, p := range n {
		err = ip(nil, "link add m%d master hub up type veth peer name eth0 netns %d", i, p.PID)
		if err := errors.Join(err, ip(n.on(i), "link set lo up; link set eth0 up; addr add %s/24 dev eth0", networkHosts[i])); err != nil {
			return nil, err
		}
	}
	return n, nil
}

// ip runs commands of ip(8), separated by semicolons, behind the words of prefix.
func ip(prefix []string, format string, args ...any) error {
	words, script := append(prefix, "ip", "-batch", "-"), fmt.Sprintf(format, args...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(script, ";", "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", script, err, out)
	}
	return nil
}

// on returns the words that run a command on machine i.
func (n network) on(i int) []string { return []string{"nsenter", "--net", "--target", itoa(n[i].PID)} }

// launch starts a process of d on machine i.
func (n network) launch(d *deployment, i int, args ...string) error {
	words := slices.Concat(n.on(i), []string{d.program}, args)
	return d.launch(words[0], words[1:]...)
}

// hosts reports whether p runs on machine i.
func (n network) hosts(i int, p *child.Process) bool {
	namespace := func(p *child.Process) string {
		name, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/net", p.PID))
		return name
	}
	return namespace(p) == namespace(n[i])
}

func (n network) plug(i int) error { return ip(nil, "link set m%d up", i) }

// unplug makes machine i silent: it neither answers nor refuses anything.
func (n network) unplug(i int) error { return ip(nil, "link set m%d down", i) }

// cut sends all packets between machine i and the other machines to a hardware address that nobody has. Clients still
// reach all three.
func (n network) cut(i int) error {
	return n.betweenMachines(i, "neigh replace %s dev eth0 lladdr 02:00:00:00:00:ff")
}

func (n network) heal(i int) error { return n.betweenMachines(i, "neigh del %s dev eth0") }

// betweenMachines runs a command at both ends of each link of machine i, with the address of the other end.
func (n network) betweenMachines(i int, command string) (err error) {
	for other, host := range networkHosts {
		if other != i {
			err = errors.Join(err, ip(n.on(i), command, host), ip(n.on(other), command, networkHosts[i]))
		}
	}
	return err
}
