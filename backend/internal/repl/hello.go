package repl

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"holdfast/backend/internal/repl/dataclock"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// Hello holds the REPLCONF options that a replica sent before PSYNC. The zero value means that it sent
// none.
type Hello struct {
	Port    int    // the port on which the replica accepts clients (REPLCONF listening-port)
	IP      string // ip-address: the address to show for the replica; if "", that of its connection
	EOF     bool   // capa eof: the replica accepts a snapshot of unknown length
	PSYNC   bool   // the replica sent "capa psync2", so the +CONTINUE reply may carry a new replication ID
	Old     bool   // the replica sent SYNC instead of PSYNC, so it expects no +FULLRESYNC and never acknowledges
	RDBOnly bool   // rdb-only: the replica wants the snapshot without the stream
	Part    Part   // rdb-filter-only: the part of the data that the replica wants
	User    string // the ACL user that the replica authenticated as; set by the caller

	Valkey        string        // the version, which Valkey sends from 8.0 on
	Redis8        bool          // capa rdb-channel-repl, which Redis sends from 8.0 on
	PeerDialect   types.Dialect // of the server that is the way back; set by the caller
	TooNewForPeer bool          // that server could not load a snapshot of the data; set by the caller
	MayLackData   bool          // this node cannot tell whether its group has lost data that the server has; set by the caller

	MastersGroup string            // ID of this node's group, to be sent to the replica; set by the caller
	MastersClock dataclock.Reading // the time to be sent to the replica; set by the caller
	Client       any               // opaque value set by the caller and returned in ReplicaInfo.Client
	Loop         EventLoop         // the loop that accepted the connection; may be nil

	MastersSaves   int64  // see Master.SavesFrom; set by the caller
	MastersLineage string // of this node's data (protocol.DataSet); set by the caller

	Native bool
	RunID  string
	Names
	Renews bool // the replica can generate a new ID for itself if the master rejects its ID as conflicting, as after a data directory was copied
	Setup  Setup
	Epoch  uint64

	Standby string // the ID of the replica's group, if it is the master of a standby (see feed_standby.go)

	KnowsProgress bool // the replica advertised the capability protocol.CapProgress
	KnowsSaves    bool // the replica supports group-wide ACL SAVE and CONFIG REWRITE (protocol.CapSaves)
	KnowsAcked    bool // the replica understands the record that announces the offset all nodes have acknowledged (protocol.CapAcked)

	KnownLevel     protocol.FeatureLevel // the highest feature level that the replica knows
	KnowsMachines  bool                  // the replica advertised the capability protocol.CapMachines
	KnowsClock     bool                  // the replica follows its master's clock (capClock)
	KnowsFiller    bool                  // the replica accepts fillers for omitted messages (capFiller)
	KnowsPipelines bool                  // the replica stores the replies to overtaken requests (protocol.CapPipelines)
	KnowsAccesses  bool                  // the replica exchanges REPLCONF ACCESSES (capAccesses)
	Direct         bool                  // the replica must not be served by another replica (capDirect)
}

// Setup says whether a Holdfast replica has the scripts, users and settings that the nodes of its
// group share.
type Setup string

// The values by which a replica reports whether it has the group's scripts, users and settings. A
// replica of an older release reports neither.
const (
	LacksSetup Setup = "lacks" // the replica still needs a full copy of the scripts, users and settings
	HasSetup   Setup = "has"   // the replica has the scripts, users and settings as of its offset
)

// Replconf executes a REPLCONF command on a connection that has not sent PSYNC yet, and appends the
// reply to out. args is the whole command. The last two parameters are this node's run ID and
// replication history, which a Holdfast replica gets in the reply.
func (h *Hello) Replconf(out []byte, args [][]byte, runID string, own *History) []byte {
	if len(args) > 1 && is(args[1], "holdfast") {
		return h.native(out, args[2:], runID, own)
	}
	if len(args)%2 == 0 {
		return resp.AppendError(out, "ERR syntax error")
	}
	for i := 1; i < len(args); i += 2 {
		name, value := args[i], string(args[i+1])
		switch {
		case is(name, "listening-port"):
			port, err := strconv.Atoi(value)
			if err != nil || port < 0 || port > 65535 {
				return resp.AppendError(out, "ERR value is not an integer or out of range")
			}
			h.Port = port
		case is(name, "ip-address"):
			if len(value) > 255 {
				return resp.AppendError(out, "ERR REPLCONF ip-address provided by replica instance is too long: "+strconv.Itoa(len(value))+" bytes")
			}
			if value != "" && !conf.IsHost(value) {
				return resp.AppendError(out, "ERR REPLCONF ip-address provided by replica instance is not an IP address or a host name")
			}
			h.IP = value
		case is(name, "capa"):
			h.EOF = h.EOF || value == "eof"
			h.PSYNC = h.PSYNC || value == "psync2"
			h.Redis8 = h.Redis8 || value == "rdb-channel-repl"
		case is(name, "version"):
			h.Valkey = value
		case is(name, "ack"), is(name, "getack"):
			return out // ACK and GETACK have no effect before PSYNC, and never get a reply
		case is(name, "rdb-only"):
			switch once, err := strconv.Atoi(value); {
			case err != nil:
				return resp.AppendError(out, "ERR value is not an integer or out of range")
			case once < 0 || once > 1:
				return resp.AppendError(out, "ERR value is out of range, must be between 0 and 1")
			default:
				h.RDBOnly = once == 1
			}
		case is(name, "rdb-filter-only"):
			h.Part = Nothing
			for _, word := range strings.Fields(value) {
				if !strings.EqualFold(word, "functions") {
					return resp.AppendError(out, "ERR Unsupported rdb-filter-only option: "+word)
				}
				h.Part = Functions
			}
		default:
			return resp.AppendError(out, "ERR Unrecognized REPLCONF option: "+string(name))
		}
	}
	return resp.AppendSimple(out, "OK")
}

