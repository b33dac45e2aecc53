package backend

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/backup"
	"holdfast/backend/internal/clients/migrate"
	"holdfast/backend/internal/clients/rename"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/group/copies"
	"holdfast/backend/internal/group/failovercmd"
	"holdfast/backend/internal/group/features"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/group/identity"
	"holdfast/backend/internal/group/join"
	"holdfast/backend/internal/group/journal"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/health"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/persist/onlycopy"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/repl/watchproof"
	"holdfast/backend/internal/standby"
	"holdfast/backend/internal/standby/standbyfeed"
	"holdfast/backend/internal/store"
	"holdfast/backend/netio"
	"holdfast/conf"
)

// RedisVersion is the Redis version that a node is compatible with in any group. See also
// conf.NewestRedisVersion.
const RedisVersion = conf.RedisVersion

// Version is the Holdfast version.
const Version = conf.Version

// Node is a Redis-compatible server. New, Run and Close may be called once each.
//
// Node executes commands and connects its subsystems; wiring.go lists what each of them can access.
//
// The lock order is roles.Changing, Mu, then the locks of other packages. A goroutine that holds Mu never
// waits for I/O or for another goroutine, except once in the life of a group (features.Gate.Allow).
type Node struct {
	engine.State
	users *acl.Users

	// Scheduler adapts the scheduling policy of the process to the node's load. Only a program that runs nothing but
	// this node sets it, before Run.
	Scheduler *netio.Scheduler

	// These fields are safe for concurrent use, or their types document their locking.
	life      lifecycle
	shutdown  shutdownState
	ports     ports
	roles     rolechange.Manager
	identity  identity.Identity
	alone     onlycopy.Keeper
	joiner    join.Joiner
	tokens    datadir.Tokens
	logins    componentLogins
	upstream  upstream
	features  *features.Gate
	failover  failovercmd.Coordinator
	gate      ackGate
	dirs      persist.Dirs
	disk      persist.Disk
	loading   persist.Loader
	discarded persist.Discarded
	keeper    persist.Keeper
	watcher   persist.Watcher
	replaced  standbyfeed.Replaced
	feeder    standbyfeed.Feeder
	lastCopy  lastCopy
	repair    repair
	backup    backup.Uploader
	standby   standby.Coordinator
	watchdog  health.Watchdog
	readLimit health.ReadLimit
	observer  observer
	snapshots *snapshot.Snapshotter
	targets   migrate.Targets // cached MIGRATE connections
	infoStats atomic.Pointer[infoStats]
	ages      repl.Ages // when each stream offset was reached, for lag metrics
	rest      rest
	hz        atomic.Int32                    // cron ticks per second
	scanOrder atomic.Pointer[store.ScanOrder] // identifies the order in which SCAN visits the keys of the current store

	// The engine lock guards all fields below.
	scripts    scriptRunner
	fastPath   bool // the node is a serving master with no reason to refuse commands, so most checks can be skipped
	restricted bool // commands must be checked against a memory limit or min-replicas-to-write
	memory     maxmemory.Governor

	clock    dataClock // sets DataNow
	ctx      contexts
	current  current
	origin   session // pseudo-client that replays commands from the master or the AOF
	applying bool    // commands from the master or the AOF are being replayed
	muted    bool    // a script has disabled replication with redis.set_repl

	commands commandTable
	clients  clientTable
	links    proxyLinks
	blocking blocking
	watchers dense.Index[dbKey, *session]
	pause    pause
	hub      broker
	tracker  tracker
	denials  denialLog

	watchProof   watchproof.Index
	readLease    readLease
	leaseConsent leaseConsent

	saves          persist.Saver
	aof            persist.AOF
	setup          *groupsetup.Setup
	journal        journal.Journal
	copy           copies.Copy
	comparisons    copies.Coordinator
	refusals       refusalWatch
	noReplicaSince time.Time // when the last replica disconnected; see forgetStreamIfDue
	expiry         expiry
	upkeep         upkeep
	accesses       accesses
	timing         timing
	rates          rates
	recentReads    info.Recent
	beforeReset    info.Totals      // counter values at the last CONFIG RESETSTAT
	errors         map[string]int64 // number of error replies by error code
	debug          debugState
}

// contexts holds the reusable execution contexts of command handlers.
type contexts struct {
	client  commands.Ctx // context for a command sent by a client
	woken   commands.Ctx // context for retrying the command of a blocked client
	replay  commands.Ctx // context for a command replayed from the master or the append-only file
	script  commands.Ctx // context for the commands that a script calls
	options commands.Options
}

// current describes the request that is being executed under the engine lock.
type current struct {
	loop       *netio.Loop // the event loop that runs the batch; nil outside of loops
	client     *session    // the client whose command is running; nil outside of commands
	woken      *session    // the blocked client that is being served
	afterReply []byte      // push messages for current.client, sent after its reply
	afterWoken []byte      // push messages to send to the client in the woken field, after the reply to its blocking command
}

