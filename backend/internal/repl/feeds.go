package repl

import (
	"context"
	"errors"
	"io"
	"iter"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/internal/store/types"
)

// DefaultTimeout is the default of repl-timeout.
const DefaultTimeout = 60 * time.Second

// Source takes snapshots of the node's data for full resyncs.
type Source interface {
	// Snapshot writes the selected part of the data to w as an RDB file. It first takes the engine
	// lock and calls begin once to get the current replication position. The file holds the data as of
	// that moment, and has the position in its AUX fields. A write to w blocks for as long as the
	// slowest replica does. Snapshot stops if w fails, ctx is canceled, or a key could harm an unknown reader.
	Snapshot(ctx context.Context, part Part, reader types.Dialect, begin func() Cut, w io.Writer) error
}

// Part is the part of the data that a snapshot contains (REPLCONF rdb-filter-only).
type Part int

// The kinds of content that a replica can request in a snapshot.
const (
	Whole     Part = iota
	Functions      // only the function libraries
	Nothing        // an RDB file without content
)

// FeedsConfig configures Feeds.
type FeedsConfig struct {
	Stream  *Stream
	Confirm *Confirm
	Source  Source
	Standby StandbySource // may be nil if AllowStandby is never called
	Names   func() Names  // returns this node's identity in its group; may be nil
	// Timeout returns repl-timeout. It is called often.
	Timeout func() time.Duration
	// SyncDelay returns how long a full resync waits for more replicas to share its snapshot
	// (repl-diskless-sync-delay). The second result is the number of waiting replicas at which the
	// resync starts early; 0 means that it always waits the full time.
	SyncDelay func() (limit time.Duration, enough int)
	// Accesses is shared with the replicas. It may be nil.
	Accesses *accesslog.Log
	// Now returns the time by which keys expire, in Unix ms. It may be nil if Accesses is.
	Now func() int64
	// Resumed is called when a replica begins a partial resync. It may be nil, and must not block.
	Resumed func()
	// Reported is called when ReplicaInfo.Files has changed. It may be nil, and must not block.
	Reported func()
	// CutoffFile stores the cutoff. It may be nil if ReviewCutoff is never called.
	CutoffFile CutoffFile
	Dir        string       // directory for the temporary files of full resyncs; "" means os.TempDir
	Log        *slog.Logger // nil: slog.Default()
}

// FeedState is the state of a replica as INFO reports it.
type FeedState string

// The states of a connected replica.
const (
	FeedWait     FeedState = "wait_bgsave" // the replica waits for a snapshot to begin
	FeedSnapshot FeedState = "send_bulk"
	FeedSent     FeedState = "rdb_transmitted" // the replica has its snapshot and wants nothing else
	FeedOnline   FeedState = "online"
)

// ReplicaInfo holds what INFO, ROLE and PROBE print about a replica.
type ReplicaInfo struct {
	IP          string
	Port        int
	State       FeedState
	Offset      uint64        // last acknowledged offset
	Lag         time.Duration // time since the replica's last message
	Reading     bool          // the replica reports that a client's slow read delays its acknowledgements
	Native      bool
	RunID       string
	Incarnation string // "" if its acknowledgements do not count
	Client      any    // the opaque value that the node stored in Hello.Client
	Behind      uint64 // bytes of the stream not yet sent to the replica
	End         func() // disconnects the replica

	NodeID     string
	KnowsFiles bool   // its release sends a Report
	Files      string // its latest Report, if any
	Copy       string // its latest LinkConfig.Copy, if any
}

// Addr returns the replica's address as host:port.
func (r ReplicaInfo) Addr() string { return net.JoinHostPort(r.IP, strconv.Itoa(r.Port)) }

// Feeds is the master side of replication: it serves the replicas of this node.
type Feeds struct {
	Arriving atomic.Int32 // replicas whose PSYNC has been accepted, and that Serve has yet to register

	cfg          FeedsConfig
	ctx          context.Context
	cancel       context.CancelFunc
	group        sync.WaitGroup
	snapshotTurn chan struct{} // semaphore of capacity 1, so that only one full resync writes a snapshot at a time
	refused      atomic.Bool   // see refusalPause

	resyncs resyncLimit

	cutoff     atomic.Pointer[cutoff] // nil if every replica may get the stream
	cutoffTurn chan struct{}          // semaphore of capacity 1, held while the cutoff or its file changes

	flushExpected atomic.Bool // a timer is running that sends pending data to the replicas if Flush is called late (see ExpectFlush)

	full, partialOK, partialErr atomic.Int64 // numbers of full resyncs, accepted partial resyncs and refused partial resyncs

	mu      sync.Mutex
	closed  bool
	older   olderReplicas
	feeds   []*feed     // one per replica; elements are never overwritten, so a copy of the slice can be read without mu
	pending []*transfer // snapshot transfers that have not begun, at most one per Part; new replicas share them

	standbyGroup string  // see AllowStandby
	standbys     []*feed // like feeds; there are several while the standby's former master is still connected
}

