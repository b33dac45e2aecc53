package proxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/memlimit"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/engine"
	"holdfast/proxy/internal/floating"
	"holdfast/proxy/internal/functions"
	"holdfast/proxy/internal/join"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/rehearsal"
	"holdfast/proxy/internal/report"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/settings"
	"holdfast/proxy/internal/tasks"
)

// Proxy accepts client connections and routes their requests to the masters and replicas of its back end.
type Proxy struct {
	cfg   *conf.ProxyConfig
	log   *slog.Logger
	tasks *tasks.Group

	watch    topology.Watch // the topology of a back end with one shard
	source   *discovery.Source
	nodes    nodeconn.Dialer
	settings *settings.Settings
	monitor  *monitor.Monitor
	engine   *engine.Engine
	report   *report.Report
	floating *floating.Clients // nil without floating-address
	keeper   *floating.Keeper  // nil without UseAddressAgent

	member   *join.Member // nil without a token
	expelled chan error   // receives the revocation of the token

	server       *netio.Server
	serverTLS    *tls.Config              // for the TLS listener; nil without one
	tls          atomic.Pointer[conf.TLS] // that of cfg, until RequireTLS
	certificates netio.TLSInventory
	memory       *memlimit.Limit
	admin        net.Listener // the admin server's listener; may be nil

	ready       func()         // called once clients can connect; may be nil
	warn        func([]string) // see UseSettings; may be nil
	readiness   readiness
	predecessor *predecessor  // the process that this one takes the clients from; nil if there is none
	established chan struct{} // closed when the proxy serves and has all clients of the previous process
	replaced    chan struct{} // closed when another process has taken over
	handing     sync.Mutex    // held while the clients or the floating address are passed on
	closeOnce   sync.Once
}

// New creates a proxy that does not listen yet. cfg must not change afterwards.
func New(cfg *conf.ProxyConfig, log *slog.Logger) (p *Proxy, err error) {
	if cfg.Master == "" && len(cfg.Sentinels) == 0 && len(cfg.Cluster) == 0 && cfg.Join == "" {
		return nil, errors.New("a proxy needs either sentinels and group, or master, or cluster")
	}
	cfg, log = withLogins(*cfg), cmp.Or(log, slog.Default())
	p = &Proxy{cfg: cfg, log: log, tasks: tasks.New(), established: make(chan struct{}), replaced: make(chan struct{})}
	if cfg.Join != "" {
		if p.member, err = join.Open(cfg, log); err != nil {
			return nil, fmt.Errorf("cannot join the group: %w", err)
		}
		p.expelled = make(chan error, 1)
	}
	if p.settings, err = settings.New(cfg, log); err != nil {
		return nil, err
	}
	if err := p.loadTLS(); err != nil {
		return nil, err
	}
	p.source = discovery.New(cfg, p.nodes.TLS, log, &p.watch)
	p.nodes.Source, p.nodes.Own = p.source, nodeconn.Credentials{User: cfg.AuthUser, Pass: cfg.AuthPass, Login: cfg.AuthUser != "" || cfg.AuthPass != ""}
	p.monitor = monitor.New(cfg, log, &p.watch, &p.nodes, p.tasks)
	p.report = &report.Report{
		Config: cfg, Policy: p.settings.Policy, Started: time.Now(), Source: p.source, Group: &p.watch, Nodes: &p.nodes,
		Monitor: p.monitor, Rehearsed: new(rehearsal.Tally), Certificates: &p.certificates, NotInForce: p.settings.NotInForce,
		UnusedPolicy: p.settings.UnusedReadPolicy,
	}
	if addr, err := netip.ParseAddr(cfg.FloatingAddress); err == nil {
		p.floating = floating.NewClients(addr)
	}
	p.memory = memlimit.Open()
	p.server = netio.NewServer(netio.Options{
		Addrs: listenAddrs(cfg), Loops: p.settings.Loops, Accept: func(c *netio.Conn) netio.Session { return p.engine.Accept(c) },
		UnixPerm: os.FileMode(cfg.UnixPerm), KeepAlive: cfg.TCPKeepalive, Log: log, TLS: p.listenerTLS, FreeBind: cfg.FloatingAddress,
	})
	p.engine = engine.New(engine.Shared{
		Config: cfg, Log: log, Settings: p.settings, Nodes: &p.nodes, Monitor: p.monitor, Server: p.server, Memory: p.memory,
		Tasks: p.tasks, Rehearsed: p.report.Rehearsed, Info: p.report.Info, Floating: p.floating,
		Group: &p.watch, Ready: func() error { return p.readiness.checkLatest(p) },
	})
	p.report.Loops, p.server.LoopsInUse = p.engine, p.engine.LoopsInUse
	return p, nil
}

// withLogins returns a copy of cfg in which the proxy's credentials for the nodes and for the
// sentinels default to the password shared by the whole group.
func withLogins(cfg conf.ProxyConfig) *conf.ProxyConfig {
	login := cfg.ComponentLogin
	if len(cfg.Sentinels) == 0 || cfg.SentinelKind == "redis" { // Redis would log each attempt as the group's user
		login = cfg.Login
	}
	cfg.AuthUser, cfg.AuthPass = login(cfg.AuthUser, cfg.AuthPass)
	cfg.SentinelUser, cfg.SentinelPass = login(cfg.SentinelUser, cfg.SentinelPass)
	return &cfg
}

