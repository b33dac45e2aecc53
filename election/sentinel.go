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
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/history"
	"holdfast/election/topology"
)

// Sentinel is one sentinel. New makes it, Run runs it until its context ends,
// Close stops it.
type Sentinel struct {
	cfg      *conf.SentinelConfig                // as at the start
	settings *conf.Settings[conf.SentinelConfig] // with the changes of SENTINEL CONFIG SET: the log's level, the announced address, the login at sentinels
	users    *acl.Users
	file     *file
	log      *slog.Logger
	network  *consensus.Network      // raft without sockets, for tests
	wrapRaft func(proposer) proposer // for tests: stands between the loop and raft

	tls tlsContexts

	id      string // among the raft members
	runID   string // what SENTINEL MYID answers; kept in dir
	started time.Time

	failure    atomic.Uint32          // bits of SENTINEL SIMULATE-FAILURE
	leaderless atomic.Pointer[string] // see whyLeaderless

	events  *events
	scripts *scripts
	history *history.Log
	machine *machine
	raft    *consensus.Node
	loop    *loop
	server  *server
	admin   *admin.Server // nil: there is no admin address

	ready    func()        // called when the sentinel serves; nil: nobody waits for that
	stopped  chan struct{} // closed by Close, or by SHUTDOWN
	stopOnce sync.Once
	why      error    // of a sentinel that ended by itself; set before stopped is closed
	closers  []func() // run by Close, the last one first
}

// New makes a sentinel of its configuration. It opens nothing; an error says
// what is wrong with the configuration.
func New(settings *conf.Settings[conf.SentinelConfig], log *slog.Logger) (*Sentinel, error) {
	cfg := settings.Config()
	s := &Sentinel{cfg: cfg, settings: settings, file: &file{path: settings.File()}, log: log, id: cfg.Raft.ID, started: time.Now(), stopped: make(chan struct{})}
	rc := s.raftConfig()
	if err := rc.Validate(); err != nil {
		return nil, err
	}
	return s, nil
}

// Start opens the ports and the log and begins to watch. After an error nothing
// is left open.
func (s *Sentinel) Start() error {
	if err := s.start(); err != nil {
		s.Close()
		return err
	}
	return nil
}

func (s *Sentinel) start() error {
	s.announce()
	err := s.loadTLS()
	if err != nil {
		return fmt.Errorf("sentinel: %w", err)
	}
	if s.users, err = usersIn(s.cfg).Start(s.log); err != nil {
		return err
	}
	s.warnOfLockout()
	if err := s.checkScripts(s.cfg.Monitors); err != nil { // a master without a sentinel would be worse
		s.log.Warn("A script will not be called: " + err.Error())
	}
	if s.runID, err = loadRunID(s.cfg.Dir); err != nil {
		return err
	}
	s.events = newEvents(s.log, s.runID)
	s.scripts = newScripts(s.log, s.events, s.cfg.Monitors)
	s.closers = append(s.closers, s.scripts.queue.Close)
	s.history = history.Open(s.cfg.Dir, s.log)
	s.closers = append(s.closers, s.history.Close)
	s.machine = newMachine(s.events, s.history)
	if s.server, err = listen(s); err != nil {
		return err
	}
	s.closers = append(s.closers, s.server.close)
	if s.raft, err = consensus.Open(s.raftConfig(), s.machine); err != nil {
		return netio.Advised(err)
	}
	s.closers = append(s.closers, func() {
		if err := s.raft.Close(); err != nil {
			s.log.Warn(err.Error())
		}
	})
	s.loop = newLoop(s)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); s.loop.run(ctx) }()
	s.closers = append(s.closers, func() { cancel(); <-done })
	if s.admin, err = s.startAdmin(); err != nil {
		return err
	}
	s.closers = append(s.closers, s.admin.Close)
	s.server.serve()
	s.log.Info(fmt.Sprintf("Sentinel ID is %s", s.runID))
	return nil
}

// announce logs in Redis's words what is starting.
func (s *Sentinel) announce() {
	s.log.Info("oO0OoO0OoO0Oo Holdfast is starting oO0OoO0OoO0Oo")
	s.log.Info(fmt.Sprintf("Redis version=%s, Holdfast version=%s, bits=%d, pid=%d, just started", conf.RedisVersion, conf.Version, strconv.IntSize, os.Getpid()))
	if s.file.path != "" {
		s.log.Info("Configuration loaded")
	}
	s.log.Info(fmt.Sprintf("Running mode=sentinel, port=%d.", s.cfg.Port))
}

// OnReady has f called once clients can connect. It must be called before Run.
func (s *Sentinel) OnReady(f func()) { s.ready = f }

// Run starts the sentinel and serves until ctx ends, Close, or SHUTDOWN. A
// leader hands its leadership over before it goes.
func (s *Sentinel) Run(ctx context.Context) error {
	if err := s.Start(); err != nil {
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
	if err := s.raft.StepDown(); err != nil {
		s.log.Info("No other sentinel took over the lead: " + err.Error())
	}
	s.Close()
	return s.why
}

// Close stops everything the sentinel started and returns when it has ended.
func (s *Sentinel) Close() error {
	s.shutdown()
	for i := len(s.closers) - 1; i >= 0; i-- {
		s.closers[i]()
	}
	s.closers = nil
	return nil
}

// shutdown ends Run.
func (s *Sentinel) shutdown() { s.endWith(nil) }

// endWith ends Run, which returns the error.
func (s *Sentinel) endWith(why error) {
	s.stopOnce.Do(func() { s.why = why; close(s.stopped) })
}

// Addr is the address of the client port.
func (s *Sentinel) Addr() string { return s.server.addr() }

// Topology is the newest committed topology of a group as this sentinel has
// applied it, nil before the first.
func (s *Sentinel) Topology(group string) *topology.Topology { return s.machine.watch(group).Current() }

func (s *Sentinel) raftConfig() consensus.Config {
	r := s.cfg.Raft
	c := consensus.Config{
		ID: r.ID, Addr: r.Advertise, Listen: r.Listen, Join: s.cfg.Join != "", Single: r.Single, Dir: s.cfg.Dir, Timeout: r.Timeout, TLS: s.tls.raft,
		Foundings: s.foundings, Logger: s.log, Network: s.network, NoSync: s.network != nil,
	}
	for _, m := range r.Members {
		c.Members = append(c.Members, consensus.Member{ID: m.ID, Addr: m.Addr})
	}
	return c
}

// announced is the address at which clients and other sentinels reach this one: announce-ip and
// announce-port. By default it is the host of its raft address, which the others are known to
// reach, with the port that it listens on. Sentinels that use TLS between each other announce
// their TLS port.
func (s *Sentinel) announced() string {
	now := s.settings.Config()
	host, port := now.AnnounceIP, now.AnnouncePort
	if host == "" {
		host = s.raftHost()
	}
	if port == 0 {
		port = s.server.port()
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

// loadRunID returns the id that this sentinel keeps over restarts, made at its
// first start.
func loadRunID(dir string) (string, error) {
	path := filepath.Join(dir, "sentinel-id")
	b, err := os.ReadFile(path)
	if id := strings.TrimSpace(string(b)); err == nil && len(id) == 40 {
		return id, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("sentinel: cannot read this sentinel's id: %w", err)
	}
	id := randomID()
	if err := conf.WriteAtomic(path, []byte(id+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("sentinel: cannot keep this sentinel's id: %w", err)
	}
	return id, nil
}

// randomID is 40 hexadecimal digits, as Redis's run ids.
func randomID() string {
	var b [20]byte
	rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}
