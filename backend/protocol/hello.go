package protocol

import (
	"slices"
	"strings"

	"holdfast/backend/resp"
)

// Version is the version of the protocol that this package speaks. HELLO names it.
const Version = 1

// The capabilities that not every node of version 1 has. A peer looks for the word in
// the answer to HELLO before it sends the node something that others do not know.
const (
	CapFounding  = "founding"  // obeys one founding of sentinels (Request.Founding)
	CapEndScript = "endscript" // ends a script for the sentinels (EndScript)
	CapSentinels = "sentinels" // remembers where the sentinels are (Sentinels)
	CapShared    = "shared"    // frees a shared link of a slow script (LinkArgs, SlowScript)
	CapWatch     = "watch"     // reports requests that execute for long (WatchArgs)
	CapRename    = "rename"    // takes another incarnation at SEAL (Request.Rename)
	CapProgress  = "progress"  // reports progress and partial failures, and checks the group of its peers
)

// Capabilities are those that preceded CapProgress. The value of an exported constant cannot change, so
// later ones are added to AllCapabilities.
const Capabilities = CapFounding + " " + CapEndScript + " " + CapSentinels + " " + CapShared + " " + CapWatch + " " + CapRename

// AllCapabilities returns the capabilities of a node of this release, separated by blanks.
func AllCapabilities() string { return Capabilities + " " + CapProgress }

// Roles, as HELLO and PROBE name them.
const (
	RoleMaster  = "master"
	RoleReplica = "replica"
	RoleNone    = "none"
)

// HelloReply is a node's answer to HELLO: who it is.
type HelloReply struct {
	RunID        string // of the process
	ControlPort  int
	Role         string // one of the roles above
	Managed      bool   // it takes its role from sentinels
	Group        string // the id of its group; "" while it has none
	Process      string // as package netio/process names it; "" where that cannot be known
	Capabilities string // blank-separated words; "" of a node that has none of them
	NodeID       string // its lasting id; "" while it belongs to no group
	ScanOrder    string // nodes that name the same one understand each other's cursors; "" of a node that names none
}

// Can reports whether the node has a capability.
func (h HelloReply) Can(capability string) bool {
	return slices.Contains(strings.Fields(h.Capabilities), capability)
}

// AppendTo appends the answer to b.
func (h HelloReply) AppendTo(b []byte) []byte {
	w := writeFields(b)
	w.number("version", Version)
	w.text("run-id", h.RunID)
	w.number("control-port", int64(h.ControlPort))
	w.text("role", h.Role)
	w.flag("managed", h.Managed)
	w.text("group", h.Group)
	w.text("process", h.Process)
	w.text("capa", h.Capabilities)
	w.text("node-id", h.NodeID)
	w.text("scan-order", h.ScanOrder)
	return w.finish()
}

// ParseHelloReply decodes a node's answer to HELLO.
func ParseHelloReply(v resp.Value) (HelloReply, error) {
	r := readFields("HELLO", v)
	h := HelloReply{
		RunID:        r.text("run-id"),
		ControlPort:  int(r.number("control-port")),
		Role:         r.text("role"),
		Managed:      r.flag("managed"),
		Group:        r.text("group"),
		Process:      r.optional("process"),
		Capabilities: r.optional("capa"),
		NodeID:       r.optional("node-id"),
		ScanOrder:    r.optional("scan-order"),
	}
	return h, r.err
}

// DeclareArgs is the HELLO by which a peer tells a sentinel or a node's control port that it has
// CapProgress. It holds for the connection. A node gets it only if it has named that capability;
// sentinels of earlier releases ignore the additional arguments.
func DeclareArgs() []string { return append(HelloArgs(false, false), "CAPA", CapProgress) }

// Declares reports whether the arguments after HOLDFAST HELLO name a capability of the peer.
func Declares(args []string, capability string) bool {
	return len(args) > 2 && strings.EqualFold(args[1], "CAPA") && slices.Contains(args[2:], capability)
}
