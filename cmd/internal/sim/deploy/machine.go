package deploy

import (
	"context"
	"net/netip"
	"time"

	"holdfast/backend"
	"holdfast/cmd/internal/addressagent"
	"holdfast/cmd/internal/sim/kernel"
)

// The paths on every machine.
const (
	Dir          = "/var/lib/holdfast/data"
	PasswordFile = "/etc/holdfast/password" // exists if the group has a password
)

// The default ports.
const (
	nodePort     = 6379
	proxyPort    = 6380
	controlPort  = 16379
	sentinelPort = 26379
	RaftPort     = 27379
)

// Machine is one machine of a group.
type Machine struct {
	*kernel.Machine
	Zone                  string
	Node, Sentinel, Proxy *Component // a witness has only a sentinel
	Released              time.Time  // when its proxy last gave up the floating address
	OwnChange             time.Time  // when Group.WriteDirectly took effect at its replica; the caller sets it
	SentinelIsReady       bool       // its latest sentinel has begun to serve; with a damaged log, that waits for the others
	hiddenUntil           time.Time  // see agent

	group      *Group
	components []*Component
	unit       process  // the supervisor
	leaving    bool     // the operator has begun to remove it
	departed   bool     // its supervisor has exited for that reason
	removed    bool     // its unit is disabled
	promised   uint64   // the highest epoch that its node has promised with this disk
	repair     process  // see Repair
	damaged    []string // the files that Damage has changed
	torn       []string // the files that had a gap when the node started
	rollBack   func()   // see Snapshot

	// The latest instances, which may have ended.
	node        *backend.Node
	nodeProcess *kernel.Process
	sentinel    observedSentinel
}

func newMachine(g *Group, host *kernel.Machine, witness bool) *Machine {
	m := &Machine{Machine: host, group: g, unit: endedProcess(host)}
	m.repair = m.unit
	m.Sentinel = m.addComponent("sentinel", m.runSentinel, sentinelPort, RaftPort)
	if !witness {
		m.Node = m.addComponent("node", m.runNode, nodePort, controlPort)
		m.Proxy = m.addComponent("proxy", m.runProxy, proxyPort)
		m.addComponent(addressagent.Command, func(ctx context.Context) error { <-ctx.Done(); return nil }) // see agent
	}
	return m
}

func (m *Machine) addComponent(name string, main func(context.Context) error, ports ...uint16) *Component {
	c := &Component{Name: name, Ports: ports, machine: m, main: main, process: endedProcess(m.Machine)}
	m.components = append(m.components, c)
	return c
}

// Boot powers the machine on, and has what does not run started. It does not wait for that.
func (m *Machine) Boot() {
	if !m.On() {
		m.PowerOn()
	}
	for _, c := range m.components {
		c.Start()
	}
}

// Wipe deletes all data of a machine that is off.
func (m *Machine) Wipe() { m.lose("") }

// Backend returns the node, or nil if it does not run.
func (m *Machine) Backend() *backend.Node {
	if m.Node == nil || !m.Node.Running() || m.nodeProcess != m.Node.Process() {
		return nil
	}
	return m.node
}

// NodeAddr returns the address of the node.
func (m *Machine) NodeAddr() string { return m.at(nodePort) }

// Endpoint returns the address of the proxy.
func (m *Machine) Endpoint() string { return m.at(proxyPort) }

func (m *Machine) at(port uint16) string { return netip.AddrPortFrom(m.Addr, port).String() }
