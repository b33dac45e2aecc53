package protocol

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/resp"
)

// Version is the version of the HOLDFAST protocol that this package implements. Peers exchange it in
// HOLDFAST HELLO.
const Version = 1

// Optional capabilities of protocol version 1. A peer checks the HELLO reply for a capability before it sends
// a request that depends on it.
const (
	CapFounding  = "founding"  // the node checks which raft cluster a sentinel belongs to, and obeys only one (see Request.Founding)
	CapEndScript = "endscript" // the node stops a runaway script on ENDSCRIPT
	CapSentinels = "sentinels" // the node remembers the sentinel addresses sent with SENTINELS
	CapShared    = "shared"    // the node tells a proxy when a slow script blocks a shared connection (see LinkArgs, SlowScript)
	CapWatch     = "watch"     // the node reports long-running requests (see WatchArgs)
	CapRename    = "rename"    // SEAL can give the node a new incarnation (see Request.Rename)
	CapProgress  = "progress"  // the component reports progress and partial failures, and checks that its peers are in its group
	CapNodes     = "nodes"     // the node keeps DNS results cached for the addresses sent with NODES
	CapLastID    = "lastid"    // the node reports the last ID of a stream (see LastIDArgs)
	CapRelease   = "release"   // the node accepts REPLICAOF and other sentinels after RELEASE
	CapResyncs   = "resyncs"   // the node limits concurrent full resyncs to the number sent with RESYNCS
	CapExpired   = "expired"   // the node accepts LinkExpired
	CapSaves     = "saves"     // the node saves its own files when its master executes ACL SAVE or CONFIG REWRITE
)

// CapAcked is the capability of a replica to trim its replication backlog at the master's signal. The
// signal is a record in the replication stream with the offset that all nodes of the group have
// acknowledged. A replica declares CapAcked only in the replication handshake.
const CapAcked = "acked"

// CapMachines is the capability of a sentinel, a master or a replica to take reports about data sets, slow reads,
// clocks and claims. It is declared in HELLO and in the replication handshake.
const CapMachines = "machines"

// CapZones is the capability of a node to report its zone and to take Request.Spare, and of a sentinel to take that
// report.
const CapZones = "zones"

// CapRelease050 is the capability of a node to take receipts (see Receipt) and bundles (see BundleArgs), and to close an
// idle link when it is full. It sends StillBlocked frames on links without a blocked request too. A sentinel with
// it understands SealReply.Damaged.
const CapRelease050 = "0.5.0"

// CapRelease060 is the capability of a node to understand Request.NoSync and LinkFresh.
const CapRelease060 = "0.6.0"

// Capabilities lists the capabilities that were introduced before CapProgress, separated by spaces.
// The value of an exported constant must not change, so newer capabilities are added to
// AllCapabilities instead.
const Capabilities = CapFounding + " " + CapEndScript + " " + CapSentinels + " " + CapShared + " " + CapWatch + " " + CapRename

// AllCapabilities returns the capabilities of a node of this release, separated by spaces.
func AllCapabilities() string {
	return Capabilities + " " + CapProgress + " " + CapNodes + " " + CapLastID + " " + CapSaves + " " + CapSettings + " " + CapRelease + " " + CapResyncs + " " + CapFieldExpiry + " " + CapRedirects + " " + CapFresh + " " + CapPipelines + " " + CapUser + " " + CapCursors + " " + CapExpired + " " + CapLogin + " " + CapZones + " " + CapRelease030 + " " + CapRelease040 + " " + CapRelease050 + " " + CapRelease060
}

// Roles, as HELLO and PROBE name them.
const (
	RoleMaster  = "master"
	RoleReplica = "replica"
	RoleNone    = "none"
)

// HelloReply is a node's reply to HELLO: its identity and capabilities.
type HelloReply struct {
	RunID        string // run ID of the process
	ControlPort  int
	Role         string // RoleMaster, RoleReplica or RoleNone
	Managed      bool   // sentinels assign the node's role
	Group        string // ID of the node's replication group; empty if it belongs to none
	Process      string // boot ID, PID namespace and PID of the node (see process.Name); empty if unknown
	Capabilities string // the node's capabilities (Cap constants), separated by spaces; may be empty
	NodeID       string // ID of the node, which persists across restarts; empty while the node belongs to no group
	ScanOrder    string // identifies the order in which SCAN visits keys; nodes with the same non-empty value have compatible cursors
	Announced    string // host:port that the node announces; only for a caller that has declared CapMachines

	UsableLevel   FeatureLevel // the highest feature level that clients can use in the node's group
	NeedsReplicas bool         // min-replicas-to-write is in effect

	// Only a proxy gets these, from a node with CapRelease050.
	Room int `json:",omitempty"` // how many more clients would fill nine tenths of maxclients
	Loop int `json:",omitempty"` // index of the node's event loop that serves the connection
}

// Can reports whether the node has a capability.
func (h HelloReply) Can(capability string) bool {
	return slices.Contains(strings.Fields(h.Capabilities), capability)
}

// AppendTo appends the reply to b.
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
	if h.Announced != "" {
		w.text("announced", h.Announced)
	}
	if h.NeedsReplicas {
		w.flag("needs-replicas", true)
	}
	if h.UsableLevel > BaseLevel {
		w.number("feature-level-usable", int64(h.UsableLevel))
	}
	if h.Room != 0 || h.Loop != 0 {
		w.number("room", int64(h.Room))
		w.number("loop", int64(h.Loop))
	}
	return w.finish()
}

// ParseHelloReply decodes a node's reply to HELLO.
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
		Announced:    r.optional("announced"),
		UsableLevel:  r.level("feature-level-usable"),
	}
	h.NeedsReplicas = r.has("needs-replicas")
	if r.has("room") {
		h.Room, h.Loop = int(r.number("room")), int(r.number("loop"))
	}
	return h, r.err
}

// DeclareArgs returns a HOLDFAST HELLO request that announces the sender's support for CapProgress,
// CapMachines, CapZones and CapRelease050 to a sentinel or to a node's control port. The announcement lasts as long as the connection. Send it to
// a node only if the node has advertised CapProgress itself; sentinels of earlier releases ignore the
// extra arguments.
func DeclareArgs() []string {
	return append(HelloArgs(false, false), "CAPA", CapProgress, CapMachines, CapZones, CapRelease050)
}

// Declares reports whether args, the arguments after HOLDFAST HELLO, announce that the sender has the
// given capability.
func Declares(args []string, capability string) bool {
	return len(args) > 2 && strings.EqualFold(args[1], "CAPA") && slices.Contains(args[2:], capability)
}

const downAfterPrefix = "down-after="

// DownAfterArg returns an argument that a sentinel appends to DeclareArgs, to tell a node the group's
// down-after-milliseconds. Nodes up to 0.2.0 ignore it, like any capability that they do not know.
func DownAfterArg(d time.Duration) string {
	return downAfterPrefix + strconv.FormatInt(d.Milliseconds(), 10)
}

// DeclaredDownAfter returns the time of DownAfterArg among the arguments after HOLDFAST HELLO, or 0.
func DeclaredDownAfter(args []string) time.Duration {
	for _, arg := range args {
		if ms, found := strings.CutPrefix(arg, downAfterPrefix); found {
			d, _ := time.ParseDuration(ms + "ms")
			return max(d, 0)
		}
	}
	return 0
}