// NewFeeds returns the Feeds of a node. The caller closes it.
func NewFeeds(cfg FeedsConfig) *Feeds {
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	if cfg.Timeout == nil {
		cfg.Timeout = func() time.Duration { return DefaultTimeout }
	}
	if cfg.Names == nil {
		cfg.Names = func() Names { return Names{} }
	}
	if cfg.SyncDelay == nil {
		cfg.SyncDelay = func() (time.Duration, int) { return 0, 0 }
	}
	m := &Feeds{cfg: cfg, snapshotTurn: make(chan struct{}, 1), cutoffTurn: make(chan struct{}, 1)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	cfg.Stream.ackedByAll = m.ackedByAll
	return m
}

// Serve takes over the connection of a replica that has sent PSYNC, or SYNC (hello.Old). unread has
// the bytes that the replica sent after that. Serve returns at once.
func (m *Feeds) Serve(conn net.Conn, unread []byte, hello Hello, q Request) {
	f := newFeed(m, conn, hello)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || hello.Standby != "" && hello.Standby != m.standbyGroup {
		f.conn.Close()
		return
	}
	// Register the replica before its goroutine reads the replication history. If the history changes
	// afterward, the DropAll that follows the change then disconnects this replica too.
	if hello.Standby == "" {
		f.holder = m.cfg.Confirm.Join(hello.Incarnation)
		f.holder.RunID, f.holder.Addr = hello.RunID, f.name()
		m.feeds = append(m.feeds, f)
	} else {
		f.holder = NewConfirm(nil).Join("") // records the acknowledgements, which confirm nothing
		f.hello.Names = Names{}             // they belong to another group
		m.standbys = append(m.standbys, f)
	}
	m.group.Go(func() { f.run(unread, q) })
}

func (m *Feeds) remove(f *feed) {
	f.holder.Leave() // stop counting the replica's acknowledgements before removing it from m.feeds, where a reconnect looks for a connection that still counts
	m.mu.Lock()
	if i := slices.Index(m.feeds, f); i >= 0 {
		m.feeds = slices.Delete(slices.Clone(m.feeds), i, i+1)
	}
	m.standbys = slices.DeleteFunc(m.standbys, func(other *feed) bool { return other == f })
	m.mu.Unlock()
}

// DropAll disconnects every replica after this node's replication history or role has changed, so that
// the replicas reconnect and learn of the change. The argument is logged as the reason.
func (m *Feeds) DropAll(why string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range slices.Concat(m.feeds, m.standbys) {
		f.end(errors.New(why))
	}
}

// TimeoutChanged applies a new repl-timeout to reads and writes in progress, which would otherwise keep
// their old deadline.
func (m *Feeds) TimeoutChanged(limit time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range slices.Concat(m.feeds, m.standbys) {
		by := time.Now().Add(limit + keepalivePeriod)
		_ = f.conn.SetWriteDeadline(by)
		if !f.hello.Old {
			_ = f.conn.SetReadDeadline(by)
		}
	}
}

// DropUser disconnects the replicas that logged in as a user who was deleted.
func (m *Feeds) DropUser(user string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range slices.Concat(m.feeds, m.standbys) {
		if f.hello.User == user {
			f.end(errors.New("the replica's ACL user was deleted"))
		}
	}
}

// Replicas lists the replicas, the oldest connection first.
func (m *Feeds) Replicas() []ReplicaInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	list, end := make([]ReplicaInfo, len(m.feeds)), m.cfg.Stream.Published()
	for i, f := range m.feeds {
		list[i] = f.info(end)
	}
	return list
}

// all returns the connections of all current replicas. The caller may read the slice without the lock.
func (m *Feeds) all() []*feed {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.feeds
}

// Acknowledged yields the run ID and the acknowledged offset of each online replica that is a Holdfast
// node.
func (m *Feeds) Acknowledged() iter.Seq2[string, uint64] {
	return func(yield func(string, uint64) bool) {
		for _, f := range m.all() {
			if f.hello.RunID != "" && *f.state.Load() == FeedOnline && !yield(f.hello.RunID, f.holder.Acked()) {
				return
			}
		}
	}
}

// Any reports whether there are replicas or a standby.
func (m *Feeds) Any() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.feeds)+len(m.standbys) > 0
}

// KnowSetup reports whether all Holdfast replicas understand the stream records that replicate
// scripts, users and settings. A plain Redis replica is ignored: it skips those records and never
// becomes the group's master.
func (m *Feeds) KnowSetup() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(m.feeds, func(f *feed) bool { return f.hello.Native && f.hello.Setup == "" })
}

// KnowSaves reports whether all Holdfast replicas support group-wide ACL SAVE and CONFIG REWRITE
// (protocol.CapSaves).
func (m *Feeds) KnowSaves() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.ContainsFunc(m.feeds, func(f *feed) bool { return f.hello.Native && !f.hello.KnowsSaves })
}

// Behind returns how many bytes of the stream the slowest replica has yet to read.
func (m *Feeds) Behind() (most uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	end := m.cfg.Stream.Published()
	for _, f := range m.feeds {
		most = max(most, f.behind(end))
	}
	return most
}

// FeedStats counts the replies to PSYNC: INFO prints them as sync_full, sync_partial_ok and
// sync_partial_err. Full counts every replica, also those that share a snapshot.
type FeedStats struct{ Full, PartialOK, PartialErr int64 }

// Stats returns the numbers of full and partial resyncs since startup or the last ResetStats.
func (m *Feeds) Stats() FeedStats {
	return FeedStats{m.full.Load(), m.partialOK.Load(), m.partialErr.Load()}
}

// ResetStats sets the counters of full and partial resyncs to 0.
func (m *Feeds) ResetStats() {
	m.full.Store(0)
	m.partialOK.Store(0)
	m.partialErr.Store(0)
}

// Close disconnects every replica and waits until their goroutines have ended.
func (m *Feeds) Close() {
	m.mu.Lock()
	m.closed = true
	m.mu.Unlock()
	m.cancel()
	m.group.Wait()
}
