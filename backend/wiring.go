package backend

import (
	"holdfast/backend/acl"
	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/failover"
	"holdfast/backend/internal/features"
	"holdfast/backend/internal/groupsetup"
	"holdfast/backend/internal/identity"
	"holdfast/backend/internal/join"
	"holdfast/backend/internal/nodeenv"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/pubsub"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/snapshot"
	"holdfast/backend/internal/watchdog"
	"holdfast/conf"
)

// wire creates the node's subsystems and gives each one its dependencies. It performs no I/O.
func (n *Node) wire(cfg *conf.NodeConfig) {
	n.mu.Init()
	n.observer.n = n
	n.snapshots = snapshot.New((*snapshotEngine)(n))
	n.stream = repl.NewStream(uint64(cfg.ReplBacklogSize))
	n.stream.Backlog().SetLimits(replicaLimits(cfg))
	n.stream.OnMoved(n.aof.HistoryMoved)
	n.unit.Init(n.stream, &n.links.replies)
	n.confirm = repl.NewConfirm(n.gate.onAckProgress)
	n.feeds = n.newFeeds()
	n.features = features.New(&n.role.snapshot, n.feeds)

	env := nodeenv.Env{Settings: n.settings, Log: n.log, Mu: &n.mu, Tasks: n.tasks}
	n.wireClients(env)
	n.wireMemory(env)
	n.wireScripting(env)
	n.wirePersistence(env)
	n.wireGroup(env)       // must follow wireScripting, which creates the script engine
	n.wireReplication(env) // must come last, because it uses n.aof and n.setup
}

func (n *Node) wireClients(env nodeenv.Env) {
	n.ports.Env = env
	n.clients = clientTable{Env: env, stats: &n.stats, all: make(map[int64]*session), monitors: make(map[*session]struct{})}
	n.blocking = blocking{Env: env, now: &n.clock.now, timedOut: n.endWait, queues: make(map[dbKey][]*session)}
	n.pause = pause{mu: &n.mu, now: &n.now, changed: n.refreshFlags}
	n.hub = broker{Hub: pubsub.NewHub[*session]()}
	n.tracker = tracker{Env: env, clients: &n.clients, current: &n.current}
	n.timing = timing{Env: env, started: n.started, now: &n.now, stats: &n.stats}
	n.denials = denialLog{Env: env, now: &n.now, stats: &n.stats}
}

func (n *Node) wireMemory(env nodeenv.Env) {
	n.compactor = compactor{Env: env, timing: &n.timing, suspended: func() bool { return n.shutdown.stopped || n.debug.cronPaused }}
	n.pressure = pressure{
		mu: &n.mu, headroom: &n.headroom, memory: &n.memory, compactor: &n.compactor, role: &n.role.State, loading: &n.loading,
		stream: n.stream, unit: &n.unit, client: &n.ctx.client, current: &n.current, inExec: &n.inExec,
		grantMemory: n.grantMemory, remeasure: n.remeasure, uncountedMemory: n.uncountedMemory, evictionPaused: n.evictionPaused,
	}
}

func (n *Node) wireScripting(env nodeenv.Env) {
	engine := script.New(conf.NewestRedisVersion)
	n.watchdog.Deps = watchdog.Deps{Env: env, Scripts: engine, Role: &n.role.snapshot, Vitals: n.observer.readVitals}
	n.scripts = scriptRunner{
		Env: env, Engine: engine, watchdog: &n.watchdog, current: &n.current, blocking: &n.blocking,
		coroutine: n.scriptCoroutine, runSlice: n.resumeScript, yieldChanged: n.refreshFlags,
	}
}

