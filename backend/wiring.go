package backend

import (
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/backup"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/group/copies"
	"holdfast/backend/internal/group/failovercmd"
	"holdfast/backend/internal/group/features"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/group/identity"
	"holdfast/backend/internal/group/join"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/persist/onlycopy"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/standby"
	"holdfast/backend/internal/standby/sourcelink"
	"holdfast/backend/internal/standby/standbyfeed"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// wire creates the node's subsystems. Each gets the shared state, and whatever else it depends on. wire performs no I/O.
func (n *Node) wire(cfg *conf.NodeConfig) {
	n.Mu.Init()
	n.RefreshFlags = n.refreshFlags
	n.observer.n = n
	n.snapshots = snapshot.New((*snapshotEngine)(n))
	n.Stream = repl.NewStream(uint64(cfg.ReplBacklogSize))
	n.Stream.Backlog().SetLimits(replicaLimits(cfg))
	n.Stream.OnMoved(func(replaced bool) {
		n.aof.HistoryMoved(replaced)
		n.backup.FollowRole()
		if replaced {
			n.hub.cursors.restartLog()
		}
	})
	n.Stream.Stamps().Grouped = func() bool { return n.Role.Managed }
	n.Unit.Init(n.Stream, &n.links.replies)
	n.watchProof.Stream, n.watchProof.Lookup = n.Stream, n.commands.replayedCommand
	n.Confirm = repl.NewConfirm(n.gate.onAckProgress)
	n.accesses.init(&n.State, n.tick)
	n.Feeds = n.newFeeds()
	n.features = features.New(&n.SharedRole, n.Feeds)

	state := &n.State
	n.journal.State, n.journal.Users, n.users.OnChange = state, n.users, n.journal.UserChanged
	n.wireClients(state)
	n.wireScripting(state) // creates the script engine, which the following steps use
	n.upkeep.init(n)
	n.memory.Init(maxmemory.Deps{State: state, Scripts: n.scripts.Engine, TableBytes: n.tableBytes, EvictReaders: n.clients.evictReaders, EvictLater: n.upkeep.evictLater})
	n.wirePersistence(state)
	n.wireGroup(state)
	n.wireReplication(state) // must come last, because it uses n.aof and n.setup
}

func (n *Node) wireClients(state *engine.State) {
	n.ports.State, n.pause.State, n.timing.State, n.denials.State = state, state, state, state
	n.clients = clientTable{State: state}
	n.blocking = blocking{State: state, timedOut: n.endWait}
	n.links.dead.Heartbeat, n.links.dead.Close = sendHeartbeat, closeDeadLinks
	n.links.sessions.node, n.links.sessions.used = n, make(chan struct{}, 1)
	n.hub = broker{Hub: pubsub.NewHub[*session]()}
	n.hub.cursors.init(state, &n.current, &n.gate, &n.clients)
	n.readLease = readLease{State: state, clients: &n.clients, cursors: &n.hub.cursors, gate: &n.gate, lastUse: map[string]int64{}}
	n.leaseConsent = leaseConsent{State: state, clients: &n.clients, joiner: &n.joiner, upstream: &n.upstream.Upstream}
	n.tracker = tracker{State: state, clients: &n.clients, current: &n.current}
}

func (n *Node) wireScripting(state *engine.State) {
	scripts := script.New(conf.NewestRedisVersion)
	n.readLimit.State = state
	n.watchdog.WatchdogDeps = health.WatchdogDeps{State: state, Scripts: scripts, Reads: &n.readLimit, Vitals: n.observer.readVitals}
	n.scripts = scriptRunner{
		State: state, Engine: scripts, watchdog: &n.watchdog, current: &n.current, blocking: &n.blocking,
		coroutine: n.scriptCoroutine, runSlice: n.resumeScript,
	}
}

func (n *Node) wirePersistence(state *engine.State) {
	n.disk.State = state
	n.loading = persist.Loader{State: state, NewStore: n.newStore, Demand: func(bytes int64) error { return n.memory.Guard.Demand(bytes) }}
	n.discarded = persist.Discarded{State: state, Disk: &n.disk, AOF: &n.aof, Report: n.journal.Lost}
	deps := persist.Deps{State: state, Disk: &n.disk, Snapshots: n.snapshots, Describe: n.snapshotHeader}
	n.keeper.Deps, n.keeper.AOF, n.lastCopy.n = deps, &n.aof, n
	n.lastCopy.unapplied = persist.Unapplied{Keeper: &n.keeper, Salvage: n.snapshots.With(salvageEngine{(*snapshotEngine)(n)})}
	n.repair.n, n.repair.found = n, map[string]time.Time{}
	n.watcher = persist.Watcher{State: state, Dirs: &n.dirs, AOF: &n.aof, Saves: &n.saves, Keeper: &n.keeper, Note: n.journal.Note}
	n.Files.Vacate = n.watcher.Vacate
	n.saves.Init(deps)
	n.backup.Deps = backup.Deps{
		State: state, Snapshots: n.snapshots, Describe: n.snapshotHeader, Confirmed: n.gate.committedOffset,
		FreeMemory: func() int64 { return n.memory.Guard.Room() }, Allow: n.features.AllowDirective,
	}
	n.aof.AOFDeps = persist.AOFDeps{
		Deps: deps, Saves: &n.saves, Durable: aof.NewDurableOffset(),
		Released: n.gate.onAckProgress, Synced: n.synced, Failed: n.gate.failUnsynced, Vacate: n.watcher.Vacate,
		Reprotected: n.gate.onReprotect, Stopping: n.alone.FileStops,
	}
}

func (n *Node) wireGroup(state *engine.State) {
	n.identity.Deps = identity.Deps{
		State: state, Home: n.dirs.Home(), AOF: &n.aof, HeldOffset: n.gate.heldOffset, Renewed: n.gate.ResetReadable,
		Intact: func() bool { return !n.scripts.dead && !n.Loading.Load() },
	}
	n.alone.Deps = onlycopy.Deps{State: state, Home: n.dirs.Home(), AOF: &n.aof}
	n.joiner.Deps = join.Deps{
		State: state, Users: n.users, NodeID: n.identity.NodeID, Dial: n.dialMaster, Rename: n.roles.RenewIdentity,
		ControlPort: func() int { return n.ports.control.Port() },
	}
	n.setup = groupsetup.New(groupsetup.Deps{
		State: state, Users: n.users, Scripts: n.scripts.Engine,
		UserChanged: n.rulesChanged, MasterTime: n.clock.masterTime,
		HoldReply: n.current.holdReply, Home: n.dirs.Home(), ReplaceFunctions: n.replaceFunctions,
		UserDeleted:     func(users ...*acl.User) { n.killUser(nil, users...) },
		NextSiteVersion: n.standby.Recorder.NextVersion,
		NodeID:          n.identity.NodeID, Addrs: n.joiner.NodeAddrs, Logins: n.componentUsers, IsPeer: n.isPeer,
		LocksOut: func(change func(*acl.Users) error) error { return n.locksOut(false, change) },
		SiteChanged: func() {
			n.refreshFlags()
			n.clients.refuseBlockedWriters()
			n.standby.Refresh()
			reportSettings(n)
		},
	})
	n.standby.Deps = standby.Deps{
		State: state, Setup: n.setup, Addrs: n.joiner.NodeAddrs, Confirmed: n.gate.confirmed, Allow: n.features.AllowRequest,
		HasData:     func() bool { return !n.hasNoData() || len(n.scripts.Codes()) > 0 },
		StartLink:   func(dial sourcelink.Dialer) *sourcelink.Link { return sourcelink.Start(sourceDeps(n), dial) },
		PauseWrites: n.pause.beginFor,
		Overfull:    n.memory.Overfull,
		Impaired:    func() string { return n.impaired(command.Lookup([]byte("set"))) },
	}
	n.standby.Recorder = standby.Recorder{
		State: state, Setup: n.setup, Confirmed: n.gate.confirmed,
		Level: func() protocol.FeatureLevel { return n.features.Report().Group.Level },
	}
	n.comparisons.Own, n.copy.Deps = &n.copy, copies.Deps{
		State: state, Snapshots: n.snapshots, Keeper: &n.keeper, Journal: &n.journal, Home: n.dirs.Home(),
		Functions: n.scripts.Codes, NodeID: n.identity.NodeID, Members: n.joiner.Nodes, IsPeer: n.isPeer,
		Addr: func() string { own, _ := n.joiner.NodeAddrs(); return own }, Link: n.upstream.Status, Reconnect: n.roles.Reconnect,
	}
	n.scripts.Learned = n.setup.ShareScript
	n.pause.setup, n.pause.changed = n.setup, func() { reportSettings(n) }
}

func (n *Node) wireReplication(state *engine.State) {
	n.upstream.Upstream = rolechange.Upstream{LinkConfig: n.linkConfig, Log: n.Log}
	n.clock.State = state
	n.replaced = standbyfeed.Replaced{Keeper: &n.keeper, Setup: n.setup}
	n.feeder = standbyfeed.Feeder{
		Deps: n.keeper.Deps, Setup: n.setup, Committed: n.gate.standbyOffset, Withholds: n.standby.Recorder.Withholds,
		FreeMemory: n.backup.FreeMemory,
	}
	n.gate = ackGate{State: state, durable: n.aof.Durable, identity: &n.identity, ports: &n.ports, holdersChange: n.hub.cursors.renew}
	n.gate.forcesSyncs, n.gate.reliesOnSyncs = n.aof.ForcesSyncs, n.aof.ReliesOnSyncs
	n.roles.Deps = rolechange.Deps{
		State: state, Gate: &n.gate, Upstream: &n.upstream.Upstream, Identity: &n.identity,
		Dirs: &n.dirs, Disk: &n.disk, AOF: &n.aof, Discarded: &n.discarded,
		BeforeChange: n.memory.ScoreRole, FenceLinks: n.links.fence, UnblockClients: n.clients.unblockAll, LeadSetup: n.setup.Lead,
		FenceProxies: func() { n.links.address.enforce(n.links.conns); n.links.sessions.reopen() },
		AfterChange: func() {
			n.pause.followRole()
			n.backup.FollowRole()
			n.standby.Refresh()
			renewWatchMarks(n)
			n.copy.UpdateStatus()
		},
		InheritPause: n.pause.inherit, HoldersProposed: n.alone.Update,
		BeginExpiryGrace: func(epoch uint64) { n.expiry.grace.begin(&n.hub.events, epoch, n.Store) },
	}
	n.failover.Deps = failovercmd.Deps{
		State: state, Roles: &n.roles, PauseWrites: func() { n.pause.begin(indefinitely) }, ResumeWrites: n.pause.end,
	}
}
