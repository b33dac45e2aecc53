// Package engine holds the state that all subsystems of a node share: the data, the replication stream,
// the role, the time, and the lock that guards them. It knows neither clients nor commands.
package engine

import (
	"log/slog"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/fitness"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/latency"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/internal/unit"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// State is the shared state of one node. The node embeds it, and each subsystem embeds a pointer to it.
// A field that only one subsystem uses belongs to that subsystem instead.
type State struct {
	// These fields are set before the node starts, and never change.
	Settings *conf.Settings[conf.NodeConfig]
	Log      *slog.Logger
	Tasks    *Tasks
	Started  time.Time
	RunID    string
	Stream   *repl.Stream
	Confirm  *repl.Confirm // how much of the stream the replicas have acknowledged
	Feeds    *repl.Feeds   // the connections of the replicas

	// RefreshFlags makes the node recompute which commands it accepts. A subsystem calls it, with Mu held,
	// after it has changed a reason to refuse commands.
	RefreshFlags func()

	// Any goroutine may read these fields.
	SharedRole role.Snapshot // a copy of Role
	Fitness    fitness.State
	Files      datadir.Ledger // all writes of the snapshot and the state files go through it
	Loading    atomic.Bool    // a file is being loaded, so there is no data to serve; written with Mu held

	Mu enginelock.Lock // the engine lock; guards all fields below, except ClientMemory

	Store *store.Store // loading data replaces the store, so do not keep this pointer
	Unit  unit.Writer
	Role  role.State // only a role change writes it

	// Package groupsetup replicates these fields.
	Site         protocol.Site        // whether the group is a primary or a standby
	Followed     protocol.StreamPoint // up to which a standby has applied its source's stream
	FollowedAt   time.Time            // when Followed was last replicated
	StandbyNeeds uint64               // the offset from which the group's standby may ask for the stream

	// A master learns these fields from the other site.
	SourceMemory  MemoryLimit   // of a standby's source
	ServerDialect types.Dialect // of a server that is the source or the way back
	ServerFields  bool          // that server loads hash fields that expire

	// Package copies sets these fields.
	Hashing  bool // a comparison needs the store's only walk, so automatic snapshots wait
	Disputed bool // the master's data may be wrong, so the backup keeps all older data

	Began   time.Time // when the node began to execute the current batch of requests
	Now     int64     // Began in Unix milliseconds
	DataNow int64     // Unix milliseconds by which the current commands judge expiries; on a replica, the master's time

	CommandTime time.Duration // for how long the commands of clients and of the master have held Mu in all

	InExec      bool  // a transaction is running
	Stopped     bool  // the node executes no more commands
	CronPaused  bool  // DEBUG PAUSE-CRON 1: no periodic work
	PausedUntil int64 // SteadyMilli until which writes, expiry and eviction are paused; 0 if they are not

	Counters     info.Counters
	Latency      latency.Monitor
	ClientMemory atomic.Int64 // bytes used by all clients
}

// MemoryLimit describes the maxmemory of another master.
type MemoryLimit struct {
	Max, Used int64
	Policy    string
}

// Config returns the current configuration. It is safe for concurrent use.
func (s *State) Config() *conf.NodeConfig { return s.Settings.Config() }

// IsPrimary reports whether a master may change the data by itself: for clients, by expiry and by eviction. It is
// false in a standby and in a fenced group. The engine lock is held.
func (s *State) IsPrimary() bool { return s.Site.State == protocol.SitePrimary || !s.Role.Managed }

// PeerDialect returns the dialect of the server that the group follows or keeps as its way back. The engine lock is held.
func (s *State) PeerDialect() types.Dialect {
	if !s.Site.Peer.IsServer() {
		return types.UnknownDialect
	}
	return s.ServerDialect
}

// WithholdCommand keeps the current command from any replicas that are Redis or Valkey. The engine lock is held.
func (s *State) WithholdCommand() {
	if s.Feeds != nil {
		s.Feeds.WithholdCommand()
	}
}

// Uptime reads the clock, and returns the nanoseconds since the node's start.
func (s *State) Uptime() int64 { return int64(time.Since(s.Started)) }

// SteadyMilli reads a clock in milliseconds that cannot be set, and is never 0.
func (s *State) SteadyMilli() int64 { return 1 + time.Since(s.Started).Milliseconds() }

// Publish releases the units written so far to the replicas and the append-only file. The engine lock is held.
func (s *State) Publish() {
	if s.Unit.Publish() {
		s.Stream.Wake()
	}
}

// PublishAndUnlock is like Publish, but releases the engine lock before it wakes the stream's readers.
func (s *State) PublishAndUnlock() {
	wake := s.Unit.Publish()
	s.Mu.Unlock()
	if wake {
		s.Stream.Wake()
	}
}

// NoteLatency passes an event to the latency monitor if it took at least latency-monitor-threshold
// (0: the monitor is off). The engine lock is held.
func (s *State) NoteLatency(event string, took time.Duration) {
	if at := s.Config().LatencyMonitorThreshold; at > 0 && took >= at {
		s.Latency.Add(event, s.Now, took)
	}
}

// StreamEnd returns the point after the last record of the node's own stream. The engine lock is held.
func (s *State) StreamEnd() protocol.StreamPoint {
	p := s.Stream.ResumePoint()
	return protocol.StreamPoint{ID: p.ID, Offset: p.Offset, DB: p.DB, Epoch: p.Epoch}
}
