package reload

import (
	"slices"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/usage"
)

// Client is the serialized state of a client in a handover. Arbitrary client data is stored as
// []byte, because JSON would alter a string that is not valid UTF-8.
type Client struct {
	ID        int64
	BatchSize int `json:"ConvoySize,omitempty"` // if ID is BatchID, the number of BatchItem messages that follow
	Key
	Authenticated bool
	Options
	Ages
	Totals              usage.Traffic `json:",omitzero"` // 0.2.0 drops them
	LastCommand         string
	Seen                protocol.Position // the replication position that a replica must reach to serve this client
	WriteTerms          WriteTerms        `json:",omitzero"`
	Unread, Unsent      []byte
	Transaction         *Transaction // the open MULTI; nil if there is none
	Watching, WatchLost bool
	WatchedKeys         int32      `json:",omitempty"`
	Slots               *Slots     `json:",omitempty"`
	SharedSubscriptions Names      // channels and patterns on shared connections
	NodeQueue           *NodeQueue `json:"Upstream"`   // the name in JSON is that of earlier releases
	UserGeneration      uint64     `json:",omitempty"` // see protocol.UserArgs; 0 if unknown, and from earlier releases

	Guard *multi.Guard `json:",omitempty"` // of the WATCH; 0.3.0 drops it
}

// Options are the settings of a client that only the proxy knows. The engine holds this very type, as it does Selection
// and Flags, so a new field in them needs no code to survive a reload. A release that lacks the field drops it.
type Options struct {
	Name, LibName, LibVersion string
	RepliesOff                bool // CLIENT REPLY OFF
	NoEvict                   bool // CLIENT NO-EVICT: exempt from maxmemory-clients
	SkipReplies               int  // replies still to suppress after CLIENT REPLY SKIP
}

// Selection holds the settings that a node has to know, and that clients can have in common on a shared connection.
type Selection struct{ Proto, DB int }

// Flags are the settings that a node keeps on a client's dedicated connection. All are off in the zero value.
type Flags struct{ Monitoring, NoTouch bool }

// Names lists channels, patterns and shard channels, in this order.
type Names = [3][][]byte

// WriteTerms tells WAIT which masters got a client's writes. In a cluster, Slots names the shards.
type WriteTerms struct {
	// Behind Redis Sentinel, these fields hold values of topology.Topology.RedisTerm, or 0 if there is no such
	// write. With any back end, math.MaxUint32 stands for a write that may be lost.
	Oldest uint32 // the term of the oldest write that no WAIT has reported on
	Latest uint32

	// Earlier releases neither send nor read the following fields.
	Unreported bool              `json:",omitempty"` // there is a write that no WAIT has reported on
	Processes  map[string]string `json:",omitempty"` // by address, the run IDs of the masters that got the writes
	Waited                       // how long the WAIT at the start of the unread input has waited
}

// Key is what clients have in common that share connections: the RESP version, database and credentials.
type Key struct {
	Selection
	User, Password []byte
	LogsIn         bool // the session's connections to the nodes authenticate as User
	IsProxysUser   bool // User is the account that the proxy itself logs in with; the new process may use its own configured credentials instead

	Grant        protocol.Grant `json:",omitzero"`  // of a client at the floating address; 0.3.0 drops it
	ProxySession string         `json:",omitempty"` // the balanced one in which the client has connected, if it may leave
}

// Transaction is the serialized state of a transaction between MULTI and EXEC.
type Transaction struct {
	CheckedByMaster, Aborted, Writes bool
	Publishes, Stores, Administers   bool `json:",omitempty"`
	HasOwnError                      bool `json:",omitempty"` // it was aborted by an error that Redis would not have given
	Commands, Bytes, FrameCount      int
	Frames                           []byte
}

// NodeQueue is the serialized state of a connection to the master that moves to the new process, including its
// subscriptions and any blocked command.
type NodeQueue struct {
	Kept          bool // the client keeps the connection between requests, not just for one blocking command
	AsProxy       bool // the connection is logged in as the proxy's own user, not as the client's
	SingleUse     bool
	Subscriptions *Subscriptions
	Connection    *Connection // nil: the next process has to reconnect
	Blocked       *Blocked
	Bookmark      *Bookmark `json:",omitempty"` // nil outside a group, and from earlier releases

	// These fields hold the address, run ID and epoch of the master at the time when the connection to it broke. They
	// are used only if Connection is nil.
	BrokeAddr, BrokeRunID string
	BrokeEpoch            uint64
}

// Bookmark is a connection's place in the messages of a group.
type Bookmark struct {
	Group  string
	Cursor protocol.Cursor
	Topics Names // what the node has confirmed on a shared subscriber connection
}

// Subscriptions is the state that a connection has apart from its login and database.
type Subscriptions struct {
	Names Names // the subscribed channels and patterns
	Flags
	FlushOwed          bool
	TracksAll, Caching bool
	Tracking           []byte
	HasTracker         bool // the client tracks keys in a cluster
}

// Connection describes an open connection to a node, whose file descriptor is attached to the message.
type Connection struct {
	Addr        string
	Native      bool
	Hello       protocol.HelloReply
	ClientID    int64
	Position    protocol.Position
	Link        string // ID by which the node knows this connection and counts its requests; empty if the node does not count them
	Answered    uint64
	Window      int
	UnchangedAt protocol.Position
	Unread      []byte
	Granted     bool   `json:",omitempty"` // the link has named the grant of its clients, if they have one; false from 0.3.0
	Received    uint64 `json:",omitempty"` // bytes of input before Unread; 0 from 0.4.0

	ProxySession string `json:",omitempty"` // the one that the link has named; "" from 0.4.0
}

// Blocked describes a blocking command that is in flight.
type Blocked struct {
	Request []byte
	Waited
	NoReply bool
	KeyAt   int `json:",omitempty"` // the index of one key, for a command that the next process has not learned yet
}

// Slots is the serialized state that WATCH and WAIT need in a cluster.
type Slots struct {
	Slot                      int // the slot of the transaction, if Pinned
	Watched                   [][]byte
	Pinned, Asking, Unguarded bool

	Written       []string // the addresses of the masters that have answered the client's writes
	Lost, Settled bool
}

// connections returns how many file descriptors are sent along with s. s may be nil.
func (s *NodeQueue) connections() int {
	if s == nil || s.Connection == nil {
		return 0
	}
	return 1
}

// IsEmpty reports whether the connection is an ordinary one again, as after CLIENT TRACKING OFF.
func (s *Subscriptions) IsEmpty() bool {
	hasNames := slices.ContainsFunc(s.Names[:], func(names [][]byte) bool { return len(names) > 0 })
	return !hasNames && s.Flags == Flags{} && s.Tracking == nil
}

func (s *Client) connections() int { return 1 + s.NodeQueue.connections() }
