package backend

import (
	"cmp"
	"slices"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio/systemd"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// infoStats holds the INFO statistics that need the engine lock. The node collects them every second and for
// each INFO. The control port uses the last collection instead of waiting for a slow command.
type infoStats struct {
	clients     info.Clients
	memory      info.Memory
	persistence info.Persistence // only the Save, AOF and Backup fields are filled in
	stats       info.Stats
	commands    []info.Command
	errors      []info.Error
	latencies   []string // computed only when INFO latencystats is requested
	keyspace    []info.Database
	refusal     string // why a master refuses writes; "" if it accepts them
	proxyAdvice string
	shortages   protocol.Conditions
	journal     string
	site        info.Site
	totals      info.Totals // cumulative counters for /metrics, unaffected by CONFIG RESETSTAT
	times       map[string]latency.Histogram
}

func infoCommand(s *session, x *commands.Ctx) {
	s.node.collectStatsFor(x.Args[1:])
	x.Out = appendText(x, s.node.info(s.user, x.Args[1:]))
}

// info prints the named sections of INFO. It is safe for concurrent use.
func (n *Node) info(user *acl.User, sections [][]byte) string {
	f := *n.infoStats.Load()
	if probe := [][]byte{[]byte("holdfast"), []byte("probe")}; !user.Check(command.Find(probe), probe).OK() {
		f.journal = "" // it names users, so it needs the rights of a sentinel
	}
	return info.Text(sections, infoSource{n, &f})
}

// collectStatsFor collects the statistics for the named INFO sections. The engine lock is held.
func (n *Node) collectStatsFor(sections [][]byte) {
	n.collectStats()
	if info.WantsLatencies(sections) {
		n.infoStats.Load().latencies = n.latencyLines()
	}
}

// collectStats collects the statistics that are cheap to compute. The engine lock is held.
func (n *Node) collectStats() {
	stats := n.generalStats()
	f := &infoStats{
		clients: n.clientStats(), memory: n.memoryInfo(), stats: stats, journal: n.journal.Text(),
		persistence: info.Persistence{Save: n.saves.Info(), AOF: n.aof.Info(), Backup: n.backup.Info()},
		totals:      n.totals(&stats), times: n.commands.timesByKind(), refusal: n.writeRefusal(), proxyAdvice: proxyAdvice(&n.clients),
		shortages: n.memory.Shortages(time.Now()),
	}
	if n.Role.Managed { // a node without a group ignores the state in its files
		f.site.Site = n.Site
	}
	if n.Role.Serving && f.site.Peer.Exists() {
		f.site.Contact = new(n.standby.Contact())
	}
	for i := range n.Store.Databases() {
		if db := n.Store.DB(i); db.Len() > 0 {
			f.keyspace = append(f.keyspace, info.Database{Index: i, Keys: db.Len(), Expires: db.Expires(), AvgTTL: db.AvgTTL(), ExpiringHashes: db.ExpiringHashes()})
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
	if last := n.infoStats.Load(); last != nil {
		f.continueFrom(last)
	}
	n.infoStats.Store(f)
}

// writeRefusal returns why this master would not execute a SET now, or "". Being a standby is no fault, and
// does not count. The engine lock is held.
func (n *Node) writeRefusal() string {
	if n.Role.Kind == role.Master && n.PausedUntil != 0 {
		return "writes are paused"
	}
	return n.impaired(command.Lookup([]byte("set")))
}

// continueFrom carries the peak memory and the latency percentiles over from the previous collection.
func (f *infoStats) continueFrom(last *infoStats) {
	f.memory.Peak = max(f.memory.Peak, last.memory.Peak)
	f.latencies = last.latencies
}

// rates holds the per-second rates that INFO reports. They always cover the last full second,
// regardless of how often proxies and sentinels call INFO. Cron updates them, and runs once a second
// even on an idle node.
type rates struct {
	info.Rates
	at   time.Time // start of the current interval
	then info.Stats
}

// take computes the rates since the previous call.
func (r *rates) take(stats info.Stats) {
	now := time.Now()
	r.Rates = stats.RatesSince(&r.then, now.Sub(r.at))
	r.begin(stats, now)
}

// begin starts a new measurement interval.
func (r *rates) begin(stats info.Stats, now time.Time) { r.at, r.then = now, stats }

func (n *Node) clientStats() info.Clients {
	f := info.Clients{Connected: n.clients.all.Len(), Blocked: n.pause.stalled.Len(), Tracking: n.tracker.table.Stats().Clients}
	f.BlockingKeys, f.BlockingKeysOnNoKey = n.blocking.Keys()
	f.WatchedKeys = n.watchers.Len()
	for c := range n.clients.all.Values {
		if c.waiting != nil {
			f.Blocked++
		}
		if c.subs != nil {
			f.Subscribed++
		}
		if c.watch.keys.Len() > 0 {
			f.Watching++
		}
	}
	return f
}

func (n *Node) generalStats() info.Stats {
	now := time.Now()
	defrag, defragNow := n.memory.Compactor.Times(now)
	return info.Stats{
		Counters: n.Counters, Turns: n.timing.turns, Rates: n.rates.Rates, Store: n.Store.Stats,
		Channels: n.hub.Len(pubsub.Channels), Patterns: n.hub.Len(pubsub.Patterns), Shards: n.hub.Len(pubsub.Shards),
		ExpiredStale: n.Store.StaleShare(), ExpireCapReached: n.expiry.lateTicks, ExpireTime: n.expiry.spent,
		OverLimit: n.memory.OverLimit.Total(now), OverLimitNow: n.memory.OverLimit.Current(now), Defrag: defrag, DefragNow: defragNow,
		OutputLimit: n.clients.overOutputLimit.Load(), EvictedScripts: n.scripts.Evicted,
		MigrateSockets: n.targets.Len(), OwnKeys: len(n.expiry.own.queue), Tracking: n.tracker.table.Stats(),
		RecentReads: n.recentReads.Rise(n.commands.reads(), now),
		Timings:     protocol.Timings{n.timing.commands(now), n.gate.stats.Recent(now), n.aof.DiskTimes.Sum(protocol.StageDisk, now)},
	}
}

// totals returns the cumulative counters, which CONFIG RESETSTAT does not reset.
func (n *Node) totals(now *info.Stats) info.Totals {
	return n.beforeReset.Plus(now, n.Feeds.Stats(), n.gate.stats.Counts())
}

// infoSource combines the collected statistics with those that can be read without the engine lock.
type infoSource struct {
	n *Node
	f *infoStats
}

func (s infoSource) cfg() *conf.NodeConfig { return s.n.Config() }

func (s infoSource) Server() info.Server {
	n, certs := s.n, s.n.ports.certificates().List()
	return info.Server{Outline: n.Settings.Outline(), Journal: s.f.journal, TLS: certs.InfoLines(), UsesTLS: len(certs) > 0, Config: s.cfg(), ConfigFile: n.Settings.File(), RunID: n.RunID, Started: n.Started, Hz: n.hz.Load(), RedisVersion: n.features.RedisVersion(),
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
	f.MaxMemory, f.Policy, f.Limits = cfg.MaxMemory, cfg.MaxMemoryPolicy, s.n.memory.Guard.Limits()
	return f
}

func (s infoSource) Persistence() info.Persistence {
	n, f := s.n, s.f.persistence
	f.Loading, f.Resyncing = n.Loading.Load(), n.upstream.resyncing.Load()
	f.Load = n.loading.Info()
	f.Snapshot, f.ToReplica = n.snapshots.Progress(), n.snapshots.ForReplicas()
	return f
}

func (s infoSource) Stats() info.Stats {
	f := s.f.stats
	f.Syncs = s.n.Feeds.Stats()
	return f
}

func (s infoSource) Commands() []info.Command  { return s.f.commands }
func (s infoSource) Errors() []info.Error      { return s.f.errors }
func (s infoSource) Latencies() []string       { return s.f.latencies }
func (s infoSource) Keyspace() []info.Database { return s.f.keyspace }

func (s infoSource) Replication() info.Replication {
	n, cfg := s.n, s.cfg()
	st := n.SharedRole.Load()
	f := info.Replication{
		Config: cfg, Role: st.Kind.String(), Serving: st.Serving, Master: st.Master, Link: n.upstream.Status(),
		Replicas: n.Feeds.Replicas(), GoodReplicas: -1,
		Failover: n.failover.Phase().String(), History: n.Stream.History(), Offset: n.Stream.Published(),
		Group: st.Group, PromisedEpoch: st.Epoch, WaitsFor: n.joiner.WaitsFor(),
		WriteAcks: n.Confirm.N(), LeaseLeft: n.gate.leaseLeft(), ReadLease: n.readLease.info(),
		Discarded: n.discarded.Info(), Waits: n.gate.stats.Waits(), WaitingClients: n.gate.waiting.Load(),
		Site: s.f.site, Refusal: s.f.refusal, DiskError: n.disk.Report(n.disk.Needs(), time.Now()).Fault,
		Conditions: n.observer.conditions().InfoLines(), Holder: st.Managed && n.observer.ready.holderIn.Load() == st.Epoch,
	}
	if known := n.joiner.Sentinels(); known != nil && known.Group == st.Group {
		f.Whereabouts = protocol.Whereabouts{Group: known.Name, GroupID: known.Group, Sentinels: known.Addrs, TLS: cfg.TLS.Outgoing || cfg.TLS.GroupCA != ""}
	}
	own := n.copy.Status()
	f.Copies = info.Copies{LastEqual: max(0, own.LastEqual.Unix()), Differ: own.Differ, Overdue: own.Overdue, Withheld: own.Withheld}
	if stamps := n.Stream.Stamps(); !n.Loading.Load() { // the loader changes them without the lock
		f.WriteEnd, f.FlushEnd, f.Uploaded = stamps.WriteEnd(), stamps.FlushEnd(), stamps.Uploaded()
		f.Lineage = n.Store.ScanOrder().Lineage()
	}
	if n.Fitness.Fit() && !f.Link.Stalled {
		f.Priority = cfg.ReplicaPriority
	}
	if wantsReplicas(cfg) {
		f.GoodReplicas = n.goodReplicas(cfg.MinReplicasMaxLag)
	}
	log := n.Stream.Backlog()
	f.Backlog = info.Backlog{Active: n.Stream.Active(), Size: uint64(log.Size())}
	f.Backlog.First, f.Backlog.End = log.Window()
	f.HoldersVersion, f.HoldersPending, _ = n.Confirm.Version()
	required, usable := n.features.Levels()
	f.FeatureLevel, f.UsableLevel = int(required), int(usable)
	return f
}

// memoryInfo returns the statistics of INFO memory that need the engine lock. The caller holds that
// lock.
func (n *Node) memoryInfo() info.Memory {
	log := n.Stream.Backlog()
	m := info.Memory{
		Used: n.memory.Used(), Dataset: n.Store.UsedMemory(), Overhead: n.memory.Overhead(),
		Startup: n.memory.AtStart, Uncounted: n.memory.Uncounted(),
		Clients: n.memory.ForClients(), ClientTables: n.tableBytes(),
		ReplBuffers: log.Memory(), Backlog: min(log.Memory(), int64(log.Size())),
		Active: n.Store.ActiveMemory(), Resident: n.Store.ResidentMemory(),
		RSS: n.memory.Guard.Resident(), Left: max(n.memory.Guard.Room(), 0), Pending: n.Store.PendingObjects(),
		Keys: n.Store.Len(), Tables: n.Store.TableStats(), Scripts: n.scripts.Stats(), DefragShare: n.memory.Compactor.Share(),
	}
	m.Peak = m.Used
	m.Replicas = min(log.Memory()-m.Backlog, int64(n.Feeds.Behind()))
	return m
}
