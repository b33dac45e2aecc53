package backend

import (
	"cmp"
	"slices"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/pubsub"
	"holdfast/backend/netio/systemd"
	"holdfast/conf"
)

// figures are the figures of INFO that need the engine lock. The node takes them every second and for
// every INFO. The control port prints the last ones instead of waiting for a long command.
type figures struct {
	clients     info.Clients
	memory      info.Memory
	persistence info.Persistence // only Save and AOF
	stats       info.Stats
	commands    []info.Command
	errors      []info.Error
	latencies   []string // as of the last time that somebody asked for them
	keyspace    []info.Database
	totals      info.Totals // for /metrics
	times       map[string]latency.Histogram
}

func infoCommand(s *session, x *commands.Ctx) {
	s.node.takeFiguresFor(x.Args[1:])
	x.Out = appendText(x, s.node.info(x.Args[1:]))
}

// info prints the named sections of INFO. Any goroutine may call it.
func (n *Node) info(sections [][]byte) string {
	return info.Text(sections, infoSource{n, n.figures.Load()})
}

// takeFiguresFor takes all figures that the named sections need. The engine lock is held.
func (n *Node) takeFiguresFor(sections [][]byte) {
	n.takeFigures()
	if info.WantsLatencies(sections) {
		n.figures.Load().latencies = n.latencyLines()
	}
}

// takeFigures takes the figures that are cheap. The engine lock is held.
func (n *Node) takeFigures() {
	stats := n.statFigures()
	f := &figures{
		clients: n.clientFigures(), memory: n.memoryFigures(), stats: stats,
		persistence: info.Persistence{Save: n.saveFigures(), AOF: n.aofFigures()},
		totals:      n.totals(&stats), times: n.commands.timesByKind(),
	}
	for i := range n.store.Databases() {
		if db := n.store.DB(i); db.Len() > 0 {
			f.keyspace = append(f.keyspace, info.Database{Index: i, Keys: db.Len(), Expires: db.Expires(), AvgTTL: db.AvgTTL()})
		}
	}
	for i := range n.commands.handlers {
		if h := &n.commands.handlers[i]; h.calls+h.rejected+h.failed > 0 {
			f.commands = append(f.commands, info.Command{Name: h.cmd.Full, Calls: h.calls, Rejected: h.rejected, Failed: h.failed, Nanos: h.nanos})
		}
	}
	for code, count := range n.errors {
		f.errors = append(f.errors, info.Error{Code: code, Count: count})
	}
	slices.SortFunc(f.errors, func(a, b info.Error) int { return cmp.Compare(a.Code, b.Code) })
	if last := n.figures.Load(); last != nil {
		f.continueFrom(last)
	}
	n.figures.Store(f)
}

// continueFrom takes over what depends on earlier figures.
func (f *figures) continueFrom(last *figures) {
	f.memory.Peak = max(f.memory.Peak, last.memory.Peak)
	f.latencies = last.latencies
}

// rates are the figures of INFO for each second. They are about the last whole second, whoever asks and
// however often: proxies and sentinels ask all the time. An idle node makes one turn in it.
type rates struct {
	info.Rates
	at   time.Time // when they were taken
	then info.Stats
}

// take takes the rates anew.
func (r *rates) take(stats info.Stats) {
	now := time.Now()
	r.Rates = stats.RatesSince(&r.then, now.Sub(r.at))
	r.begin(stats, now)
}

// begin has the next rates count from now on.
func (r *rates) begin(stats info.Stats, now time.Time) { r.at, r.then = now, stats }

func (n *Node) clientFigures() info.Clients {
	f := info.Clients{Connected: len(n.clients.all), Blocked: len(n.pause.stalled), Tracking: n.tracking.Stats().Clients}
	f.BlockingKeys, f.BlockingKeysOnNoKey = n.blocking.countKeys()
	for _, c := range n.clients.all {
		if c.waiting != nil {
			f.Blocked++
		}
	}
	return f
}

func (n *Node) statFigures() info.Stats {
	now := time.Now()
	defrag, defragNow := n.compactor.Times(now)
	return info.Stats{
		Counters: n.stats, Turns: n.timing.turns, Rates: n.rates.Rates, Store: n.store.Stats,
		Channels: n.hub.Len(pubsub.Channels), Patterns: n.hub.Len(pubsub.Patterns), Shards: n.hub.Len(pubsub.Shards),
		ExpiredStale: n.expiry.stale, ExpireCapReached: n.expiry.reached, ExpireTime: n.expiry.spent,
		OverLimit: n.memory.overLimit.total(now), OverLimitNow: n.memory.overLimit.current(now), Defrag: defrag, DefragNow: defragNow,
		MigrateSockets: n.targets.Len(), OwnKeys: len(n.expiry.ownKeys), Tracking: n.tracking.Stats(),
	}
}

