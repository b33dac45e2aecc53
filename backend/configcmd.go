package backend

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
	"holdfast/conf"
)

var configRows = []row{
	{"config|get", configGet},
	{"config|set", configSet},
	{"config|resetstat", configResetStat},
	{"config|rewrite", configRewrite},
}

func configGet(s *session, x *commands.Ctx) {
	found := s.node.Settings.GetBy(x.Match, texts(x.Args[2:])...)
	x.Map(len(found))
	for _, p := range found {
		x.BulkString(p.Name)
		x.BulkString(p.Value)
	}
}

func configSet(s *session, x *commands.Ctx) {
	if len(x.Args)%2 != 0 {
		x.Err(errSyntax)
		return
	}
	var changes []conf.Pair
	for i := 2; i < len(x.Args); i += 2 {
		changes = append(changes, conf.Pair{Name: string(x.Args[i]), Value: string(x.Args[i+1])})
	}
	n := s.node
	if n.Loading.Load() && slices.ContainsFunc(changes, touchesFiles) {
		x.Err(loadingText)
		return
	}
	if err := n.changeSettings(changes, s.isTrusted(n.Config().EnableProtectedConfigs), conf.FromCommand); err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	n.Settings.NoteCommand(changes...)
	n.Settings.LogNew(n.Settings.NotInForce(), n.Log.Warn)
	if s.native && n.setup.SetEndpointSettings(changes) {
		reportSettings(n)
	}
	x.OK()
}

// changeSettings changes directives all together or not at all. Only the values of a command become the
// group's. The caller holds the engine lock.
func (n *Node) changeSettings(changes []conf.Pair, mayProtected bool, from conf.Source) error {
	if err := n.locksOutBySettings(changes); err != nil {
		return err
	}
	if err := n.Settings.Set(mayProtected, changes...); err != nil {
		return err
	}
	if from == conf.FromCommand {
		n.setup.ShareSettings(changes)
	}
	n.logInAgain(changes)
	return nil
}

// touchesFiles reports whether a setting affects where the data files are or how they are loaded.
// These settings must not change while the node starts or loads, because the append-only file could get
// a second writer, or one that nothing closes. CONFIG SET refuses them during a load, and a reload skips them.
func touchesFiles(p conf.Pair) bool {
	return slices.Contains([]string{"dir", "appendonly", "repl-diskless-load"}, strings.ToLower(p.Name))
}

// configChanged applies a new configuration to the subsystems that cache settings. The engine lock is held.
func (n *Node) configChanged(next *conf.NodeConfig, changed []string) error {
	// tryChange can fail, so it runs first, before any other setting has been applied.
	if err := n.tryChange(next, changed); err != nil {
		n.dirs.UnlockUnused(n.Config().Dir, next)
		return err
	}
	n.dirs.UnlockUnused(next.Dir, next)
	n.Store.SetLimits(limits(next))
	n.Store.SetEviction(eviction(next))
	n.setOptions(next)
	n.guard(next)
	n.timing.configure(next)
	n.clients.configure(next)
	n.timing.slowlog.Trim(next.SlowlogMaxLen)
	n.refreshFlags()
	n.tracker.limit(next.TrackingTableMaxKeys)
	n.aof.ConfigChanged(next, changed)
	n.alone.Configure(next)
	if slices.Contains(changed, "tcp-keepalive") && n.ports.server != nil {
		n.ports.server.SetKeepAlive(next.TCPKeepalive)
	}
	if slices.Contains(changed, "maxmemory") || slices.Contains(changed, "maxmemory-clients") {
		reportSettings(n)
	}
	if slices.Contains(changed, "repl-timeout") {
		n.Feeds.TimeoutChanged(next.ReplTimeout)
	}
	if slices.Contains(changed, "repl-backlog-size") {
		n.Stream.Backlog().Resize(uint64(next.ReplBacklogSize))
	}
	if slices.Contains(changed, "client-output-buffer-limit") {
		n.Stream.Backlog().SetLimits(replicaLimits(next))
	}
	if slices.Contains(changed, "notify-keyspace-events") {
		n.setEvents(next.NotifyKeyspaceEvents)
	}
	if slices.Contains(changed, "requirepass") {
		n.users.SetPassword(next.RequirePass)
		n.rulesChanged(n.users.Default())
	}
	n.users.OpenChannels(next.ACLPubSub == "allchannels")
	if slices.ContainsFunc(changed, func(name string) bool {
		return name == "write-acks-durable" || name == "appendonly" || name == "appendfsync"
	}) {
		n.warnOfNothingDurable(next)
	}
	if slices.Contains(changed, "write-acks") {
		if next.WriteAcks > 0 {
			n.Stream.Activate()
		}
		n.Confirm.SetCount(next.WriteAcks)
		n.gate.AnnounceHolders()
	}
	return nil
}