func (n *Node) wirePersistence(env nodeenv.Env) {
	n.disk.Env = env
	n.loading = persist.Loader{Env: env, NewStore: n.newStore, Demand: func(bytes int64) error { return n.headroom.guard.Demand(bytes) }}
	n.discarded = persist.Discarded{Env: env, Disk: &n.disk, AOF: &n.aof, Stream: n.stream}
	deps := persist.Deps{
		Env: env, Disk: &n.disk, Loading: &n.loading, Fitness: &n.fitness, Stream: n.stream, Snapshots: n.snapshots, Stats: &n.stats,
		Describe: n.snapshotHeader, StatusChanged: n.refreshFlags,
	}
	n.keeper.Deps, n.keeper.AOF, n.lastCopy.n = deps, &n.aof, n
	n.saves.Keeper, n.saves.Role = &n.keeper, &n.role.snapshot
	n.saves.Init(deps, n.started)
	n.aof.AOFDeps = persist.AOFDeps{
		Deps: deps, Saves: &n.saves, Role: &n.role.State, Unit: &n.unit, Durable: aof.NewDurableOffset(),
		InExec:   func() bool { return n.inExec },
		Stopped:  func() bool { return n.shutdown.stopped },
		Released: n.gate.onAckProgress, Synced: n.synced, Failed: n.gate.failUnsynced,
	}
}

func (n *Node) wireGroup(env nodeenv.Env) {
	n.identity.Deps = identity.Deps{
		Env: env, RunID: n.runID, Home: n.dirs.Home(), Role: &n.role.State, Stream: n.stream, AOF: &n.aof,
		HeldOffset: n.gate.heldOffset, Renewed: n.gate.resetReadable,
		Intact: func() bool { return !n.scripts.dead && !n.loading.Active() },
	}
	n.joiner.Deps = join.Deps{
		Env: env, Role: &n.role.snapshot, Users: n.users, RunID: n.runID,
		NodeID: n.identity.NodeID, Dial: n.dialMaster, Rename: n.renewIdentity,
		ControlPort: func() int { return n.ports.control.Port() },
	}
	n.setup = groupsetup.New(groupsetup.Deps{
		Env: env, Role: &n.role.State, Users: n.users, Scripts: n.scripts.Engine, Unit: &n.unit, Stream: n.stream, Feeds: n.feeds,
		UsersIn: usersIn, HoldReply: n.current.holdReply, UserChanged: n.rulesChanged,
		UserDeleted: func(user *acl.User) { n.killUser(nil, user) },
	})
	n.scripts.Learned = n.setup.ShareScript
}

func (n *Node) wireReplication(env nodeenv.Env) {
	n.upstream = upstream{config: n.linkConfig, log: n.log}
	n.clock = dataClock{runID: n.runID, role: &n.role.State, unit: &n.unit, stream: n.stream, feeds: n.feeds}
	n.gate = ackGate{
		Env: env, role: &n.role.State, snapshot: &n.role.snapshot, stream: n.stream, unit: &n.unit, confirm: n.confirm,
		durable: n.aof.Durable, identity: &n.identity, ports: &n.ports, shutdown: &n.shutdown,
	}
	n.role = roleManager{
		Env: env, stream: n.stream, confirm: n.confirm, feeds: n.feeds, unit: &n.unit,
		gate: &n.gate, upstream: &n.upstream, fitness: &n.fitness, identity: &n.identity,
		hooks: roleHooks{
			writePromise: n.writePromise, changing: n.scoreRole, changed: n.refreshFlags, fenceLinks: n.links.fence,
			setAnswered: n.discarded.SetAnswered, unblockClients: n.clients.unblockAll, leadSetup: n.setup.Lead, resumeAOF: n.aof.Resume,
			beginExpiryGrace: func(epoch uint64) { n.expiry.grace.begin(&n.hub.events, epoch, n.store) },
		},
	}
	n.failover.Deps = failover.Deps{
		Env: env, Role: &n.role.State, RoleChange: &n.role.change, Stream: n.stream, Feeds: n.feeds,
		PauseWrites:   func() { n.pause.begin(indefinitely, false); n.role.setDraining(true) },
		ResumeWrites:  func() { n.role.setDraining(false); n.pause.end() },
		BecomeReplica: func(addr string, answered func(bool)) { n.role.becomeReplicaAsking(addr, 0, answered) },
		BecomeMaster:  n.role.replicaOfNoOne,
	}
}