// native implements "REPLCONF holdfast 1 <option> <value> …", by which a Holdfast replica introduces
// itself. Unknown options are skipped, since later versions may add some. The reply contains this
// node's replication history (History.String), from which the replica can tell which of its writes
// this node lacks.
func (h *Hello) native(out []byte, args [][]byte, runID string, own *History) []byte {
	if len(args)%2 == 0 || string(args[0]) != "1" {
		return resp.AppendError(out, "ERR unsupported holdfast version")
	}
	next := *h
	next.Native = true
	for i := 1; i < len(args); i += 2 {
		value := string(args[i+1])
		switch name := args[i]; {
		case is(name, "run-id"):
			next.RunID = value
		case is(name, "incarnation"):
			next.Incarnation = value
		case is(name, "node-id"):
			next.NodeID = value
		case is(name, "renews"):
			next.Renews = value == "1"
		case is(name, "capa"):
			next.KnowsProgress = next.KnowsProgress || value == protocol.CapProgress
			next.KnowsSaves = next.KnowsSaves || value == protocol.CapSaves
			next.KnowsAcked = next.KnowsAcked || value == protocol.CapAcked
			next.KnownLevel = max(next.KnownLevel, protocol.HelloReply{Capabilities: value}.KnownLevel())
			next.KnowsMachines = next.KnowsMachines || value == protocol.CapMachines
			next.KnowsClock = next.KnowsClock || value == capClock
			next.KnowsFiller = next.KnowsFiller || value == capFiller
			next.KnowsPipelines = next.KnowsPipelines || value == protocol.CapPipelines
			next.KnowsAccesses = next.KnowsAccesses || value == capAccesses
			next.Direct = next.Direct || value == capDirect
		case is(name, "standby"):
			next.Standby = value
		case is(name, "setup"):
			next.Setup = Setup(value)
		case is(name, "data-epoch"):
			e, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				return resp.AppendError(out, "ERR value is not an integer or out of range")
			}
			next.Epoch = e
		}
	}
	*h = next
	reply := fmt.Sprintf("HOLDFAST 1 run-id %s data-epoch %d history %s", runID, own.DataEpoch(), own)
	if h.KnowsProgress {
		reply += " capa " + protocol.CapProgress
	}
	if h.KnowsProgress && h.MastersGroup != "" {
		reply += " group " + h.MastersGroup
	}
	if h.KnowsClock && h.MastersClock.Source != "" {
		reply += " clock " + h.MastersClock.String()
	}
	if h.KnowsMachines {
		reply += " capa " + protocol.CapMachines
	}
	if h.KnowsAccesses {
		reply += " capa " + capAccesses
	}
	if h.KnowsMachines && h.MastersLineage != "" {
		reply += " lineage " + h.MastersLineage
	}
	if h.KnownLevel >= protocol.Release040Level && h.MastersSaves > 0 {
		reply += " saves-from " + strconv.FormatInt(h.MastersSaves, 10)
	}
	return resp.AppendSimple(out, reply)
}

// Request builds a Request from the two arguments of PSYNC. ok is false if offset is not a number.
func (h *Hello) Request(id, offset []byte) (q Request, ok bool) {
	q = Request{ID: string(id), Native: h.Native, Epoch: h.Epoch}
	at, err := strconv.ParseInt(string(offset), 10, 64)
	if err != nil {
		return q, false
	}
	if at < 1 { // PSYNC offsets start at 1; a lower one, as in PSYNC ? -1, asks for a full resync
		q.ID = "?"
		return q, true
	}
	q.Pos = uint64(at) - 1
	return q, true
}

// announced returns the address of the replica as INFO prints it.
func (h *Hello) announced(remote net.Addr) (ip string, port int) {
	ip, port = h.IP, h.Port
	if ip == "" && remote != nil {
		ip, _, _ = net.SplitHostPort(remote.String())
	}
	return ip, port
}