// tryChange applies the configuration changes that can fail, such as a new directory, client limit,
// TLS certificate or port.
func (n *Node) tryChange(next *conf.NodeConfig, changed []string) error {
	if slices.Contains(changed, "dir") {
		if err := mayEnter(next.Dir); err != nil {
			return &conf.SetError{Name: "dir", Err: err}
		}
	}
	if err := n.dirs.Change(next, changed, &n.Role, &n.Files); err != nil {
		return err
	}
	if err := n.ports.fitMoreClients(next.MaxClients); err != nil {
		return err
	}
	if !persist.FullyDurable(next) {
		if err := n.identity.RetractProof(); err != nil {
			return err
		}
	}
	before := n.ports.tls.Load()
	if err := n.ports.reloadTLS(next, changed); err != nil {
		return err
	}
	scored := slices.Contains(changed, "oom-score-adj") || slices.Contains(changed, "oom-score-adj-values")
	var err error
	if scored {
		err = n.memory.ChangeScore(next)
	}
	if err == nil {
		err = n.ports.rebind(next, changed)
	}
	if err != nil {
		n.ports.useTLS(before)
		if scored {
			_ = n.memory.ApplyScore(n.Config(), n.Role.Kind)
		}
	}
	return err
}

// mayEnter checks that dir is an accessible directory. The error is worded like strerror, as in Redis.
func mayEnter(dir string) error {
	if dir != "" {
		dir += "/." // makes Access fail if dir is a regular file
	}
	err := unix.Access(dir, unix.X_OK)
	if err == nil {
		return nil
	}
	text := err.Error()
	return errors.New(strings.ToUpper(text[:1]) + text[1:])
}

// setOptions passes on the settings that command handlers need.
func (n *Node) setOptions(cfg *conf.NodeConfig) {
	e := eviction(cfg)
	n.ctx.options = commands.Options{
		StringMax:    min(cfg.ProtoMaxBulkLen, resp.MaxStored),
		HLLSparseMax: int(cfg.HLLSparseMaxBytes), LazyExpire: cfg.LazyExpire, LazyServerDel: cfg.LazyServerDel,
		SanitizeDump: cfg.SanitizeDumpPayload, SkipChecksum: n.ctx.options.SkipChecksum, FieldExpiry: n.allowFieldExpiry,
		SharedIntegers: cfg.MaxMemory == 0 || e.Order != store.LRU && e.Order != store.LFU || cfg.MaxMemoryPolicy == "noeviction",
	}
}

// allContexts returns all contexts in which command handlers run.
func (n *Node) allContexts() []*commands.Ctx {
	return []*commands.Ctx{&n.ctx.client, &n.ctx.woken, &n.ctx.replay, &n.ctx.script, &n.scripts.x}
}

// guard applies maxmemory, and sets n.restricted if commands must be checked against a memory limit or
// min-replicas-to-write.
func (n *Node) guard(cfg *conf.NodeConfig) {
	n.memory.Configure(cfg)
	n.restricted = n.memory.Limited() || wantsReplicas(cfg)
}

func configResetStat(s *session, x *commands.Ctx) {
	n := s.node
	now := n.generalStats()
	n.beforeReset = n.totals(&now)
	n.Store.ResetStats()
	n.memory.Compactor.ResetStats()
	n.Feeds.ResetStats()
	n.gate.stats.Reset()
	n.clients.overOutputLimit.Store(0)
	n.scripts.Evicted = 0
	n.Counters, n.timing.turns = info.Counters{}, latency.Turns{}
	n.rates.begin(n.generalStats(), time.Now())
	clear(n.errors)
	for i := range n.commands.handlers {
		h := &n.commands.handlers[i]
		h.calls, h.rejected, h.failed, h.nanos, h.times = 0, 0, 0, 0, latency.Times{}
	}
	x.OK()
}

func configRewrite(s *session, x *commands.Ctx) { s.node.rewriteFor(x, false) }

// rewriteFor writes the settings to the configuration file and replies whether that worked.
func (n *Node) rewriteFor(x *commands.Ctx, all bool) {
	next, err := n.Settings.AfterRewrite()
	if err = cmp.Or(n.Settings.CheckUnedited(), err); err == nil {
		err = n.setup.Rewrite(next, func() error { return n.Settings.Rewrite(all) })
	}
	switch {
	case errors.Is(err, conf.ErrNoFile):
		x.Err("ERR " + err.Error())
	case err != nil:
		n.Log.Warn("CONFIG REWRITE failed: " + err.Error())
		x.Err("ERR Rewriting config file: " + err.Error())
	default:
		n.Log.Info("CONFIG REWRITE executed with success.")
		if !n.Role.Managed { // a group stores its users with the data
			groupsetup.UsersIn(n.Config()).WarnOfUnsaved(n.users, n.Log)
		}
		n.setup.ShareSave(groupsetup.SavedConfig, "")
		x.OK()
	}
}
