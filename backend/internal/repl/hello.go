package repl

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Hello has what a replica said in REPLCONF before PSYNC. The zero value stands for a replica that
// said nothing.
type Hello struct {
	Port    int    // listening-port
	IP      string // ip-address: the address to show for it; "": that of its connection
	EOF     bool   // capa eof: it accepts a snapshot of unknown length
	PSYNC   bool   // capa psync2: +CONTINUE may carry a new id
	Old     bool   // it sent SYNC: it gets no reply to PSYNC, and never acknowledges
	RDBOnly bool   // rdb-only: it wants the snapshot without the stream
	Part    Part   // rdb-filter-only: the part of the data that it wants
	User    string // the user it logged in as; the node sets it

	MastersGroup string // id of this node's group, for the reply; the node sets it
	Client       any    // the node sets it and finds it again in ReplicaInfo

	Native bool
	RunID  string
	Names
	Renews bool // it accepts new names when the master refuses these
	Setup  Setup
	Epoch  uint64

	KnowsProgress bool // it has protocol.CapProgress
}

// Setup says what a native replica does with records about the setup of its group.
type Setup string

// The words of a replica about the setup. One that says nothing is of an earlier release.
const (
	LacksSetup Setup = "lacks" // it takes them, and has yet to get the whole setup
	HasSetup   Setup = "has"   // it takes them, and has everything up to its offset
)

// Replconf carries out a REPLCONF of a connection that is not a replica yet, and appends the reply
// to out. args is the whole command. runID and own are the run id and the history of this node,
// which a native replica gets in the reply.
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
			h.IP = value
		case is(name, "capa"):
			h.EOF = h.EOF || value == "eof"
			h.PSYNC = h.PSYNC || value == "psync2"
		case is(name, "ack"), is(name, "getack"):
			return out // without effect before PSYNC, and these never have a reply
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

// native carries out REPLCONF holdfast 1 run-id … incarnation … data-epoch … node-id … renews 1
// setup …. It skips names that it does not know, since later versions may add some. The reply has
// this node's history (History.String), so that the replica knows which of its writes the history
// does not have.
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
	return resp.AppendSimple(out, reply)
}

// Request makes the Request for PSYNC id offset. ok is false if offset is not a number.
func (h *Hello) Request(id, offset []byte) (q Request, ok bool) {
	q = Request{ID: string(id), Native: h.Native, Epoch: h.Epoch}
	at, err := strconv.ParseInt(string(offset), 10, 64)
	if err != nil {
		return q, false
	}
	if at < 1 { // PSYNC ? -1 asks for a full resync; no history has a byte 0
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
