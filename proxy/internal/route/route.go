package route

import (
	"bytes"
	"slices"
	"strings"

	"holdfast/backend/command"
)

// Class groups commands that the proxy routes in the same way.
type Class uint8

// Command classes.
const (
	Write          Class = iota // may modify data, or is unknown: master only, and never executed twice
	Read                        // has keys and changes nothing: any node that is fresh enough may answer
	Scan                        // a read with a cursor: a replica may answer only if it scans keys in the same order as the master
	MasterRead                  // read-only, but must run on the master
	Users                       // may change ACL users
	Block                       // may block its connection
	SessionControl              // controls the session (MULTI, RESET …): the proxy answers it even inside a transaction
	Session                     // concerns only the client's connection (PING, SELECT …): the proxy answers it
	Subscribe                   // the SUBSCRIBE and UNSUBSCRIBE families
	Monitor                     // MONITOR
	Tracking                    // sets connection state on the master: CLIENT TRACKING, NO-TOUCH
	Caching                     // CLIENT CACHING, GETREDIR and TRACKINGINFO, which depend on CLIENT TRACKING
	Sync                        // replication and debugging commands, which cannot be proxied
)

// classes holds the class of every command and subcommand by its ID.
var classes = classify()

// exceptions are the commands whose class does not follow from their flags.
var exceptions = map[string]Class{
	"multi": SessionControl, "exec": SessionControl, "discard": SessionControl, "watch": SessionControl, "quit": SessionControl,
	"reset": SessionControl,
	"ping":  Session, "echo": Session, "auth": Session, "hello": Session, "select": Session,
	"unwatch": Session,

	// An unknown CLIENT subcommand is not forwarded, because it could change a shared connection.
	"client": Session, "client|pause": Write, "client|unpause": Write,
	"client|getname": Session, "client|help": Session, "client|id": Session, "client|info": Session,
	"client|kill": Session, "client|list": Session, "client|no-evict": Session,
	"client|reply": Session, "client|setinfo": Session, "client|setname": Session, "client|unblock": Session,
	"client|tracking": Tracking, "client|no-touch": Tracking, "client|caching": Caching, "client|getredir": Caching,
	"client|trackinginfo": Caching,

	"subscribe": Subscribe, "psubscribe": Subscribe, "ssubscribe": Subscribe,
	"unsubscribe": Subscribe, "punsubscribe": Subscribe, "sunsubscribe": Subscribe,
	"monitor": Monitor,
	"wait":    Block, "waitaof": Block,

	"scan": Scan, "hscan": Scan, "sscan": Scan, "zscan": Scan,
	// TOUCH runs on the master, which evicts keys and would learn of an access at a replica only later.
	"touch": MasterRead,
	// PFCOUNT may store the cardinality, so a Holdfast replica refuses it to a proxy.
	"pfcount": MasterRead,
	// Replicas may not have the script.
	"eval_ro": MasterRead, "evalsha_ro": MasterRead, "fcall_ro": MasterRead,

	"acl|setuser": Users, "acl|deluser": Users, "acl|load": Users, "config|set": Users,
	// These modify no data and stop only scripts that are over their time limit, so they can be resent.
	"script|kill": MasterRead, "function|kill": MasterRead,

	// SCRIPT DEBUG is refused, because on a shared connection it would also affect other clients'
	// scripts.
	"script|debug": Sync,

	"sync": Sync, "psync": Sync, "replconf": Sync, "holdfast": Sync,
}

func classify() []Class {
	all := make([]Class, command.Count)
	for _, c := range command.All {
		all[c.ID] = deriveClass(c)
		for _, s := range c.Subs {
			all[s.ID] = deriveClass(s)
		}
	}
	return all
}

func deriveClass(c *command.Command) Class {
	if k, ok := exceptions[c.Full]; ok {
		return k
	}
	if c.Parent != nil {
		if k, ok := exceptions[c.Parent.Name]; ok {
			return k
		}
	}
	switch {
	case c.Has(command.Blocking):
		return Block
	case c.Has(command.ReadOnly) && c.HasKeys() && !isIntrospection(c):
		return Read
	case c.Has(command.ReadOnly) || harmless[c.Full] || c.Parent != nil && harmless[c.Parent.Name]:
		return MasterRead
	}
	return Write
}

// isIntrospection reports whether a read returns node-local details of a key, such as its encoding or
// idle time. All such commands are subcommands of OBJECT, MEMORY or XINFO.
func isIntrospection(c *command.Command) bool { return c.Parent != nil }

