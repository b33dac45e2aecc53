package backend

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// admit decides whether a command may run, or be queued, now. If not, it replies why. The checks
// come in Redis's order (server.c, processCommand).
func (n *Node) admit(s *session, x *commands.Ctx, h *handler, args [][]byte) bool {
	c := n.facts(h, args)
	switch {
	case c.Name == "debug" && !s.isTrusted(n.cfg().EnableDebugCommand): // refused even inside MULTI
		n.fail(s, x, debugRefused)
	case !s.authed && !c.Has(command.NoAuth) && !n.users.Open():
		n.fail(s, x, noAuth)
	case s.multi != nil && c.Has(command.NoMulti):
		n.fail(s, x, "ERR Command not allowed inside a transaction")
	case !n.permits(s, x, h, args):
	case s.subs != nil && s.proto < 3 && !allowedWhileSubscribed(c):
		n.fail(s, x, "ERR Can't execute '"+c.Full+"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case n.mu.Yielded() && !c.Has(command.AllowBusy) && !s.opensLink(c) && (c.Has(command.Loading) || !n.loading.Load()): // while loading, the reply is LOADING
		n.refuseBusy(s, x)
	default:
		if text := s.routing(h, c); text != "" {
			n.refuseRouting(s, x, text)
			return false
		}
		n.makeRoomFor(s, x)
		text := n.unavailable(c)
		if text == "" && s.multi != nil && s.linkID == "" && !endsQueue(c) { // a queued request takes memory, too; on a link, EXEC follows at once
			text = n.outOfMemory()
		}
		if text != "" {
			n.fail(s, x, text)
			return false
		}
		return true
	}
	return false
}

const noAuth = "NOAUTH Authentication required."

// opensLink reports whether the command is one with which a proxy opens a link. These must work while
// a slow script runs, because the link may be needed for SCRIPT KILL.
func (s *session) opensLink(c *command.Command) bool {
	return s.native && (c.Name == "select" || c.Full == "client|id")
}

// refuseBusy replies that a slow script is running, and how to end it.
func (n *Node) refuseBusy(s *session, x *commands.Ctx) {
	what, _ := n.scripts.Running()
	n.fail(s, x, what.Kind.Busy())
}

// Texts that tell the client to ask another node, or later.
const (
	readOnlyText = "READONLY You can't write against a read only replica."
	loadingText  = "LOADING Redis is loading the dataset in memory"
)

// routing returns an error text if another node has to be asked for a command, else "". A proxy
// looks for the right node then and does not pass the text on.
func (n *Node) routing(c *command.Command) string {
	writes := c.Has(command.Write)
	st := &n.role
	switch {
	case n.loading.Load() && !c.Has(command.Loading):
		return loadingText
	case st.kind == roleMaster && writes && (!st.serving || n.lease.over),
		st.kind == roleReplica && writes && n.cfg().ReplicaReadOnly,
		st.kind == roleNone && writes:
		return readOnlyText
	case !c.Has(command.Stale) && n.stale():
		return staleText
	}
	return ""
}

const staleText = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."

// stale reports whether the data is too old to be shown.
func (n *Node) stale() bool {
	switch n.role.kind {
	case roleReplica:
		return !n.cfg().ReplicaServeStaleData && !n.upstream.connected()
	case roleNone:
		if !n.role.managed { // it is turning into a replica
			return !n.cfg().ReplicaServeStaleData
		}
		// A node without a role and without data has received nothing since its start. Redis
		// would have stale data to refuse here.
		return n.hasNoData()
	}
	return false
}

// routing adds the checks that concern only native links. A command that may change data or reach
// the replicas without being a write, like a script, belongs to the master, and must not be refused
// half-way. So does every command of a client that wants strong reads.
func (s *session) routing(h *handler, c *command.Command) string {
	st := &s.node.role
	if (s.native && (mayReplicate(c) || st.managed && changesSetup(c)) || s.strongReads && h.needsReadIndex()) && (st.kind != roleMaster || !st.serving || s.node.lease.over) {
		return readOnlyText
	}
	text := s.node.routing(c)
	if text == "" && !c.Has(command.Stale) && s.refusesReads() {
		return unfitText
	}
	return text
}

func mayReplicate(c *command.Command) bool {
	switch c.Name {
	case "eval", "evalsha", "fcall", "publish", "spublish", "pfcount":
		return true
	}
	return c.Full == "holdfast|linkpos"
}

const misconfText = "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. " +
	"Commands that may modify the data set are disabled, because this instance is configured to report errors during writes " +
	"if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error."

// unavailable returns an error text if the disk, the memory or the replicas do not allow a command,
// else "".
func (n *Node) unavailable(c *command.Command) string {
	if n.role.kind != roleMaster { // a replica has to do what its master has done
		return ""
	}
	if c.Has(command.DenyOOM) {
		if text := n.outOfMemory(); text != "" {
			return text
		}
	}
	cfg := n.cfg()
	switch {
	case n.saves.failed && cfg.StopWritesOnSaveError && len(cfg.Save) > 0 && (c.Has(command.Write) || c.Name == "ping"):
		return misconfText
	case n.aof.failed != nil && (c.Has(command.Write) || c.Name == "ping"):
		return aofErrorText(n.aof.failed)
	case wantsReplicas(cfg) && c.Has(command.Write) && n.goodReplicas(cfg.MinReplicasMaxLag) < cfg.MinReplicasToWrite:
		return "NOREPLICAS Not enough good replicas to write."
	}
	return ""
}

// wantsReplicas reports whether writes need a number of good replicas. Either setting, if 0,
// switches that off.
func wantsReplicas(cfg *conf.NodeConfig) bool {
	return cfg.MinReplicasToWrite > 0 && cfg.MinReplicasMaxLag > 0
}

// goodReplicas counts the replicas that were heard within maxLag.
func (n *Node) goodReplicas(maxLag time.Duration) (good int) {
	for _, r := range n.feeds.Replicas() {
		if r.State == repl.FeedOnline && r.Lag <= maxLag {
			good++
		}
	}
	return good
}

// outOfMemory returns an error text if no command may take more memory, else "".
func (n *Node) outOfMemory() string {
	switch {
	case n.headroom.short && n.staysShort():
		return shortText
	case n.memory.full:
		return oomText
	}
	return ""
}

const oomText = "OOM command not allowed when used memory > 'maxmemory'."

// refuseRouting replies that another node has to be asked. On a native link that is a frame, and
// the node refuses everything that follows on the link: it was sent after the refused command and
// must not overtake it.
func (n *Node) refuseRouting(s *session, x *commands.Ctx, text string) {
	if !s.native {
		n.fail(s, x, text)
		return
	}
	n.countError(text)
	s.refusedWith = text
	refuse(x, text)
}

// refuse replies the frame that stands for the reply to a refused command.
func refuse(x *commands.Ctx, text string) { x.Out = protocol.AppendRefused(x.Out, text) }

func allowedWhileSubscribed(c *command.Command) bool {
	switch c.Name {
	case "subscribe", "unsubscribe", "psubscribe", "punsubscribe", "ssubscribe", "sunsubscribe", "ping", "quit", "reset":
		return true
	}
	return false
}
