package cluster

import (
	"slices"
	"strings"

	"holdfast/backend/command"
	"holdfast/proxy/internal/aggregate"
)

// Scope says which nodes get a request that has no keys.
type Scope uint8

// The scopes of requests.
const (
	Unplanned  Scope = iota // the request is routed as usual: by its keys, or else to any master
	OneMaster               // any master, whose reply is then rewritten
	KeyOwner                // the master of the key that follows the subcommand
	AllMasters              // every master
	AllNodes                // every master and then every replica, because the change is not replicated
	Refused                 // no node
)

// Plan says how a cluster serves a request that has no keys.
type Plan struct {
	Scope   Scope
	Refusal string // the error text if Scope is Refused
	Changes bool   // the request changes the state of the nodes

	// Urgent requests use new connections. On a shared one they would wait behind the very request that
	// they are meant to end, such as an endless script.
	Urgent bool

	// Large replies are fetched from one master at a time, so that the proxy can give up before it runs out
	// of memory.
	Large bool

	// Partial requests leave out the masters that do not answer, and say so in the reply.
	Partial bool

	merge       merger // nil if the first reply stands for all
	mergeErrors bool   // merge also handles error replies
}

// Merge returns the client's reply, given those of the nodes.
func (p Plan) Merge(req Request, replies []Reply) []byte {
	if failure := Failure(req.Cmd, p.Changes, replies); failure != nil && !p.mergeErrors {
		return failure
	}
	if p.merge == nil {
		return replies[0].Frame
	}
	return p.merge(req, replies)
}

var (
	changeMasters = Plan{Scope: AllMasters, Changes: true}
	changeNodes   = Plan{Scope: AllNodes, Changes: true}
	killScript    = Plan{Scope: AllMasters, Urgent: true, merge: killOutcome, mergeErrors: true}
	joinReports   = Plan{Scope: AllMasters, merge: reports, mergeErrors: true}
	notACluster   = refuse(clusterDisabled)
)

func askMasters(merge merger) Plan { return Plan{Scope: AllMasters, merge: merge} }
func refuse(text string) Plan      { return Plan{Scope: Refused, Refusal: text} }

func oneNodeOnly(what string) Plan {
	return refuse("ERR " + what + " concerns a single node, but this endpoint serves a cluster: send it to the node directly")
}

// plans holds the plans by full command name. The servers' own command tips are not used, because they
// are incomplete: Redis 7.0 has none for ACL SETUSER.
var plans = map[string]Plan{
	"dbsize":    askMasters(sum),
	"keys":      {Scope: AllMasters, Large: true, merge: concatenate},
	"randomkey": askMasters(randomKey),
	"flushall":  changeMasters,
	"flushdb":   changeMasters,
	"swapdb":    changeMasters,

	"pubsub|shardchannels": askMasters(channelUnion),
	"pubsub|shardnumsub":   askMasters(subscriberCounts),

	"script|load":      changeMasters,
	"script|flush":     changeNodes,
	"script|exists":    askMasters(existsEverywhere),
	"script|show":      {Scope: AllMasters, merge: scriptSource, mergeErrors: true},
	"script|kill":      killScript,
	"function|load":    changeMasters,
	"function|delete":  changeMasters,
	"function|flush":   changeMasters,
	"function|restore": changeMasters,
	"function|kill":    killScript,
	"function|stats":   {Scope: AllMasters, Urgent: true, merge: runningFunction},

	"config|get":     {Scope: OneMaster, merge: standaloneConfig},
	"config|set":     changeNodes,
	"config|rewrite": changeNodes,
	"acl|setuser":    changeNodes,
	"acl|deluser":    {Scope: AllNodes, Changes: true, merge: greatest},
	"acl|load":       changeNodes,
	"acl|save":       changeNodes,
	"module|load":    changeNodes,
	"module|loadex":  changeNodes,
	"module|unload":  changeNodes,
	"client|pause":   changeMasters,
	"client|unpause": {Scope: AllMasters, Urgent: true, Changes: true},

	"save":         changeMasters,
	"bgsave":       changeMasters,
	"bgrewriteaof": changeMasters,
	"lastsave":     askMasters(least),

	"info":                {Scope: AllMasters, Partial: true, merge: standaloneInfo},
	"role":                {Scope: OneMaster, merge: standaloneRole},
	"config|resetstat":    changeNodes,
	"acl|log":             askMasters(aclLog),
	"slowlog|get":         askMasters(slowlog),
	"slowlog|len":         askMasters(sum),
	"slowlog|reset":       changeNodes,
	"latency|latest":      askMasters(statistics(aggregate.LatencyLatest)),
	"latency|history":     askMasters(statistics(aggregate.LatencyHistory)),
	"latency|histogram":   askMasters(latencyHistogram),
	"latency|reset":       {Scope: AllNodes, Changes: true, merge: greatest},
	"latency|doctor":      joinReports,
	"latency|graph":       joinReports,
	"memory|doctor":       joinReports,
	"memory|malloc-stats": joinReports,
	"memory|stats":        askMasters(memoryStats),
	"memory|purge":        changeMasters,

	"client|no-touch": refuse("ERR CLIENT NO-TOUCH is not supported in front of a cluster: connect to the node directly"),

	"cluster":   notACluster,
	"asking":    notACluster,
	"readonly":  notACluster,
	"readwrite": notACluster,
	"shutdown":  oneNodeOnly("SHUTDOWN"),
	"replicaof": oneNodeOnly("REPLICAOF"),
	"slaveof":   oneNodeOnly("SLAVEOF"),
	"failover":  refuse("ERR FAILOVER is not possible in a cluster: send CLUSTER FAILOVER directly to the replica that should take over"),
	"debug":     oneNodeOnly("this DEBUG subcommand"),
}

