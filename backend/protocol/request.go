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
	Probe     Command = "PROBE"     // asks for the node's state, and tells it the Request.Epoch and Request.HoldersVersion that the sentinels have agreed on
	Seal      Command = "SEAL"      // makes the node promise never again to acknowledge writes from a master of an older epoch
	Promote   Command = "PROMOTE"   // makes the node the master for Request.Epoch, provided that its run ID is Request.RunID
	Follow    Command = "FOLLOW"    // makes the node a replica of the master at Host and Port
	Drain     Command = "DRAIN"     // stops the master from appending to the replication stream
	Holders   Command = "HOLDERS"   // starts a change of the replicas that must acknowledge writes
	EndScript Command = "ENDSCRIPT" // ends the script or command that has been executing for too long (CapEndScript)
	Sentinels Command = "SENTINELS" // tells the node where its sentinels are (CapSentinels)
	Nodes     Command = "NODES"     // tells the node where the nodes of its group are (CapNodes)
	Release   Command = "RELEASE"   // tells the node that the sentinels no longer monitor its group (CapRelease)
	Resyncs   Command = "RESYNCS"   // tells the node how many of its replicas may be in a full resync at a time (CapResyncs)
	Features  Command = "FEATURES"  // tells the node the feature level of its group (CapFieldExpiry)
	Tokens    Command = "TOKENS"    // tells the node with which tokens proxies may connect (CapRelease030)
	Retain    Command = "RETAIN"    // tells the node which part of the replication stream the group's nodes still need (CapProgress)
)

// Request is a request to a node's control port. All commands use Group, and all but Sentinels, Nodes,
// Release, Resyncs, Features and Tokens use Epoch. The comments on the other fields name the commands that use them.
type Request struct {
	Command Command
	Group   string // id of the group
	Epoch   uint64

	// Founding is the ID of the sending sentinel's raft cluster, assigned when the cluster was
	// bootstrapped. Sentinels of the first Holdfast release leave it empty. Force is an operator's
	// override: the node obeys the sender even if another sentinel cluster is still managing the node.
	Founding string
	Force    bool

	// KnowsProgress means that the sending sentinel understands reports of progress and partial
	// failures. The field is not transmitted: the receiving node sets it if the sender has declared
	// the capability CapProgress on this connection.
	KnowsProgress bool
	KnowsMachines bool // the same for CapMachines
	KnowsZones    bool // the same for CapZones

	Term      uint64 // for PROBE: the raft term of the sentinel leader that sends the request
	Lease     *Lease // for PROBE: permission for the master to serve without replica acknowledgements; nil if not granted
	ProveDisk bool   // for PROBE: asks the node to write to its disk now, so that a later reply shows whether the disk works; ignored if Lease is set
	Spare     string // for PROBE: the node's run ID if only its zone keeps it from being a holder (needs CapZones)
	Grant     Grant  // for PROBE: the holder of the floating address (needs CapRelease040)
	NoSync    bool   // for PROBE: a master without holders need not sync before it replies (needs CapRelease060)

	Site SiteRecord // for PROBE: the group's role in a pair of sites (needs CapRelease040)

	Rename bool // for SEAL: the node must choose a new incarnation, because another node has the same one (needs CapRename)

	Stuck bool // for ENDSCRIPT: the node must restart to end a command (only after it has reported Vitals.Restartable)

	RunID string // for PROMOTE: the run ID of the node process that is to become master

	HoldersVersion uint64   // version number of the set of replicas that must acknowledge writes. PROBE carries the newest agreed version; PROMOTE and HOLDERS carry the version to adopt
	N              int      // for PROMOTE and HOLDERS: how many of Members must acknowledge a write
	Members        []string // for PROMOTE and HOLDERS: the replicas whose acknowledgements count, each named by its incarnation

	Host, Port string // for FOLLOW: the address of the master to replicate from

	Name  string   // for the SENTINELS request: the name under which the sentinels monitor the group
	Addrs []string // for SENTINELS and NODES: host:port of each sentinel or node

	Limit int // for RESYNCS: the maximum number of concurrent full resyncs

	Features GroupFeatures // for FEATURES

	Tokens        []string // for TOKENS: the IDs of all valid tokens
	TokensVersion uint64   // for TOKENS: rises with each change of the list

	Needs []Need // for RETAIN: the offset from which each node would resume replication
}

