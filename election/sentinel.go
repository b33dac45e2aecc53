package election

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/netio"
	"holdfast/backend/netio/admin"
	"holdfast/backend/netio/process"
	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/discovery"
	"holdfast/election/internal/events"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
	"holdfast/election/internal/history"
	"holdfast/election/internal/localconf"
	"holdfast/election/internal/metrics"
	"holdfast/election/internal/scripts"
	"holdfast/election/topology"
)

// Sentinel monitors groups of nodes as one member of a raft cluster. Create it with New, and start it with
// Run or Start.
type Sentinel struct {
	cfg      *conf.SentinelConfig                // configuration at startup
	settings *conf.Settings[conf.SentinelConfig] // current configuration, including runtime changes
	users    *acl.Users
	replaced atomic.Value // see api.Options.Replaced
	file     *localconf.File
	log      *slog.Logger
	network  consensus.Network       // raft without sockets, for tests
	wrapRaft func(proposer) proposer // for tests: intercepts the loop's calls to raft

	tls tlsContexts

	discovery *discovery.Agent               // nil if the sentinel has a member list
	monitors  atomic.Pointer[[]conf.Monitor] // the groups in the configuration file, as last read

	reread      atomic.Pointer[conf.SentinelConfig] // the configuration as of the last reload; nil before the first
	firstTables sync.Map                            // each group's conf.Monitor as it was first read, by name

	id      string // raft member ID
	runID   string // the reply to SENTINEL MYID; saved in the data directory
	started time.Time

	damage   atomic.Pointer[consensus.DamageError] // set while the sentinel waits for its repair
	repaired bool                                  // this process has set its raft log aside, and the others list it as a member
	setAside []conf.DamagedFile                    // as of the start

	failure    atomic.Uint32          // bits of SENTINEL SIMULATE-FAILURE
	leaderless atomic.Pointer[string] // explains why there is no leader; empty if there is one

	events  *events.Bus
	scripts *scripts.Runner
	history *history.Log
	machine *fsm.Machine
	raft    *consensus.Node
	loop    *loop
	server  *api.Server
	admin   *admin.Server // nil means there is no admin address

	ready    func()        // optional; called once clients can connect
	running  chan struct{} // closed when Start has succeeded
	stopped  chan struct{} // closed by Close, or by SHUTDOWN
	stopOnce sync.Once
	why      error    // the error that Run returns; set before stopped is closed
	closers  []func() // run by Close, the last one first
}