// planOfCommand looks up cmd, and else its parent. A command that is not built in is planned by its tips.
func planOfCommand(cmd *command.Command) Plan {
	plan, ok := plans[cmd.Full]
	if !ok && cmd.Parent != nil {
		return plans[cmd.Parent.Name]
	}
	if !ok && len(cmd.Tips) > 0 && command.Named(cmd.Full) == nil {
		return planOfTips(cmd)
	}
	return plan
}

// HasPlan reports whether PlanOf has to be consulted for requests of cmd.
func HasPlan(cmd *command.Command) bool { return planOfCommand(cmd).Scope != Unplanned }

// PlanOf returns the plan for a request. cmd may be nil. A request with the wrong number of arguments is
// Unplanned, since any node can reject it.
func PlanOf(cmd *command.Command, args [][]byte) Plan {
	if cmd == nil || !cmd.ArityOK(len(args)) {
		return Plan{}
	}
	switch cmd.Full {
	case "debug":
		return planOfDebug(args)
	case "client|no-touch":
		if lower(args[2]) != "on" {
			return Plan{}
		}
	case "info":
		if len(args) == 2 && lower(args[1]) == "keyspace" { // like DBSIZE, it never returns a smaller sum
			return askMasters(standaloneInfo)
		}
		if len(args) == 2 && slices.Contains([]string{"server", "cluster", "modules"}, lower(args[1])) {
			return Plan{Scope: OneMaster, merge: standaloneInfo}
		}
	case "acl|log":
		if len(args) == 3 && lower(args[2]) == "reset" {
			return changeNodes
		}
	case "config|set":
		for pair := range slices.Chunk(args[2:], 2) {
			if name := lower(pair[0]); isNodeAddress(name) {
				return oneNodeOnly("CONFIG SET " + name)
			}
		}
	}
	return planOfCommand(cmd)
}

// planOfDebug serves the subcommands that inspect data or that test suites use as switches. The others
// can crash a node, or create keys in slots that it does not own.
func planOfDebug(args [][]byte) Plan {
	switch lower(args[1]) {
	case "help", "protocol", "stringmatch-len":
		return Plan{Scope: OneMaster}
	case "digest":
		return askMasters(combineDigests)
	case "digest-value":
		if slices.ContainsFunc(args[2:], func(key []byte) bool { return Slot(key) != Slot(args[2]) }) {
			return refuse("CROSSSLOT Keys in request don't hash to the same slot: ask for one key at a time")
		}
		fallthrough
	case "object", "sdslen", "listpack", "quicklist", "ziplist", "htstats-key":
		if len(args) < 3 {
			return Plan{Scope: OneMaster}
		}
		return Plan{Scope: KeyOwner}
	case "reload", "loadaof", "sleep", "log", "set-active-expire", "quicklist-packed-threshold", "dict-resizing",
		"set-skip-checksum-validation", "set-disable-deny-scripts", "pause-cron", "replybuffer":
		return changeMasters
	}
	return plans["debug"]
}

// isNodeAddress reports whether a directive sets where a node is reached. The same value on all nodes
// would break the cluster.
func isNodeAddress(directive string) bool {
	return directive == "bind" || directive == "port" || directive == "tls-port" || strings.Contains(directive, "-announce-")
}

func lower(arg []byte) string { return strings.ToLower(string(arg)) }
