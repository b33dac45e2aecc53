package backend

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/diskhealth"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/migrate"
	"holdfast/backend/internal/pubsub"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/script"
	"holdfast/backend/internal/setup"
	"holdfast/backend/internal/snapshot"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/tracking"
	"holdfast/backend/internal/unit"
	"holdfast/backend/netio"
	"holdfast/conf"
)

// RedisVersion is the Redis whose commands a node answers like.
const RedisVersion = conf.RedisVersion

// Version is Holdfast's own.
const Version = conf.Version

// Node is one server. New, Run and Close may be called once each.
//
// Locks are taken in this order: roleChange, mu, and then those of the other packages. A goroutine
// that holds mu never waits for I/O or for another goroutine.
type Node struct {
	settings *conf.Settings[conf.NodeConfig]
	log      *slog.Logger
	started  time.Time
	runID    string
	users    *acl.Users

	// These groups guard themselves, or say what guards them.
	life      lifecycle
	shutdown  shutdownState
	ports     ports
	dirs      dirState
	group     membership
	upstream  upstream
	fitness   fitness
	failover  failoverState
	gate      ackGate
	memory    memoryState
	discarded discardedWrites
	loading   loadState // Load reports whether the node reads its files
	endless   endlessScripts
	toldReads toldReads
	disk      diskhealth.Monitor
	observer  observer
	snapshots *snapshot.Snapshotter
	targets   migrate.Targets // connections kept for MIGRATE
	figures   atomic.Pointer[figures]
	ages      repl.Ages // of the stream's offsets
	rest      rest
	hz        atomic.Int32                    // turns of the timer per second
	scanOrder atomic.Pointer[store.ScanOrder] // of the store in use

	roleChange   sync.Mutex                // held while the role changes
	roleSnapshot atomic.Pointer[roleState] // for goroutines that do not take the engine lock

	mu enginelock.Lock // guards all below

	store      *store.Store
	unit       unit.Writer
	stream     *repl.Stream
	confirm    *repl.Confirm
	feeds      *repl.Feeds
	scripts    *script.Engine
	slowScript slowScript

	role       roleState
	lease      lease
	fastPath   bool // nothing about the node's state restricts commands
	restricted bool // a setting restricts commands depending on memory or replicas
	headroom   headroom
	pressure   pressure
	compactor  compactor

	began    time.Time // when the current batch began
	now      int64     // the same in unix ms
	ctx      contexts
	current  current
	origin   session // stands for the master, or the file, whose commands are replayed
	applying bool    // such commands are replayed
	inExec   bool    // a transaction is running
	muted    bool    // redis.set_repl: changes are not replicated

	commands commandTable
	clients  clientTable
	links    proxyLinks
	blocking blocking
	watchers map[dbKey]map[*session]struct{}
	pause    pause
	hub      *pubsub.Hub[*session]
	tracking *tracking.Table // nil while no client tracks
	events   eventMask       // keyspace events that are published
	denials  acl.Log

	saves          saveState
	aof            aofState
	setup          groupSetup
	noReplicaSince time.Time // since when the stream has had no reader, see forgetStreamIfDue
	expiry         expiry
	replicaReads   replicaReads
	dirty          int64 // changes since the start
	timing         timing
	stats          info.Counters
	rates          rates
	beforeReset    info.Totals      // counted until the last CONFIG RESETSTAT
	errors         map[string]int64 // error replies by code
	debug          debugState
}

// contexts are those in which command handlers run.
type contexts struct {
	client  commands.Ctx // the request of a client
	woken   commands.Ctx // the request of a blocked client that is served
	replay  commands.Ctx // a command from a master or a file
	script  commands.Ctx // a command of a script
	options commands.Options
}

// current says what the engine is working on.
type current struct {
	loop       *netio.Loop // runs the batch; nil outside of loops
	client     *session    // whose command runs; nil outside of commands
	woken      *session    // the blocked client that is being served
	afterReply []byte      // messages that follow the reply to client
	afterWoken []byte      // messages that follow the reply to woken
}

// New makes a node. Apart from the data directory, which must exist, it touches nothing outside the
// process.
func New(settings *conf.Settings[conf.NodeConfig], log *slog.Logger) (*Node, error) {
	return assemble(settings, log, nil)
}

