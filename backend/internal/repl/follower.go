package repl

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"

	"holdfast/backend/internal/repl/accesslog"
	"holdfast/backend/internal/repl/dataclock"
)

// ResumePoint is the replication position of a node's data, from which it asks to continue.
type ResumePoint struct {
	ID     string
	Offset uint64
	DB     int // database that the stream has selected at Offset
	Epoch  uint64
	Unfit  bool // the node's data does not correspond to ID and Offset, so a full resync is required
}

// Master describes the node at the other end of a Link.
type Master struct {
	Addr   string
	Native bool   // the master is a Holdfast node: it accepted REPLCONF holdfast, which Redis does not
	RunID  string // set only for a Holdfast (native) master
	Epoch  uint64 // epoch of a Holdfast master's data at the time of the handshake
	// History holds the replication IDs and epochs that a Holdfast master sent in the handshake, or
	// nil if it sent none.
	History *History
	Lineage string // of the master's data (protocol.DataSet); "" if it does not report one
	// SavesFrom is the lowest serial number of an ACL SAVE that is still current. It is 0 for a master of 0.3.0.
	SavesFrom int64

	KnowsProgress bool   // the master supports progress reports and group membership checks (protocol.CapProgress)
	KnowsMachines bool   // the master takes REPLCONF READING (protocol.CapMachines)
	KnowsAccesses bool   // the master exchanges REPLCONF ACCESSES (capAccesses)
	Group         string // ID of the master's group; "" if it has no group, or does not report it (KnowsProgress is false)
}

// Sync describes the snapshot of a full resync.
type Sync struct {
	Master Master
	ID     string
	Offset uint64
	Size   int64 // bytes; −1 if the master does not say
}

// Follower is the replica's data set, which a Link keeps in sync with the master. The Link calls it
// from one goroutine.
type Follower interface {
	// ResumePoint returns the replication ID and offset to request in PSYNC. It is called before each
	// handshake with the master.
	ResumePoint() ResumePoint
	// Rewind is called before PSYNC if the master is a Holdfast node. It may roll back the latest
	// writes if the master does not have them, so that a partial resync becomes possible. It must
	// return promptly when ctx ends. An error ends the connection.
	Rewind(ctx context.Context, m Master) error
	// Continue is called when the master accepts a partial resync. id is the master's replication ID,
	// to be passed to Stream.Continue. An error ends the connection.
	Continue(m Master, id string) error
	// Load reads a snapshot from rdb while the old data stays in use. It must read exactly to the
	// snapshot's end, and return promptly when a read fails or ctx ends. To refuse the resync, it
	// returns an error without reading. After any error other than a connection failure, the Link
	// waits longer before it reconnects.
	Load(ctx context.Context, sync Sync, rdb io.Reader) (Loaded, error)
	// Apply executes b under the engine lock and appends it to this node's own Stream. It returns when
	// b may be acknowledged. An error ends the connection, and nothing of b is acknowledged. If only
	// part of b was applied, ResumePoint must set Unfit from then on, to force a full resync.
	Apply(b *Batch) error
	// Durable returns the offset up to which the data is on disk. ok is false if the node writes
	// nothing to disk. The last result is true if only data on disk may be acknowledged
	// (write-acks-durable).
	Durable() (pos uint64, ok, must bool)
	// Followed reports whether this node has replicas of its own.
	Followed() bool
}

// Loaded is a snapshot that a replica has received but not installed yet. Unless the Link has been
// stopped, it calls Adopt to install the snapshot. It then calls Finish if the snapshot was installed,
// and Discard otherwise.
type Loaded struct {
	// Adopt replaces the node's old data with the snapshot. Link.Stop waits for it, so it has to be
	// quick.
	Adopt func() error
	// Finish does the slow work that remains after Adopt has installed the snapshot. Link.Stop neither
	// interrupts Finish nor waits for it, so the snapshot is not wasted if the node switches to
	// another master. Finish may be nil.
	Finish func() error
	// Discard frees a snapshot that was not adopted.
	Discard func()
	// Incomplete means that Load did not read the whole snapshot. In that case Adopt only drops the
	// old data, to make room for the next full resync, and Finish returns an error.
	Incomplete bool
	// Spool, if set, takes the stream that arrives until the Follower has caught up after Finish. After Adopt,
	// the Link closes it.
	Spool Spool
}