// Start listens, and returns once clients can connect.
func (p *Proxy) Start() error {
	if err := p.open(); err != nil {
		p.Close()
		return err
	}
	p.log.Info("proxy ready", "addr", strings.Join(listenAddrs(p.cfg), " "), "consistency", p.cfg.Consistency, "read-policy", p.cfg.ReadPolicy)
	if p.keeper != nil {
		p.keeper.Start()
	}
	p.takeClients()
	return nil
}

// open starts topology discovery and opens the listeners. The client ports come last, so that a new
// process that fails during a reload has not accepted any client.
func (p *Proxy) open() error {
	if p.predecessor != nil {
		defer p.predecessor.admin.Close()
	}
	if err := p.inherit(); err != nil {
		return err
	}
	if p.warn != nil {
		p.warn(p.settings.NotInForce())
		p.settings.Loaded.LogNew(p.settings.NotInForce(), p.log.Warn)
	}
	p.monitor.Start(p.engine, p.settings.Policy != route.MasterOnly)
	if admitsAnyHost(p.cfg) {
		p.tasks.Go(p.monitor.WatchExposure)
	}
	p.tasks.Go(p.certificates.Watch)
	p.tasks.Go(p.report.WatchConditions)
	p.tasks.Go(p.server.Scheduler.Run)
	p.tasks.Go(p.engine.BalanceLoops)
	if p.member != nil {
		p.tasks.Go(func(ctx context.Context) { p.expelled <- p.member.Run(ctx) })
	}
	p.tasks.Go(p.discover) // must follow p.inherit, which may supply the previous process's topology
	p.tasks.Go(func(ctx context.Context) { p.settings.Run(ctx, &p.watch, &p.nodes) })
	p.tasks.Go(func(ctx context.Context) { p.engine.AnswerPeers(ctx, &p.watch) })
	p.tasks.Go(func(ctx context.Context) { p.engine.KeepReadLease(ctx, &p.watch) })
	p.tasks.Go(p.engine.Sessions().Run)
	if err := p.awaitReady(); err != nil {
		return err
	}
	p.readiness.start(p)
	if err := p.startAdmin(); err != nil {
		return err
	}
	return p.server.Start()
}

// discover passes each new map of the shards to those who need it.
func (p *Proxy) discover(ctx context.Context) {
	copier := functions.Copier{Nodes: &p.nodes, Tasks: p.tasks, Log: p.log}
	p.source.Run(ctx, func(m discovery.Map) {
		if m.Layout != nil {
			copier.Prepare(ctx, m.Layout)
		}
		p.engine.Install(m)
		p.monitor.Follow(m)
		p.report.History.NoteMasters(m.Shards, time.Now())
	})
}

// UseSettings tells the proxy where its configuration came from. Before the proxy takes any client from a previous
// process, it passes the warnings about overridden lines to warn. UseSettings must be called before Run.
func (p *Proxy) UseSettings(loaded *conf.Settings[conf.ProxyConfig], warn func([]string)) {
	p.settings.Loaded, p.warn = loaded, warn
}

// UseScheduler lets s adapt the scheduling policy of the whole process to the proxy's load. It must be called before Run.
func (p *Proxy) UseScheduler(s *netio.Scheduler) { p.server.Scheduler = s }

// OnReady registers f to be called once clients can connect. It must be called before Run.
func (p *Proxy) OnReady(f func()) { p.ready = f }

// OnSentinels registers f to receive the current sentinels when the configured list is out of date. It
// must be called before Run.
func (p *Proxy) OnSentinels(f func(addrs []string)) {
	if p.member == nil { // a member stores them with its certificate
		p.source.OnSentinels = f
	}
}

// Run starts the proxy, and serves until ctx is done or the proxy cannot continue.
func (p *Proxy) Run(ctx context.Context) error {
	if err := p.Start(); err != nil {
		return err
	}
	if p.ready != nil {
		p.ready()
	}
	return p.serve(ctx)
}

// serve blocks until ctx is done, a new process has taken over, or the server fails. It then shuts the
// proxy down.
func (p *Proxy) serve(ctx context.Context) error {
	select {
	case <-ctx.Done():
		p.linger()
		if p.keeper != nil {
			p.passAddressOn()
		}
		p.engine.Drain()
		return p.Close()
	case <-p.replaced:
		p.engine.Drain()
		return p.Close()
	case err := <-p.expelled:
		return cmp.Or(err, p.Close())
	case <-p.server.Done():
		err := p.server.Wait()
		p.Close()
		return err
	}
}

// Close stops the proxy and waits for its goroutines.
func (p *Proxy) Close() (err error) {
	p.closeOnce.Do(func() {
		p.tasks.Stop()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		err = p.server.Stop(ctx)
		p.tasks.Wait()
		p.memory.Close()
	})
	return err
}

// SetMachine names the raft ID of the sentinel with which this proxy leaves the group. It must be called before Run.
func (p *Proxy) SetMachine(id string) {
	p.source.Member = discovery.MachineMember(id, p.source.Member.Zone)
}

// StoreSentinels names a file in which the proxy keeps the sentinels that it learns, for its next start. The file need
// not be writable. StoreSentinels must be called before Run.
func (p *Proxy) StoreSentinels(file string) { p.source.File = file }