// holdReply delays the reply to the running command, if any, until enough replicas have acknowledged
// the given replication offset.
func (c *current) holdReply(offset uint64) {
	if s := c.client; s != nil {
		s.batch.waitsFor = max(s.batch.waitsFor, offset)
	}
}

// New creates a node. Apart from the data directory, which must exist, it touches nothing outside the
// process.
func New(settings *conf.Settings[conf.NodeConfig], log *slog.Logger) (*Node, error) {
	return assemble(settings, log, nil)
}

// assemble creates a node for New. The last argument holds the ACL users to take over from a Node that
// ran earlier in this process, or is nil.
func assemble(settings *conf.Settings[conf.NodeConfig], log *slog.Logger, users *acl.Users) (node *Node, err error) {
	cfg, n := settings.Config(), blankNode(settings, log)
	if command.Count > maxCommands {
		return nil, fmt.Errorf("internal error: %d commands do not fit a table of %d entries; this build needs a larger maxCommands", command.Count, maxCommands)
	}
	defer func() {
		if err != nil {
			n.dirs.Unlock()
		}
	}()
	if err := n.dirs.Lock(cfg, log); err != nil {
		return nil, err
	}
	if n.users = users; users == nil {
		if n.users, err = groupsetup.UsersIn(cfg).Start(n.Log); err != nil {
			return nil, err
		}
	}
	if n.Store, err = n.newStore(); err != nil {
		return nil, err
	}
	if n.commands.renames, err = rename.New(cfg.RenameCommands); err != nil {
		return nil, err
	}
	n.wire(cfg)
	if err := n.ports.loadGroupTLS(); err != nil {
		return nil, err
	}
	if err := n.backup.Open(&n.timing.clock); err != nil {
		return nil, err
	}
	if err := n.repair.checkStateFiles(cfg); err != nil {
		return nil, err
	}
	n.Files.AdoptStateFiles(cfg.Dir)
	if err := n.identity.Claim(cfg); err != nil {
		return nil, err
	}
	n.Stream.SetHolder(n.identity.Incarnation(), n.gate.heldOffset)
	n.origin = session{node: n, proto: 2, authed: true}
	n.connectStore(n.Store)
	n.prepareContexts(cfg)
	n.setEvents(cfg.NotifyKeyspaceEvents)
	n.guard(cfg)
	n.timing.configure(cfg)
	n.clients.configure(cfg)
	n.hz.Store(int32(cronFrequency(cfg, 0)))
	n.tick()
	n.commands.register()
	n.joiner.Load(cfg.Dir)
	n.standby.Recorder.Load()
	if err := n.tokens.Load(cfg.Dir); err != nil {
		log.Warn("Cannot read the file 'tokens' in dir: proxies that joined with a token are refused until the sentinels send the list again", "err", err)
	}
	if err := n.roles.Init(cfg); err != nil {
		return nil, err
	}
	n.copy.Init()
	n.memory.Watch()
	n.collectStats()
	settings.OnChange(n.configChanged)
	return n, nil
}

// blankNode creates a node that has neither a store nor a role yet.
func blankNode(settings *conf.Settings[conf.NodeConfig], log *slog.Logger) *Node {
	return &Node{
		State:  engine.State{Settings: settings, Log: log, Tasks: engine.NewTasks(), Started: time.Now(), RunID: repl.NewID()},
		life:   lifecycle{fatal: make(chan error, 1)},
		timing: timing{batchTime: batchTime},
		errors: make(map[string]int64),
	}
}

// prepareContexts sets up the contexts in which command handlers run.
func (n *Node) prepareContexts(cfg *conf.NodeConfig) {
	for _, x := range n.allContexts() {
		x.Options, x.Servers = &n.ctx.options, &n.State
		x.SetWarn(func(text string) { n.Log.Warn(text) })
		x.SetWake(n.blocking.keyChanged)
		if x != &n.ctx.replay { // replayed commands get no memory limit, because a replica must apply every write of its master
			x.Memory = &n.memory.Allowance
		}
	}
	limit := &commands.TimeLimit{Overdue: n.Mu.OverdueFlag(), Enforce: n.readLimit.Enforce}
	n.ctx.client.TimeLimit, n.ctx.script.TimeLimit, n.scripts.x.TimeLimit = limit, limit, limit
	n.ctx.script.InScript = true
	n.setOptions(cfg)
	n.ctx.client.CanWait, n.ctx.woken.CanWait = true, true
	n.ctx.client.SetReplyLimit(n.current.replyLimit, func() { n.current.client.abandonReply() })
	n.ctx.replay.Replaying, n.ctx.replay.Unread = true, true
}

// tick caches the current time for the commands that follow.
func (n *Node) tick() {
	n.Began = time.Now()
	n.Now = n.Began.UnixMilli()
	n.timing.clock = int64(n.Began.Sub(n.Started))
	n.clock.tick(n.Began)
	n.Stream.Stamps().NoteTime(n.Began.Unix())
	now := n.DataNow
	n.Store.SetNow(now)
	n.ctx.client.Now, n.ctx.woken.Now, n.ctx.replay.Now = now, now, now
}