// LinkConfig says which master to follow, and how.
type LinkConfig struct {
	Addr  string // host:port of the master
	Group string // ID of the group that a Holdfast master must belong to; "" accepts any
	Epoch uint64 // epoch for which the sentinels have named the master; 0 without sentinels
	// Login returns the credentials for the master. It is called on each connection attempt, so that
	// CONFIG SET takes effect. An empty user means the default user. If the password is empty or Login
	// is nil, no AUTH is sent.
	Login    func() (user, password string)
	Follower Follower
	Clock    *dataclock.Clock // is kept at the master's time; may be nil
	// After is the Done channel of this node's previous Link, which may still be loading a snapshot.
	// The new Link connects only after the channel is closed. It is nil if there was no previous Link.
	After <-chan struct{}

	// Announce returns the address at which clients reach this replica, which is sent to the master on
	// each connection attempt. If ip is empty, the master uses the source address of the connection.
	// If Announce is nil, no address is announced.
	Announce func() (ip string, port int)
	// RunID is this process's run ID, which is sent to the master.
	RunID string
	// Names returns this replica's identity in its group. It is called on each connection attempt.
	Names func() Names
	// Renew is called when the master rejects this replica's identity, with the master's reason. It generates a new
	// incarnation and, if all is true, a new node ID too. If Renew is nil, the replica keeps its identity.
	Renew func(all bool, why string)

	// Setup reports whether this replica has all the scripts, users and settings that its group
	// shares. It is called on each connection attempt. It is nil if the replica does not support their
	// replication.
	Setup func() Setup
	Files Files   // nil outside a group
	Copy  *Report // the replica's part in comparisons; nil outside a group

	// Accesses is shared with a Holdfast master. It may be nil.
	Accesses *accesslog.Log

	// Timeout returns repl-timeout: the link disconnects if the master is silent for that long. It is
	// called often, so that CONFIG SET takes effect.
	Timeout func() time.Duration
	// RetryMin and RetryMax bound the pause between two connection attempts, which doubles each time.
	// RetryMin defaults to 100 ms, and RetryMax is raised to at least RetryMin.
	RetryMin, RetryMax time.Duration
	// Dial opens the connection, with TLS if that is wanted. nil: plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// TakeOver is set during the FAILOVER command, when the node at Addr is a replica of this node and
	// is to become its master. The first PSYNC then carries the FAILOVER option, and TakeOver is
	// called with whether it was accepted. After that the Link behaves like any other.
	TakeOver func(accepted bool)
	// Standby is set if this node is the master of another group, rather than a replica.
	Standby *StandbyConfig
	// MaxUnit is the maximum size in bytes of one command or transaction in the stream; 0 means 16
	// GiB. It must be generous, because all writes of a script form one transaction. It only keeps a
	// peer that sends garbage from filling the memory.
	MaxUnit int
	// Memory is called before the Link makes a large allocation. If it returns an error, the
	// connection ends. If Memory is nil, allocations are not checked.
	Memory func(bytes int64) error
	Log    *slog.Logger // nil: slog.Default()
}

// LinkState is the state of a Link as ROLE reports it.
type LinkState string

// The states of a link.
const (
	LinkConnect    LinkState = "connect"    // the link waits for the next attempt
	LinkConnecting LinkState = "connecting" // dialling
	LinkHandshake  LinkState = "handshake"
	LinkSync       LinkState = "sync" // receiving a snapshot
	LinkConnected  LinkState = "connected"
)

// LinkStatus describes a replica's connection to its master, for INFO and ROLE.
type LinkStatus struct {
	State     LinkState
	Master    Master
	LastIO    time.Time // last I/O on the current connection; zero if there is none
	LastInput time.Time // when the master last sent something, on any connection; zero if never
	Since     time.Time // start of the current connection; zero if there is none
	LocalAddr string    // local address of the current connection
	DownSince time.Time // since when the connection to the master has been down; zero while connected
	SyncTotal int64     // size of the snapshot that is being received, bytes; −1: unknown
	SyncRead  int64     // bytes of the snapshot received so far
	SyncIO    time.Time // time of the last received byte
	Offset    uint64    // stream offset read so far (slave_read_repl_offset in INFO)
	LastError string    // why the last connection to the master, or the last attempt to connect, ended
	Refusal   string    // why this replica could not load the master's snapshot or apply its commands; "" after recovery
	Stranger  bool      // the last connection attempt reached a master that belongs to another group
	Stalled   bool      // replication is stuck on commands that this replica could not apply, rather than on a snapshot
}

func (c *LinkConfig) fill() {
	if c.Timeout == nil {
		c.Timeout = func() time.Duration { return DefaultTimeout }
	}
	if c.Clock == nil {
		c.Clock = new(dataclock.Clock)
	}
	if c.Names == nil {
		c.Names = func() Names { return Names{} }
	}
	if c.Announce == nil {
		c.Announce = func() (string, int) { return "", 0 }
	}
	if c.RetryMin <= 0 {
		c.RetryMin = 100 * time.Millisecond
	}
	c.RetryMax = max(c.RetryMax, c.RetryMin)
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	if c.Memory == nil {
		c.Memory = func(int64) error { return nil }
	}
	if c.MaxUnit <= 0 {
		c.MaxUnit = 16 << 30
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
}
