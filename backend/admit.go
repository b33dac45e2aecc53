package backend

import (
	"errors"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// admit decides whether a command may run, or be queued, now. If not, it replies with the reason. The
// checks come in Redis's order (server.c, processCommand).
func (n *Node) admit(s *session, x *commands.Ctx, h *handler, args [][]byte) bool {
	c := n.scripts.facts(h, args)
	if s.ownCert && c.Full == "holdfast|hello" { // see certlogin.go
		s.logOut()
	}
	switch {
	case c.Name == "debug" && !s.isTrusted(n.Config().EnableDebugCommand): // refused even inside MULTI
		n.fail(s, x, debugRefused)
	case !s.authed && !c.Has(command.NoAuth) && !n.users.Open():
		n.fail(s, x, noAuth)
	case s.multi != nil && c.Has(command.NoMulti):
		n.fail(s, x, "ERR Command not allowed inside a transaction")
	case !n.permits(s, x, h, args):
	case s.subs != nil && s.proto < 3 && !allowedWhileSubscribed(c):
		n.fail(s, x, "ERR Can't execute '"+c.Full+"': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case n.Mu.Yielded() && !c.Has(command.AllowBusy) && !s.opensLink(c) && (c.Has(command.Loading) || !n.Loading.Load()): // while loading, the reply is LOADING
		n.refuseBusy(s, x)
	default:
		if text := s.routing(h, c); text != "" {
			n.refuseRouting(s, x, text)
			return false
		}
		n.makeRoomFor(s, x)
		text := n.unavailable(c)
		if text == notPrimaryText && c.Name == "publish" && len(args) == 3 && string(args[1]) == helloChannel {
			text = n.impaired(c)
		}
		if text == "" && s.multi != nil && s.linkID == "" && !endsQueue(c) && n.memory.Short && n.memory.StaysShort() {
			text = maxmemory.ShortText // queuing a command in MULTI takes memory too; a proxy is exempt because it sends EXEC right after the commands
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

// opensLink reports whether c is a command that a proxy sends to set up a new connection. These
// commands must work while a slow script runs, because the proxy may need the connection for SCRIPT
// KILL. CLIENT KILL passes too, so that an operator can end the sessions of the script's user.
func (s *session) opensLink(c *command.Command) bool {
	return s.native && (c.Name == "select" || c.Full == "client|id" || c.Full == "client|kill")
}

// refuseBusy replies that a slow script is running, and how to end it.
func (n *Node) refuseBusy(s *session, x *commands.Ctx) {
	what, _ := n.scripts.Running()
	n.fail(s, x, what.Kind.Busy())
}

// Errors that tell the client to retry later or on another node.
const (
	readOnlyText = "READONLY You can't write against a read only replica."
	loadingText  = "LOADING Redis is loading the dataset in memory"
)

var errLoading = errors.New(loadingText)

// routing returns an error text if the node's role or state means that the command must go to another node,
// or "" otherwise. A proxy reacts by rerouting the command instead of forwarding the error.
func (n *Node) routing(c *command.Command) string {
	writes := c.Has(command.Write)
	st := &n.Role
	switch {
	case n.Loading.Load() && !c.Has(command.Loading):
		return loadingText
	case st.Kind == role.Master && writes && (!st.Serving || n.gate.lease.over),
		st.Kind == role.Replica && writes && n.Config().ReplicaReadOnly,
		st.Kind == role.None && writes:
		return readOnlyText
	case !c.Has(command.Stale) && n.stale():
		return staleText
	}
	return ""
}

const staleText = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."

// stale reports whether the node must refuse reads because its data may be out of date.
func (n *Node) stale() bool {
	switch n.Role.Kind {
	case role.Replica:
		return !n.Config().ReplicaServeStaleData && !n.upstream.Connected()
	case role.None:
		if !n.Role.Managed { // without sentinels, a node has no role only while it becomes a replica
			return !n.Config().ReplicaServeStaleData
		}
		// A node that has neither a role (master or replica) nor data has received nothing since it
		// started. It refuses reads, like a Redis replica that may not serve stale data.
		return n.hasNoData()
	}
	return false
}

// routing returns an error text if the command must go to another node, or "". It adds checks for
// proxy connections to Node.routing. A command that is not flagged as a write but may still change or
// replicate data, such as a script, must run on the master, so that it cannot fail partway.
// Linearizable reads must run on the master too.
func (s *session) routing(h *handler, c *command.Command) string {
	st := &s.node.Role
	if (s.native && (mayReplicate(c) || asksMaster(c) || s.cursors.needsMaster(c) || st.Managed && changesSetup(c)) || s.strongReads && h.needsReadIndex()) && (st.Kind != role.Master || !st.Serving || s.node.gate.lease.over) {
		return readOnlyText
	}
	if s.native && st.Kind == role.Replica && c.Has(command.Write) { // even a writable one: the proxy takes it for the master
		return readOnlyText
	}
	if st.Managed && st.Draining && changesAccess(c) { // the change would stay on this node, although the client takes it for the master
		return readOnlyText
	}
	if s.linkToMaster && st.Managed && (st.Kind != role.Master || st.Draining) && (c.Parent != nil && c.Parent.Name == "pubsub" || c.Full == "holdfast|gather") {
		return readOnlyText // other proxies may have left for the next master already
	}
	if s.node.pause.diverts(s, c) {
		return divertedText
	}
	if s.linkToMaster && st.Managed && st.Kind != role.Master && h.shows != showsNothing { // the proxy would take the reply for the newest data
		return readOnlyText
	}
	isFreshRead := s.freshReads && h.shows != showsNothing
	if isFreshRead && st.Managed && !st.Serving { // rule 5 of readtime.go
		return readOnlyText
	}
	if s.reach.epoch != 0 && s.reach.epoch != st.Epoch && h.shows != showsNothing { // rule 4 of reach.go
		return laggingText
	}
	text := s.node.routing(c)
	if text == "" && !c.Has(command.Stale) && s.refusesReads() {
		return unfitText
	}
	return text
}

// asksMaster reports whether a command changes nothing, but only a master can answer it.
func asksMaster(c *command.Command) bool {
	if c.Full == "watch" || c.Full == "holdfast|rewatch" { // they need a mark (rewatch.go)
		return true
	}
	return c.Full == "wait" || c.Full == "waitaof" || c.Full == "holdfast|lastid" || c.Full == "holdfast|head"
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

// notPrimaryText is an ordinary error, which a proxy passes on: no other node of the group would take the write.
const notPrimaryText = readOnlyText + " This group is a standby or fenced: connect to the primary, see holdfast status."

// unavailable returns an error text if a master must refuse command c, or "".
func (n *Node) unavailable(c *command.Command) string {
	if !n.IsPrimary() && (c.Has(command.Write) || c.Name == "publish" || c.Name == "spublish") {
		return notPrimaryText
	}
	return n.impaired(c)
}

// impaired returns an error text if a master must refuse command c because memory is full, writing
// to disk has failed, or too few replicas are online. Otherwise it returns "".
func (n *Node) impaired(c *command.Command) string {
	if n.Role.Kind != role.Master { // a replica must apply every write of its master
		return ""
	}
	if c.Has(command.DenyOOM) {
		if text := n.outOfMemory(); text != "" {
			return text
		}
	}
	cfg := n.Config()
	switch {
	case n.saves.Failed() && cfg.StopWritesOnSaveError && len(cfg.Save) > 0 && (c.Has(command.Write) || c.Name == "ping"):
		return misconfText
	case n.aof.Err() != nil && (c.Has(command.Write) || c.Name == "ping"):
		return aofErrorText(n.aof.Err())
	case wantsReplicas(cfg) && c.Has(command.Write) && n.goodReplicas(cfg.MinReplicasMaxLag) < cfg.MinReplicasToWrite:
		return "NOREPLICAS Not enough good replicas to write."
	}
	return ""
}

// wantsReplicas reports whether min-replicas-to-write is in effect. Setting it or min-replicas-max-lag
// to 0 disables the check.
func wantsReplicas(cfg *conf.NodeConfig) bool {
	return cfg.MinReplicasToWrite > 0 && cfg.MinReplicasMaxLag > 0
}

// goodReplicas counts the online replicas that have sent a message within maxLag.
func (n *Node) goodReplicas(maxLag time.Duration) (good int) {
	for _, r := range n.Feeds.Replicas() {
		if r.State == repl.FeedOnline && r.Lag <= maxLag {
			good++
		}
	}
	return good
}

// outOfMemory returns an error text if no command may take more memory, or "".
func (n *Node) outOfMemory() string {
	switch {
	case n.memory.Short && n.memory.StaysShort():
		return maxmemory.ShortText
	case n.memory.Full:
		return oomText
	}
	return ""
}

const oomText = "OOM command not allowed when used memory > 'maxmemory'."

// refuseRouting replies that the command must go to another node. A proxy receives a "not executed"
// message instead of an error. All later requests on the proxy's connection are refused too, so that
// they cannot run before the refused command.
func (n *Node) refuseRouting(s *session, x *commands.Ctx, text string) {
	if !s.native {
		n.fail(s, x, text)
		return
	}
	n.countError(text)
	s.refusedWith = text
	refuse(x, text)
}

// refuse appends, in place of a reply, the message that tells a proxy that its command was not
// executed.
func refuse(x *commands.Ctx, text string) { x.Out = protocol.AppendRefused(x.Out, text) }

func allowedWhileSubscribed(c *command.Command) bool {
	switch c.Full {
	case "ping", "quit", "reset", "holdfast|cursors", "holdfast|replay":
		return true
	}
	return changesSubscriptions(c)
}

const unfitText = "MASTERDOWN This replica could not keep a copy of its master's data, see INFO replication."

// refusesReads reports whether the session's reads must fail because this replica's data is inconsistent
// (see fitness.State). A proxy's reads also fail while replication is stalled, or the data may differ from the master's.
func (s *session) refusesReads() bool {
	n := s.node
	if fault := n.Fitness.Fault(); fault != nil {
		return s.native || n.Role.Managed || fault.Dropped || fault.Torn
	}
	link := n.upstream.Link()
	return s.native && (link != nil && link.Stalled() || n.copy.Withheld())
}

// changesSetup reports whether a command may change the scripts, users or settings that a group replicates.
func changesSetup(c *command.Command) bool {
	switch c.Full {
	case "config|set", "acl|save", "config|rewrite", "script|load", "script|flush":
		return true
	}
	return changesAccess(c)
}

// changesAccess reports whether a command may change the users or the pause of a group.
func changesAccess(c *command.Command) bool {
	switch c.Full {
	case "acl|setuser", "acl|deluser", "acl|load", "client|pause", "client|unpause":
		return true
	}
	return false
}

// refreshFlags recomputes the cached flags that depend on the node's role and state, and must be
// called whenever either changes. A master that is draining (preparing to hand over its role)
// replicates nothing, not even the deletion of an expired key. The engine lock is held.
func (n *Node) refreshFlags() {
	leads := n.Role.Kind == role.Master && !n.Role.Draining && !n.Loading.Load()
	if begins := leads && !n.Unit.Leads; begins {
		defer n.gate.AnnounceHolders()
		if n.Role.Managed {
			n.links.replies.ExpectMarks()
		}
	}
	n.Unit.Leads = leads
	n.hub.cursors.followRole()
	n.readLease.followRole()
	n.feeder.Refresh()
	n.replaced.Refresh()
	n.fastPath = leads && n.IsPrimary() && n.Role.Serving && !n.expiry.grace.active && !n.gate.lease.over && !n.Loading.Load() && !n.saves.Failed() && n.aof.Err() == nil && !n.restricted && !n.memory.Short && !n.Mu.Yielded()
	switch {
	case n.applying:
		n.Store.SetExpiry(store.ExpiryIgnore)
	case leads && n.IsPrimary() && !n.pause.stopsExpiry():
		n.Store.SetExpiry(store.ExpiryDelete)
	default:
		n.Store.SetExpiry(store.ExpiryHide)
	}
}