// New validates the configuration and returns a Sentinel. It opens no files or sockets.
func New(settings *conf.Settings[conf.SentinelConfig], log *slog.Logger) (*Sentinel, error) {
	cfg := settings.Config()
	s := &Sentinel{cfg: cfg, settings: settings, log: log, id: cfg.Raft.ID, started: time.Now(), running: make(chan struct{}), stopped: make(chan struct{})}
	s.file = localconf.New(settings, func() *group.State { return s.machine.State() }, func() []consensus.Member { return s.raft.Members() })
	s.monitors.Store(&cfg.Monitors)
	if cfg.Discovery != nil {
		return s, nil // Start chooses the raft ID and address
	}
	rc := s.raftConfig()
	if err := rc.Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// Start opens the ports and the raft log, and starts monitoring. On error it leaves nothing open. Unlike Run,
// it does not wait for the repair of a damaged raft log.
func (s *Sentinel) Start() error { return s.finishStart(s.start()) }

func (s *Sentinel) finishStart(err error) error {
	if err != nil {
		s.Close()
		return err
	}
	close(s.running)
	return nil
}

func (s *Sentinel) start() error {
	s.announce()
	err := s.loadTLS()
	if err != nil {
		return fmt.Errorf("sentinel: %w", err)
	}
	if s.users, err = localconf.Users(s.cfg).Start(s.log); err != nil {
		return err
	}
	localconf.WarnOfLockout(s.settings.Config(), s.users, s.log)
	s.warnOfOpenPorts()
	if err := scripts.CheckAll(s.file.Name(), s.cfg.Monitors); err != nil { // not fatal: a broken notification or reconfiguration script must not prevent monitoring
		s.log.Warn("A script will not be called: " + err.Error())
	}
	if s.runID, err = loadRunID(s.cfg.Dir); err != nil {
		return err
	}
	if err := s.openDiscovery(); err != nil {
		return err
	}
	if err := checkRaftPort(s.settings.Config(), s.users, s.cfg.Raft.Listen); err != nil {
		return fmt.Errorf("sentinel: %w", err)
	}
	s.events = events.New(s.log, s.runID)
	s.scripts = scripts.New(s.log, s.events, s.cfg.Monitors)
	s.closers = append(s.closers, s.scripts.Close)
	s.history = history.Open(s.cfg.Dir, s.log)
	s.closers = append(s.closers, s.history.Close)
	s.machine = fsm.New(s.events, s.history)
	if s.server, err = s.listen(); err != nil {
		return err
	}
	s.closers = append(s.closers, s.server.Close)
	if s.raft, err = consensus.Open(s.raftConfig(), s.machine); err != nil {
		return netio.Advised(err)
	}
	s.closers = append(s.closers, func() {
		if err := s.raft.Close(); err != nil {
			s.log.Warn(err.Error())
		}
	})
	s.setAside = conf.DamagedFiles(s.cfg.Dir)
	s.settings.BeginOutline()
	s.loop = newLoop(s)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.loop.run(ctx) })
	running.Go(func() { s.tls.inventory.Watch(ctx) })
	s.closers = append(s.closers, func() { cancel(); running.Wait() })
	return s.serve()
}

// listen opens the client port. Connections wait there until serve is called.
func (s *Sentinel) listen() (*api.Server, error) {
	return api.Listen(api.Options{
		ID: s.id, RunID: s.runID, Started: s.started, Stopped: s.stopped, Log: s.log,
		Settings: s.settings, File: s.file, TLS: s.tls.inward, GroupTLS: s.tls.group.LinksAndJoins(), CA: s.tls.group.CA, Users: s.users, Replaced: &s.replaced, Discovery: s.discovery,
		Machine: s.machine, Events: s.events, Scripts: s.scripts, History: s.history,
	})
}

// serve starts the admin endpoint and begins to accept clients.
func (s *Sentinel) serve() (err error) {
	m := &metrics.Source{Local: local{s}, Raft: s.raft, Machine: s.machine, History: s.history, Damaged: s.damagedFiles}
	write := func(to admin.Metrics) {
		m.Write(to)
		to.Certificates(&s.tls.inventory)
	}
	s.admin, err = admin.Start(admin.Options{Addr: s.cfg.Admin, Part: "sentinel", Metrics: admin.Collect(write), Health: m.Health, Ready: s.checkReady, Log: s.log})
	if err != nil {
		return err
	}
	s.closers = append(s.closers, s.admin.Close)
	s.server.Serve(api.Sentinel{Local: local{s}, Leader: leader{s.loop}, Raft: s.raft, AdminAddr: s.admin.Addr()})
	s.log.Info(fmt.Sprintf("Sentinel ID is %s", s.runID))
	return nil
}

// announce logs the startup banner in Redis's format.
func (s *Sentinel) announce() {
	s.log.Info("oO0OoO0OoO0Oo Holdfast is starting oO0OoO0OoO0Oo")
	s.log.Info(fmt.Sprintf("Redis version=%s, Holdfast version=%s, bits=%d, pid=%d, just started", conf.NewestRedisVersion, conf.Version, strconv.IntSize, os.Getpid()))
	if s.file.Path != "" {
		s.log.Info("Configuration loaded")
	}
	s.log.Info(fmt.Sprintf("Running mode=sentinel, port=%d.", s.cfg.Port))
}

// OnReady registers f to be called once clients can connect. It must be called before Run.
func (s *Sentinel) OnReady(f func()) { s.ready = f }

