package protocol

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Command names a request that a sentinel sends to a node's control port.
type Command string

// The requests. All but Probe change something at the node.
const (
	Probe     Command = "PROBE"     // tells the node what is committed, and asks for its state
	Seal      Command = "SEAL"      // asks for the promise to confirm nothing to a master of an older epoch
	Promote   Command = "PROMOTE"   // makes the process RunID the master of the epoch
	Follow    Command = "FOLLOW"    // makes the node a replica of the master at Host and Port
	Drain     Command = "DRAIN"     // has the master append nothing any more
	Holders   Command = "HOLDERS"   // begins a change of who has to confirm writes
	EndScript Command = "ENDSCRIPT" // ends the script that has been executing for too long (CapEndScript)
	Sentinels Command = "SENTINELS" // tells the node where its sentinels are (CapSentinels)
	Retain    Command = "RETAIN"    // tells the node which part of the stream the members still need (CapProgress)
)

// Request is a request to a node's control port. Group and, but for Sentinels, Epoch
// belong to every command; each other field belongs to the commands that it names.
type Request struct {
	Command Command
	Group   string // id of the group
	Epoch   uint64

	// Founding names the sentinels that ask: one life of their raft log. It is empty
	// where they name none, as those of the first release. With Force an operator
	// has the node obey them though it obeys others that still live.
	Founding string
	Force    bool

	// KnowsProgress is set by the node: the sender has declared CapProgress on this connection.
	KnowsProgress bool

	Term      uint64 // Probe: raft's, of the leader that asks
	Lease     *Lease // Probe: the right to serve without confirmations; nil: it is not granted
	ProveDisk bool   // Probe, without a Lease: the node is to write to its disk now, so that a later answer shows whether that works

	Rename bool // Seal: the node is to take another incarnation as well, since another one has its own (CapRename)

	RunID string // Promote: of the process that is meant

	HoldersVersion uint64   // Probe: the newest committed one; Promote, Holders: the one to use
	N              int      // Promote, Holders: so many of Members have to confirm a write
	Members        []string // Promote, Holders: incarnations

	Host, Port string // Follow: of the master

	Name  string   // Sentinels: of the group
	Addrs []string // Sentinels: host:port of each

	Needs []Need // Retain: one for each member
}

// Lease lets a master serve while nobody has to confirm its writes.
type Lease struct {
	Nonce string        // from the master's answer to an earlier Probe
	For   time.Duration // counted from the moment at which the master issued the nonce; 0: for good, and without a nonce
}

// Args is the request as the node understands it: one that knows of no foundings is
// told of none.
func (r *Request) Args(node HelloReply) []string {
	args := []string{"HOLDFAST"}
	if r.Founding != "" && node.Can(CapFounding) {
		args = append(args, "BY", r.Founding)
		if r.Force {
			args = append(args, "FORCE")
		}
	}
	args = append(args, string(r.Command), r.Group)
	switch r.Command {
	case Probe:
		args = append(args, decimal(r.Term), decimal(r.Epoch), decimal(r.HoldersVersion))
		switch {
		case r.Lease != nil:
			args = append(args, r.Lease.Nonce, strconv.FormatInt(r.Lease.For.Milliseconds(), 10))
		case r.ProveDisk:
			args = append(args, "DISK")
		}
	case Seal:
		if args = append(args, decimal(r.Epoch)); r.Rename {
			args = append(args, "RENAME")
		}
	case Promote:
		args = append(args, decimal(r.Epoch), r.RunID, decimal(r.HoldersVersion), strconv.Itoa(r.N))
		args = append(args, r.Members...)
	case Holders:
		args = append(args, decimal(r.Epoch), decimal(r.HoldersVersion), strconv.Itoa(r.N))
		args = append(args, r.Members...)
	case Follow:
		args = append(args, decimal(r.Epoch), r.Host, r.Port)
	case Drain, EndScript:
		args = append(args, decimal(r.Epoch))
	case Sentinels:
		args = append(append(args, r.Name), r.Addrs...)
	case Retain:
		args = appendNeeds(append(args, decimal(r.Epoch)), r.Needs)
	}
	return args
}

// arity is how many arguments a request has after its name; negative: at least so many.
var arity = map[Command]int{Probe: -4, Seal: -2, Promote: -5, Follow: 4, Drain: 2, Holders: -4, EndScript: 2, Sentinels: -3, Retain: -2}

// ParseRequest reads what follows HOLDFAST, or what CutFounding leaves of it. The errors
// are replies.
func ParseRequest(args []string) (r Request, err error) {
	r.Command = Command(strings.ToUpper(args[0]))
	want, known := arity[r.Command]
	switch args = args[1:]; {
	case !known:
		return r, errors.New("ERR unknown subcommand '" + strings.ToLower(string(r.Command)) + "' of HOLDFAST on the control port")
	case len(args) != want && (want >= 0 || len(args) < -want):
		return r, errors.New("ERR wrong number of arguments for 'holdfast|" + strings.ToLower(string(r.Command)) + "' command")
	}
	number := func(text string) uint64 {
		n, wrong := strconv.ParseUint(text, 10, 63)
		if wrong != nil && err == nil {
			err = fmt.Errorf("ERR HOLDFAST %s: %q is not a number", r.Command, text)
		}
		return n
	}
	r.Group = args[0]
	switch r.Command {
	case Probe:
		r.Term, _ = strconv.ParseUint(args[1], 10, 64) // for the log alone
		r.Epoch, r.HoldersVersion = number(args[2]), number(args[3])
		switch more := args[4:]; {
		case len(more) == 2:
			ms, wrong := strconv.ParseUint(more[1], 10, 32)
			if wrong != nil && err == nil {
				err = fmt.Errorf("ERR HOLDFAST PROBE: %q is no lease in milliseconds", more[1])
			}
			r.Lease = &Lease{Nonce: more[0], For: time.Duration(ms) * time.Millisecond}
		case len(more) == 1:
			r.ProveDisk = more[0] == "DISK"
		}
	case Seal:
		r.Epoch, r.Rename = number(args[1]), len(args) > 2 && strings.EqualFold(args[2], "RENAME")
	case Promote:
		r.Epoch, r.RunID, r.HoldersVersion, r.N, r.Members = number(args[1]), args[2], number(args[3]), int(number(args[4])), args[5:]
	case Holders:
		r.Epoch, r.HoldersVersion, r.N, r.Members = number(args[1]), number(args[2]), int(number(args[3])), args[4:]
	case Follow:
		r.Epoch, r.Host, r.Port = number(args[1]), args[2], args[3]
	case Drain, EndScript:
		r.Epoch = number(args[1])
	case Sentinels:
		r.Name, r.Addrs = args[1], args[2:]
	case Retain:
		r.Needs, err = parseNeeds(args[2:])
		r.Epoch = number(args[1])
	}
	return r, err
}

// CutFounding reads BY founding [FORCE], which may stand between HOLDFAST and a request, and
// returns that request.
func CutFounding(args []string) (founding string, force bool, request []string) {
	if len(args) < 3 || !strings.EqualFold(args[0], "BY") {
		return "", false, args
	}
	founding, request = args[1], args[2:]
	if len(request) > 1 && strings.EqualFold(request[0], "FORCE") {
		force, request = true, request[1:]
	}
	return founding, force, request
}