// Lease is the sentinels' permission for a master to serve clients for a given time. A master needs it
// only while no replica has to acknowledge its writes.
type Lease struct {
	Nonce string        // token from the master's reply to an earlier PROBE; it marks the start of the lease
	For   time.Duration // how long the master may serve clients, counted from when it issued Nonce; 0 means indefinitely, and needs no Nonce
}

// Args encodes the request for the node that sent the given HELLO reply. The ID of the sentinels' raft
// cluster (r.Founding) is included only if that node supports it.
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
		if r.Spare != "" && node.Can(CapZones) {
			args = append(args, "SPARE", r.Spare)
		}
		if r.NoSync && node.Can(CapRelease060) {
			args = append(args, "NOSYNC")
		}
		args = append(args, r.Grant.Args(node)...)
		args = append(args, r.Site.args(node)...)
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
	case Drain:
		args = append(args, decimal(r.Epoch))
	case EndScript:
		args = append(args, decimal(r.Epoch))
		if r.Stuck {
			args = append(args, "STUCK")
		}
	case Sentinels:
		args = append(append(args, r.Name), r.Addrs...)
	case Nodes:
		args = append(args, r.Addrs...)
	case Resyncs:
		args = append(args, strconv.Itoa(r.Limit))
	case Features:
		args = append(args, strconv.Itoa(int(r.Features.Level)), r.Features.Obstacle)
	case Tokens:
		args = append(append(args, decimal(r.TokensVersion)), r.Tokens...)
	case Retain:
		args = appendNeeds(append(args, decimal(r.Epoch)), r.Needs)
	}
	return args
}

// arity is the number of arguments after a request's name. A negative value is a minimum.
var arity = map[Command]int{Probe: -4, Seal: -2, Promote: -5, Follow: 4, Drain: 2, Holders: -4, EndScript: -2, Sentinels: -3, Nodes: -2, Retain: -2, Release: 1, Resyncs: 2, Features: 3, Tokens: -2}

// ParseRequest parses a sentinel's request to a node. args holds the arguments after HOLDFAST, without
// the optional BY prefix that CutFounding removes. The text of a returned error is the reply to send.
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
		r.Term, _ = strconv.ParseUint(args[1], 10, 64) // used only for logging
		r.Epoch, r.HoldersVersion = number(args[2]), number(args[3])
		var more []string
		more, r.Site = cutSiteRecord(args[4:])
		more, r.Grant = CutGrant(more)
		if at := len(more) - 1; at >= 0 && more[at] == "NOSYNC" {
			r.NoSync, more = true, more[:at]
		}
		if at := len(more) - 2; at >= 0 && more[at] == "SPARE" {
			r.Spare, more = more[at+1], more[:at]
		}
		switch {
		case len(more) == 2:
			ms, wrong := strconv.ParseUint(more[1], 10, 32)
			if wrong != nil && err == nil {
				err = fmt.Errorf("ERR HOLDFAST PROBE: %q is not a lease in milliseconds", more[1])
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
	case Drain:
		r.Epoch = number(args[1])
	case EndScript:
		r.Epoch, r.Stuck = number(args[1]), len(args) > 2 && strings.EqualFold(args[2], "STUCK")
	case Sentinels:
		r.Name, r.Addrs = args[1], args[2:]
	case Nodes:
		r.Addrs = args[1:]
	case Resyncs:
		r.Limit = int(number(args[1]))
	case Features:
		r.Features = GroupFeatures{Level: FeatureLevel(number(args[1])), Obstacle: args[2]}
	case Tokens:
		r.TokensVersion, r.Tokens = number(args[1]), args[2:]
	case Retain:
		r.Needs, err = parseNeeds(args[2:])
		r.Epoch = number(args[1])
	}
	return r, err
}

// CutFounding parses the optional prefix "BY <founding> [FORCE]" of the arguments after HOLDFAST. request holds the
// remaining arguments.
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
