package deploy

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/supervise"
)

// GroupName is the name by which the sentinels know every group.
const GroupName = supervise.DefaultGroup

// floatingHost is the number of the floating address in Spec.Net. The machines count from 1.
const floatingHost = 100

// Spec describes a group at its first start.
type Spec struct {
	Name     string       // prefix of the machines' names
	Net      netip.Prefix // the group uses its first 100 addresses
	Machines int
	Witness  bool // the last machine runs only a sentinel
	Zones    int  // the machines take turns among them; 0: none
	Floating bool
	Password string
	Settings map[string]string // further directives, as a user gives them to serve
}

// host returns the nth address of the network.
func (s Spec) host(n int) netip.Addr {
	addr := s.Net.Masked().Addr()
	for range n {
		addr = addr.Next()
	}
	return addr
}

func (s Spec) writeAcks() int {
	if acks, err := strconv.Atoi(s.Settings["sentinel.write-acks"]); err == nil {
		return acks
	}
	return supervise.WriteAcks(s.Machines)
}

// Group is a running group.
type Group struct {
	Spec       Spec
	RolledBack bool // a fault has left a node a valid file of an earlier time

	operator  *kernel.Machine
	report    func(error)
	machines  []*Machine        // without those that were removed
	built     int               // counts all machines
	resized   bool              // the machines are no longer those that bootstrapped the group
	forgotten uint64            // the last epoch before ForgetLog
	removing  bool              // `holdfast remove` is running
	lostVotes bool              // a sentinel has lost its directory
	owners    map[uint64]string // the run id of each epoch's master
	seen      observations
	users     changeLog
	settings  changeLog

	inventedIDs []string    // see IsInvented
	revocation  *Revocation // see Revoke
}

// Start boots the machines of a new group, and does not wait for them. The tools run on the operator's machine.
// report gets the violations that are found while the group runs.
func Start(spec Spec, operator *kernel.Machine, report func(error)) *Group {
	g := &Group{Spec: spec, operator: operator, report: report, owners: map[uint64]string{}, users: changeLog{}, settings: changeLog{}}
	for i := range spec.Machines {
		g.addMachine(spec.Witness && i == spec.Machines-1)
	}
	for _, m := range g.machines {
		m.Boot()
	}
	operator.Start("compare", g.watchReplicas)
	return g
}

func (g *Group) addMachine(witness bool) *Machine {
	g.built++
	m := newMachine(g, kernel.NewMachine(fmt.Sprint(g.Spec.Name, g.built), g.Spec.host(g.built)), witness)
	if g.Spec.Zones > 0 {
		m.Zone = fmt.Sprint("zone-", (g.built-1)%g.Spec.Zones+1)
	}
	g.machines = append(g.machines, m)
	return m
}

// Machines returns the machines that belong to the group, or are joining it.
func (g *Group) Machines() []*Machine { return slices.Clone(g.machines) }

// servers returns the machines without the witness.
func (g *Group) servers() []*Machine {
	return slices.DeleteFunc(g.Machines(), func(m *Machine) bool { return m.Node == nil })
}

// Address returns the endpoint at the floating address, or "".
func (g *Group) Address() string {
	if !g.Spec.Floating {
		return ""
	}
	return netip.AddrPortFrom(g.Spec.host(floatingHost), proxyPort).String()
}

// Endpoints returns the address of each machine's proxy.
func (g *Group) Endpoints() []string { return addrs(g.servers(), proxyPort) }

// Sentinels returns the address of each machine's sentinel.
func (g *Group) Sentinels() []string { return addrs(g.machines, sentinelPort) }

func addrs(machines []*Machine, port uint16) (all []string) {
	for _, m := range machines {
		all = append(all, m.at(port))
	}
	return all
}

func (g *Group) find(is func(*Machine) bool) *Machine {
	if i := slices.IndexFunc(g.machines, is); i >= 0 {
		return g.machines[i]
	}
	return nil
}

func (g *Group) forget(m *Machine) {
	m.removed, g.resized = true, true
	g.machines = without(g.machines, m)
}

func without(machines []*Machine, m *Machine) []*Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(other *Machine) bool { return other == m })
}
