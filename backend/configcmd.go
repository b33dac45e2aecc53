package backend

import (
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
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
	found := s.node.settings.GetBy(command.Match, texts(x.Args[2:])...)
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
	if n.loading.Load() && slices.ContainsFunc(changes, touchesFiles) {
		x.Err(loadingText)
		return
	}
	if err := n.changeSettings(changes, s.isTrusted(n.cfg().EnableProtectedConfigs)); err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	x.OK()
}

// changeSettings changes directives all together or not at all. The caller holds the engine lock.
func (n *Node) changeSettings(changes []conf.Pair, mayProtected bool) error {
	if err := n.locksOutBySettings(changes); err != nil {
		return err
	}
	before := n.beforeSettings(changes)
	if err := n.settings.Set(mayProtected, changes...); err != nil {
		return err
	}
	n.shareChanges(before)
	n.logInAgain(changes)
	return nil
}

// touchesFiles reports whether a setting says where the files are that the node is loading, or how
// it loads them.
func touchesFiles(p conf.Pair) bool {
	return slices.Contains([]string{"dir", "appendonly", "repl-diskless-load"}, strings.ToLower(p.Name))
}

// configChanged brings a new configuration to the parts of the node that keep their own copy of
// settings. The engine lock is held, since only commands change the configuration.
func (n *Node) configChanged(next *conf.NodeConfig, changed []string) error {
	// This can fail, so it comes first, while nothing has changed yet.
	if err := n.tryChange(next, changed); err != nil {
		n.dirs.locks.UnlockExcept(n.dirs.home, n.cfg().Dir, n.dirs.logDir(next))
		return err
	}
	n.dirs.locks.UnlockExcept(n.dirs.home, next.Dir, n.dirs.logDir(next))
	n.store.SetLimits(limits(next))
	n.store.SetEviction(eviction(next))
	n.setOptions(next)
	n.guard(next)
	n.timing.configure(next)
	n.limitClients(next)
	n.timing.slowlog.Trim(next.SlowlogMaxLen)
	n.refreshFlags()
	n.limitTracking(next.TrackingTableMaxKeys)
	n.logConfigChanged(next, changed)
	if slices.Contains(changed, "repl-timeout") {
		n.feeds.TimeoutChanged(next.ReplTimeout)
	}
	if slices.Contains(changed, "repl-backlog-size") {
		n.stream.Backlog().Resize(uint64(next.ReplBacklogSize))
	}
	if slices.Contains(changed, "client-output-buffer-limit") {
		n.stream.Backlog().SetLimits(replicaLimits(next))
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
			n.stream.Activate()
		}
		n.confirm.SetCount(next.WriteAcks)
		n.announceHolders()
	}
	return nil
}

// tryChange makes the changes that the operating system may refuse.
func (n *Node) tryChange(next *conf.NodeConfig, changed []string) error {
	if slices.Contains(changed, "dir") {
		if err := mayEnter(next.Dir); err != nil {
			return &conf.SetError{Name: "dir", Err: err}
		}
	}
	if err := n.changeDirs(next, changed); err != nil {
		return err
	}
	if err := n.fitMoreClients(next.MaxClients); err != nil {
		return err
	}
	if !provesItself(next) {
		if err := n.group.retractProof(); err != nil {
			return err
		}
	}
	before := n.ports.tls.Load()
	if err := n.reloadTLS(next, changed); err != nil {
		return err
	}
	scored := slices.Contains(changed, "oom-score-adj") || slices.Contains(changed, "oom-score-adj-values")
	var err error
	if scored {
		err = n.changeScore(next)
	}
	if err == nil {
		err = n.listenAnew(next, changed)
	}
	if err != nil {
		n.ports.tls.Store(before)
		if scored {
			_ = n.applyScore(n.cfg(), n.role.kind)
		}
	}
	return err
}

// mayEnter returns why the node cannot work in dir, in the words of the C library, or nil.
func mayEnter(dir string) error {
	if dir != "" {
		dir += "/." // fails for a file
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
		SanitizeDump: cfg.SanitizeDumpPayload, SkipChecksum: n.ctx.options.SkipChecksum,
		SharedIntegers: cfg.MaxMemory == 0 || e.Order != store.LRU && e.Order != store.LFU || cfg.MaxMemoryPolicy == "noeviction",
	}
}

// allContexts returns all contexts in which command handlers run.
func (n *Node) allContexts() []*commands.Ctx {
	return []*commands.Ctx{&n.ctx.client, &n.ctx.woken, &n.ctx.replay, &n.ctx.script, &n.slowScript.x}
}

// guard records whether any setting restricts commands depending on memory or replicas.
func (n *Node) guard(cfg *conf.NodeConfig) {
	n.limitMemory(cfg)
	n.restricted = n.memory.limited() || wantsReplicas(cfg)
}

func configResetStat(s *session, x *commands.Ctx) {
	n := s.node
	now := n.statFigures()
	n.beforeReset = n.totals(&now)
	n.store.ResetStats()
	n.compactor.ResetStats()
	n.feeds.ResetStats()
	n.gate.stats.Reset()
	n.stats, n.timing.turns = info.Counters{}, latency.Turns{}
	n.rates.begin(n.statFigures(), time.Now())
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
	next, err := n.settings.AfterRewrite()
	if err == nil {
		err = userconf.Keep(n.settings, n.users, next, usersIn)
	}
	if err == nil {
		err = n.settings.Rewrite(all)
	}
	switch {
	case errors.Is(err, conf.ErrNoFile):
		x.Err("ERR " + err.Error())
	case err != nil:
		n.log.Warn("CONFIG REWRITE failed: " + err.Error())
		x.Err("ERR Rewriting config file: " + err.Error())
	default:
		n.log.Info("CONFIG REWRITE executed with success.")
		usersIn(n.cfg()).WarnOfUnsaved(n.users, n.log)
		x.OK()
	}
}

// roleChanged writes a new role into the settings, where CONFIG GET and CONFIG REWRITE find it. If
// a group has changed the role, the node also writes it into its configuration file, so that nobody who
// reads it is misled. Everything else there may have been edited for the next start, and stays. The
// engine lock is held.
func (n *Node) roleChanged(master string) {
	text := ""
	if host, port, err := net.SplitHostPort(master); err == nil {
		text = host + " " + port
	}
	if before, _ := n.settings.Value("replicaof"); before == text {
		return
	}
	if err := n.settings.Put(conf.Pair{Name: "replicaof", Value: text}); err != nil {
		n.log.Warn("The new role is not in the settings", "err", err)
	}
	if !n.role.managed || n.settings.File() == "" || n.life.ctx.Err() != nil {
		return
	}
	n.life.background(func() {
		if err := n.settings.RewriteOnly("replicaof"); err != nil && !errors.Is(err, conf.ErrNoFile) {
			n.log.Warn("The new role is not in the file: " + err.Error())
		}
	})
}
