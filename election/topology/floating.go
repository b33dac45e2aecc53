package topology

import (
	"net/netip"
	"time"

	"holdfast/backend/protocol"
)

// Floating says which machine holds a group's floating address. It is zero in a group that has never had one.
type Floating struct {
	Address    netip.Addr `json:"address"`
	Holder     string     `json:"holder"`     // raft ID of the machine; "" if the last holder has stopped without a successor
	Generation uint64     `json:"generation"` // rises with every change

	// Epoch is the Topology.Epoch at which the other fields were read. The log and a Topology omit it, as do the replies of 0.3.0.
	Epoch uint64 `json:"epoch,omitempty"`
}

// In returns f as read in the given epoch.
func (f Floating) In(epoch uint64) Floating {
	if f.Generation > 0 {
		f.Epoch = epoch
	}
	return f
}

// Grant returns f as nodes know it.
func (f Floating) Grant() protocol.Grant {
	return protocol.Grant{Epoch: f.Epoch, Generation: f.Generation, Holder: f.Holder}
}

// After reports whether f was read later than other.
func (f Floating) After(other Floating) bool { return f.Grant().After(other.Grant()) }

// FloatingClient is a TCP connection to the floating address.
type FloatingClient struct {
	From netip.AddrPort `json:"from"`
	Port uint16         `json:"port"` // the proxy's
}

const (
	// FloatingInterval is the longest pause between a reply to HOLDFAST FLOAT and the proxy's next report, unless
	// that reply has HolderServes.
	FloatingInterval = 100 * time.Millisecond
	// FloatingBatch is the most clients that one report or reply lists.
	FloatingBatch = 2000
)

// FloatingPort is a proxy's port for clients, as other machines find it.
type FloatingPort struct {
	Number uint16    `json:"number"`
	State  PortState `json:"state,omitempty"` // 0 if it has not been checked
}

// PortState is the result of connecting to a port.
type PortState uint8

// The states, from worst to best.
const (
	PortSilent PortState = iota + 1
	PortDropsLarge
	PortOpen
)

// FloatingReport is the argument of HOLDFAST FLOAT, the heartbeat that each proxy with floating-address sends to
// every sentinel.
type FloatingReport struct {
	GroupID string     `json:"group_id"`
	Machine string     `json:"machine"` // raft ID
	Address netip.Addr `json:"address"`

	Able          bool     `json:"able,omitempty"`     // the machine could take the address now
	Obstacle      string   `json:"obstacle,omitempty"` // why it could not, with the remedy; "" while the proxy starts or stops
	ReachesMaster bool     `json:"reaches_master,omitempty"`
	Leaves        bool     `json:"leaves,omitempty"`    // the proxy stops, and has answered its clients
	Hardware      []string `json:"hardware,omitempty"`  // the machine's hardware addresses
	Answering     []string `json:"answering,omitempty"` // other hardware addresses that answer for Address

	Fault string         `json:"fault,omitempty"` // what is wrong with its interface or its event loops, with the remedy
	Host  string         `json:"host,omitempty"`  // where sentinels can check Ports, if possible in the clients' network
	Ports []FloatingPort `json:"ports,omitempty"` // with the best state that any sentinel has replied

	TLSFault string `json:"tls_fault,omitempty"` // why its certificates keep TLS clients out, with the remedy; 0.4.0 lacks it

	Generation uint64 `json:"generation,omitempty"` // the last one in which the proxy has held the address
	Holds      bool   `json:"holds,omitempty"`      // it still does

	List   uint64           `json:"list"` // random name of the list of clients that Opened and Closed change
	Opened []FloatingClient `json:"opened,omitempty"`
	Closed []FloatingClient `json:"closed,omitempty"`

	Unwoken string `json:"unwoken,omitempty"` // which clients of former holders it cannot wake, with the remedy
}

// FloatingReply is a sentinel's reply to a FloatingReport.
type FloatingReply struct {
	Floating
	Leads   bool             `json:"leads,omitempty"`
	Refusal string           `json:"refusal,omitempty"` // why the leader would not choose the sender, with the remedy
	Listed  int              `json:"listed,omitempty"`  // the length of the sender's list
	Wake    []FloatingClient `json:"wake,omitempty"`    // clients of former holders, for a sender that holds the address

	Ports          []FloatingPort `json:"ports,omitempty"`           // the sender's, as this sentinel finds them
	HolderFails    bool           `json:"holder_fails,omitempty"`    // so the sender should test its own way to the master thoroughly
	HolderUnproven bool           `json:"holder_unproven,omitempty"` // so the sender should report a master that it does not reach
	HolderServes   bool           `json:"holder_serves,omitempty"`   // so the sender may report less often
}