// Run starts the sentinel and serves until ctx is canceled, Close is called, or a client sends
// SHUTDOWN. If the sentinel is the raft leader, it transfers leadership before it stops.
func (s *Sentinel) Run(ctx context.Context) error {
	if err := s.finishStart(s.startOrRepair(ctx)); errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	if err := s.join(ctx); err != nil {
		s.Close()
		return err
	}
	if s.ready != nil {
		s.ready()
	}
	select {
	case <-ctx.Done():
	case <-s.stopped:
	}
	s.resign()
	s.Close()
	if s.why == nil && !process.Orphaned() {
		s.sendFarewell()
	}
	return s.why
}

// Close stops everything the sentinel started and returns when it has ended.
func (s *Sentinel) Close() error {
	s.shutdown()
	s.closeAll()
	return nil
}

func (s *Sentinel) closeAll() {
	for i := len(s.closers) - 1; i >= 0; i-- {
		s.closers[i]()
	}
	s.closers = nil
}

// shutdown ends Run.
func (s *Sentinel) shutdown() { s.endWith(nil) }

// endWith makes Run stop and return the given error. Only the first call has an effect.
func (s *Sentinel) endWith(why error) {
	s.stopOnce.Do(func() { s.why = why; close(s.stopped) })
}

// Addr returns the address of the client port.
func (s *Sentinel) Addr() string { return s.server.Addr() }

// Topology returns a group's master, replicas and epoch according to the raft entries that this
// sentinel has applied. It returns nil if the group has no topology yet.
func (s *Sentinel) Topology(group string) *topology.Topology { return s.machine.Watch(group).Current() }

func (s *Sentinel) raftConfig() consensus.Config {
	r := s.cfg.Raft
	c := consensus.Config{
		ID: r.ID, Addr: r.Advertise, Listen: r.Listen, Join: s.cfg.Join != "" || s.repaired, Single: r.Single, Dir: s.cfg.Dir, Timeout: r.Timeout, TLS: s.tls.raft,
		Passwords: s.raftPasswords, Foundings: s.foundings, Fail: s.endWith, Logger: s.log, Network: s.network, NoSync: s.network != nil,
	}
	c.Departed = func(id string) bool { return s.machine.State().HasDeparted(id) }
	if s.discovery != nil {
		c.Join, c.Discovery = len(r.Members) == 0, s.discovery.Greeting
	}
	for _, m := range r.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Addr: m.Addr})
	}
	return c
}

// announced returns the address at which clients and other sentinels reach this one: announce-ip and
// announce-port. By default it is the host of its raft address, which the others are known to reach, with
// the port that it listens on. Sentinels that use TLS between each other announce their TLS port.
func (s *Sentinel) announced() string {
	now := s.settings.Config()
	host, port := now.AnnounceIP, now.AnnouncePort
	if host == "" {
		host = s.raftHost()
	}
	if port == 0 {
		port = s.server.Port()
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func (s *Sentinel) raftHost() string {
	at := s.cfg.Raft.Advertise
	for _, m := range s.cfg.Raft.Members {
		if at == "" && m.ID == s.id {
			at = m.Addr
		}
	}
	host, _, err := net.SplitHostPort(at)
	if err != nil || host == "" {
		return "127.0.0.1"
	}
	return host
}

// loadRunID returns the ID that this sentinel keeps over restarts, made at its first start.
func loadRunID(dir string) (string, error) {
	path := filepath.Join(dir, "sentinel-id")
	text, err := conf.ReadText(path)
	if id := strings.TrimSpace(text); err == nil && len(id) == 40 && strings.Trim(id, "0123456789abcdef") == "" {
		return id, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("sentinel: cannot read this sentinel's id: %w", err)
	}
	id := randomID()
	if err := conf.WriteAtomic(path, []byte(id+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("sentinel: cannot save this sentinel's id: %w", err)
	}
	return id, nil
}

// randomID returns 40 hexadecimal digits, as Redis's run IDs.
func randomID() string {
	var b [20]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
