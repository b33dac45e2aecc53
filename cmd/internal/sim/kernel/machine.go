package kernel

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// Machine is a host with its processes, sockets and files.
type Machine struct {
	Name string
	Addr netip.Addr

	booted    time.Time // zero while the machine is off
	freezes   int
	unplugged int
	processes []*Process
	disk      *disk

	listeners   []*socket
	connections map[flowID]*connection
	lastPort    uint16
	floating    map[netip.Addr]time.Time // further addresses, with the end of their lifetimes
	neighbors   map[netip.Addr]neighbor
	answers     map[flow]packetKind    // the last packet since SendAck, or stray
	lastArrival map[*Machine]time.Time // of this machine's packets, which do not overtake each other
}

var machines []*Machine

// NewMachine returns a machine that is on. It has a file system of its own, except that all machines share /mnt.
func NewMachine(name string, addr netip.Addr) *Machine {
	m := &Machine{
		Name: name, Addr: addr, disk: newDisk(name, addr),
		connections: map[flowID]*connection{},
		floating:    map[netip.Addr]time.Time{},
		neighbors:   map[netip.Addr]neighbor{},
		answers:     map[flow]packetKind{},
		lastArrival: map[*Machine]time.Time{},
	}
	machines = append(machines, m)
	m.PowerOn()
	return m
}

// On reports whether the machine has power.
func (m *Machine) On() bool { return !m.booted.IsZero() }

// Responds reports whether the machine is on and not frozen.
func (m *Machine) Responds() bool { return m.On() && m.freezes == 0 }

// PowerOn boots the machine, unless it is on.
func (m *Machine) PowerOn() {
	if !m.On() {
		m.booted = time.Now()
		m.disk.put(bootIDFile, fmt.Sprintf("%016x", rand.Uint64()))
	}
}

// PowerOff ends all processes and connections without a packet to their peers. What was not synced may be lost or torn.
func (m *Machine) PowerOff() {
	m.booted = time.Time{}
	for _, p := range slices.Clone(m.processes) {
		p.Kill()
	}
	for _, c := range m.connections {
		c.end(0)
	}
	clear(m.floating)
	clear(m.neighbors)
	m.disk.cutPower(rand.New(rand.NewPCG(rand.Uint64(), 0)))
}

// Freeze stops the machine like a paused virtual machine: no process runs, and packets are lost.
func (m *Machine) Freeze() (thaw func()) {
	change := func(by int) {
		m.freezes += by
		for _, p := range m.processes {
			p.reschedule()
		}
	}
	change(1)
	return func() { change(-1) }
}

// ResetConnections aborts about half of the connections to other machines, as a firewall does that has lost its state.
func (m *Machine) ResetConnections() {
	for _, c := range m.connections {
		f := c.socket.flow
		if !m.HasAddress(f.remote.Addr()) && rand.N(2) == 0 {
			c.abort()
		}
	}
}