// totals returns the counters that go on over CONFIG RESETSTAT.
func (n *Node) totals(now *info.Stats) info.Totals {
	return n.beforeReset.Plus(now, n.feeds.Stats(), n.gate.stats.Counts())
}

func (n *Node) saveFigures() info.Save {
	v := &n.saves
	return info.Save{Changes: n.dirty - v.dirtyAt, Busy: v.busy, Failed: v.failed, Count: v.count, Last: v.last, Began: v.began, Took: v.took,
		Loaded: v.loaded, Expired: v.expired}
}

func (n *Node) aofFigures() info.AOF {
	a, r := &n.aof, &n.aof.rewrite
	f := info.AOF{Enabled: a.log != nil, Failed: a.failed != nil, Rewrite: info.Rewrite{Busy: r.cancel != nil, Scheduled: r.scheduled,
		Failed: r.failed, Failures: r.failures, Count: r.count, Began: r.began, Took: r.took}}
	if a.dir != nil {
		f.Size, f.BaseSize = a.dir.Size()
	}
	if a.log != nil {
		f.Lag = int64(n.stream.Offset() - a.log.Pos())
		f.SyncPending = n.aof.durable.Synced() < a.log.Pos()
	}
	return f
}

// infoSource completes figures by those that need no lock.
type infoSource struct {
	n *Node
	f *figures
}

func (s infoSource) cfg() *conf.NodeConfig { return s.n.cfg() }

func (s infoSource) Server() info.Server {
	n := s.n
	return info.Server{Config: s.cfg(), ConfigFile: n.settings.File(), RunID: n.runID, Started: n.started, Hz: n.hz.Load(),
		ShutdownAt: n.shutdown.waitsUntil.Load(), ControlPort: n.ports.control.Port(), Admin: n.ports.admin.Addr(), Supervisor: systemd.Supervisor(s.cfg().Supervised)}
}

func (s infoSource) Clients() info.Clients {
	f := s.f.clients
	f.Max = s.cfg().MaxClients
	return f
}

func (s infoSource) Memory() info.Memory {
	f, cfg := s.f.memory, s.cfg()
	f.AOFBuffer, f.LazyFreed = s.f.persistence.AOF.Lag, s.f.stats.Store.LazyFreed
	f.MaxMemory, f.Policy, f.Limits = cfg.MaxMemory, cfg.MaxMemoryPolicy, s.n.headroom.guard.Limits()
	return f
}

func (s infoSource) Persistence() info.Persistence {
	n, f := s.n, s.f.persistence
	f.Loading, f.Resyncing = n.loading.Load(), n.upstream.resyncing.Load()
	f.Load = info.Load{Began: time.Unix(0, n.loading.began.Load()), Total: n.loading.total.Load(), Read: n.loading.read.Load()}
	f.Snapshot, f.ToReplica = n.snapshots.Progress(), n.snapshots.ForReplicas()
	return f
}

func (s infoSource) Stats() info.Stats {
	f := s.f.stats
	f.Syncs = s.n.feeds.Stats()
	return f
}

func (s infoSource) Commands() []info.Command  { return s.f.commands }
func (s infoSource) Errors() []info.Error      { return s.f.errors }
func (s infoSource) Latencies() []string       { return s.f.latencies }
func (s infoSource) Keyspace() []info.Database { return s.f.keyspace }

func (s infoSource) Replication() info.Replication {
	n, cfg := s.n, s.cfg()
	st := n.roleSnapshot.Load()
	f := info.Replication{
		Config: cfg, Role: st.kind.String(), Serving: st.serving, Master: st.master, Link: n.upstream.status(),
		Replicas: n.feeds.Replicas(), GoodReplicas: -1,
		Failover: n.failover.current().String(), History: n.stream.History(), Offset: n.stream.Published(),
		Group: st.Group, PromisedEpoch: st.Epoch, WaitsFor: n.group.seeking.waitsFor(),
		WriteAcks: n.confirm.N(), LeaseLeft: n.leaseLeft(),
		Discarded: n.discarded.figures(), Waits: n.gate.stats.Waits(), WaitingClients: n.gate.waiting.Load(),
		Conditions: n.observer.conditions().InfoLines(),
	}
	if n.fitness.fit() && !f.Link.Stalled {
		f.Priority = cfg.ReplicaPriority
	}
	if wantsReplicas(cfg) {
		f.GoodReplicas = n.goodReplicas(cfg.MinReplicasMaxLag)
	}
	log := n.stream.Backlog()
	f.Backlog = info.Backlog{Active: n.stream.Active(), Size: uint64(log.Size())}
	f.Backlog.First, f.Backlog.End = log.Window()
	f.HoldersVersion, f.HoldersPending, _ = n.confirm.Version()
	return f
}