// assemble is New for a node that takes over the users of the node before; nil if there was none.
func assemble(settings *conf.Settings[conf.NodeConfig], log *slog.Logger, users *acl.Users) (node *Node, err error) {
	cfg, n := settings.Config(), blankNode(settings, log)
	if command.Count > maxCommands {
		return nil, fmt.Errorf("%d commands do not fit a table of %d", command.Count, maxCommands)
	}
	defer func() {
		if err != nil {
			n.dirs.locks.UnlockExcept()
		}
	}()
	if err := n.lockDirs(cfg); err != nil {
		return nil, err
	}
	if n.users = users; users == nil {
		if n.users, err = usersIn(cfg).Start(n.log); err != nil {
			return nil, err
		}
	}
	n.life.ctx, n.life.halt = context.WithCancel(context.Background())
	if n.store, err = n.newStore(); err != nil {
		return nil, err
	}
	if n.commands.renames, err = newRenames(cfg.RenameCommands); err != nil {
		return nil, err
	}
	if err := n.openStream(cfg); err != nil {
		return nil, err
	}
	n.mu.Init()
	n.observer.n = n
	n.snapshots = snapshot.New((*snapshotEngine)(n))
	n.origin = session{node: n, proto: 2, authed: true}
	n.connectStore(n.store)
	n.scripts = script.New(RedisVersion)
	n.scripts.Learned = n.scriptLearned
	n.prepareContexts(cfg)
	n.setEvents(cfg.NotifyKeyspaceEvents)
	n.guard(cfg)
	n.timing.configure(cfg)
	n.limitClients(cfg)
	n.hz.Store(int32(turnsPerSecond(cfg, 0)))
	n.tick()
	n.commands.register()
	n.loadSentinels(cfg.Dir)
	if err := n.initRole(cfg); err != nil {
		return nil, err
	}
	n.saves.last = n.started
	n.memory.atStart = heapBytes() - n.stream.Backlog().Memory()
	n.watchMemory()
	n.takeFigures()
	settings.OnChange(n.configChanged)
	return n, nil
}

// openStream makes the replication stream, with this node as one of its holders, and what serves
// replicas.
func (n *Node) openStream(cfg *conf.NodeConfig) error {
	n.stream = repl.NewStream(uint64(cfg.ReplBacklogSize))
	n.stream.Backlog().SetLimits(replicaLimits(cfg))
	n.stream.OnMoved(n.historyMoved)
	if err := n.claimIdentity(cfg); err != nil {
		return err
	}
	n.stream.SetHolder(n.group.incarnation(), n.heldOffset)
	n.unit.Init(n.stream, &n.links.replies)
	n.confirm = repl.NewConfirm(n.onAckProgress)
	n.feeds = n.newFeeds()
	return nil
}

// blankNode makes a node that has neither a store nor a role yet.
func blankNode(settings *conf.Settings[conf.NodeConfig], log *slog.Logger) *Node {
	return &Node{
		settings: settings, log: log, started: time.Now(), runID: randomID(20),
		life: lifecycle{fatal: make(chan error, 1)}, memory: memoryState{evictMore: make(chan struct{}, 1)}, aof: aofState{durable: aof.NewDurableOffset()},
		clients:  clientTable{all: make(map[int64]*session), monitors: make(map[*session]struct{})},
		links:    proxyLinks{conns: make(map[string]*session)},
		blocking: blocking{queues: make(map[dbKey][]*session)}, watchers: make(map[dbKey]map[*session]struct{}),
		hub: pubsub.NewHub[*session](), errors: make(map[string]int64), setup: groupSetup{values: make(setup.State)},
	}
}

// prepareContexts sets up the contexts in which command handlers run.
func (n *Node) prepareContexts(cfg *conf.NodeConfig) {
	for _, x := range n.allContexts() {
		x.Options = &n.ctx.options
		x.SetWarn(func(text string) { n.log.Warn(text) })
		x.SetWake(n.blocking.keyChanged)
	}
	n.ctx.script.InScript = true
	n.setOptions(cfg)
	n.ctx.client.CanWait, n.ctx.woken.CanWait = true, true
	n.ctx.client.SetReplyLimit(n.current.replyLimit, func() { n.current.client.closing = true })
	n.ctx.replay.Replaying, n.ctx.replay.Unread = true, true
}

func randomID(bytes int) string {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // never fails (crypto/rand)
	return hex.EncodeToString(b)
}

func (n *Node) cfg() *conf.NodeConfig { return n.settings.Config() }

// tick reads the clock for the commands that follow.
func (n *Node) tick() {
	n.began = time.Now()
	n.now = n.began.UnixMilli()
	n.timing.clock = int64(n.began.Sub(n.started))
	n.store.SetNow(n.now)
	n.ctx.client.Now, n.ctx.woken.Now, n.ctx.replay.Now = n.now, n.now, n.now
}