// harmless lists commands that lack the read-only flag but are safe to resend. A container command
// includes its subcommands.
var harmless = words(`
	info command role time lastsave pubsub latency slowlog memory object dbsize lolwut readonly readwrite
	acl|cat acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|users acl|whoami
	cluster|count-failure-reports cluster|countkeysinslot cluster|getkeysinslot cluster|help cluster|info
	cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|shards
	cluster|slaves cluster|slots
	config|get config|help function|dump function|help function|list function|stats module|help module|list
	script|exists script|help script|show xgroup|help xinfo|help`)

func words(text string) map[string]bool {
	all := make(map[string]bool)
	for _, w := range strings.Fields(text) {
		all[w] = true
	}
	return all
}

// Target is where a request goes.
type Target uint8

// Targets of a request.
const (
	Nowhere       Target = iota // no target; in State.PendingAt, the session has no pending requests
	ToProxy                     // the proxy answers the request itself
	ToTransaction               // the request is buffered in the session's open MULTI
	ToMaster                    // the connection to the master that clients share
	ToReplica                   // a connection to a replica that clients share
	ToDedicated                 // the client's private connection to the master
	Unsupported                 // the request cannot be proxied
	Later                       // the request must wait for the session's pending replies
)

// Policy is derived from the read-policy and consistency directives. It determines whether reads may
// go to replicas and, if so, whether they may fall back to the master.
type Policy uint8

// Read policies: master, prefer-replica, replica and nearest.
const (
	MasterOnly Policy = iota
	PreferReplica
	ReplicaOnly
	Nearest
)

// State is everything about a session that the choice of a target depends on.
type State struct {
	InMulti      bool   // between MULTI and EXEC
	HasDedicated bool   // the session has its own connection to the master
	PendingAt    Target // the target of the session's pending requests, or Nowhere
	Policy       Policy
}

// Choose returns the target of a request. Replies must keep the order of the requests, so a request either follows the
// session's pending ones to the same node queue or waits. ToReplica means only that a replica is allowed: the caller
// must still find one that is fresh enough.
func Choose(k Class, s State) Target {
	switch {
	case k == Sync && !s.InMulti:
		return Unsupported
	case k == SessionControl, k == Session && !s.InMulti:
		return ToProxy
	case s.InMulti:
		return ToTransaction
	case s.HasDedicated:
		return unlessBusy(ToDedicated, s)
	}
	switch k {
	case Subscribe, Monitor, Tracking, Block:
		return unlessBusy(ToDedicated, s)
	case Caching:
		return unlessBusy(ToMaster, s)
	case Read, Scan:
		if s.PendingAt != Nowhere {
			return s.PendingAt
		}
		if s.Policy != MasterOnly {
			return ToReplica
		}
	}
	if s.PendingAt == ToDedicated { // queue behind the session's unanswered blocking command
		return ToDedicated
	}
	return unlessBusy(ToMaster, s)
}

// unlessBusy returns the target t, unless the client still awaits replies from a different target. It
// then returns Later, so that the replies stay in order.
func unlessBusy(t Target, s State) Target {
	if s.PendingAt == Nowhere || s.PendingAt == t {
		return t
	}
	return Later
}

// ClassOfRequest is the class of a request; for some commands the arguments decide.
func ClassOfRequest(cmd *command.Command, args [][]byte) Class {
	if cmd == nil {
		return Write
	}
	k := ClassOf(cmd)
	if k == Block && hasBlockOption(cmd) && !slices.ContainsFunc(args[1:], isBlockOption) {
		if cmd.Has(command.Write) {
			return Write
		}
		return Read
	}
	return k
}

// hasBlockOption reports whether the command blocks only with the argument BLOCK.
func hasBlockOption(cmd *command.Command) bool {
	return cmd.Name == "xread" || cmd.Name == "xreadgroup"
}

// Repeatable reports whether commands of this class can safely be executed more than once.
func (k Class) Repeatable() bool {
	switch k {
	case Read, Scan, MasterRead, Session, Subscribe, Tracking, Caching, Monitor:
		return true
	}
	return false
}

// ClassOf returns the class of a known command, regardless of its arguments.
func ClassOf(cmd *command.Command) Class { return classes[cmd.ID] }

func isBlockOption(arg []byte) bool {
	return len(arg) == len("block") && bytes.EqualFold(arg, []byte("block"))
}
