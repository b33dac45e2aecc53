package repl

import (
	"context"
	"io"
	"log/slog"
	"net"
	"time"
)

// ResumePoint is where a node's data stands in a replication history, and from where it wants to
// continue.
type ResumePoint struct {
	ID     string
	Offset uint64
	DB     int // database that is selected there
	Epoch  uint64
	Unfit  bool // the data is not that of this point, so only a full resync helps
}

// Master describes the node at the other end of a Link.
type Master struct {
	Addr   string
	Native bool   // it has answered REPLCONF holdfast, which a plain Redis does not
	RunID  string // of a native master
	Epoch  uint64 // data epoch of a native master when the link was made
	// History is the history of a native master when the link was made; nil if the master did not
	// send it.
	History *History

	KnowsProgress bool   // it has protocol.CapProgress
	Group         string // id of the group of such a master; "": it has none
}

// Sync describes the snapshot of a full resync.
type Sync struct {
	Master Master
	ID     string
	Offset uint64
	Size   int64 // bytes; −1 if the master does not say
}

// Follower is the data that a Link keeps equal to its master's. The Link calls it from one
// goroutine.
type Follower interface {
	// ResumePoint returns the point from which to continue. It is called before each handshake.
	ResumePoint() ResumePoint
	// Rewind is called before PSYNC if the master is native. It may discard the end of the data
	// that the master does not have, so that the master can continue from ResumePoint. It returns
	// soon when ctx ends. An error ends the connection.
	Rewind(ctx context.Context, m Master) error
	// Continue is called when the master continues its stream from ResumePoint, under the given id
	// (Stream.Continue). An error ends the connection.
	Continue(m Master, id string) error
	// Load reads a snapshot from rdb while the old data stays in use. It must read exactly to the
	// snapshot's end, and return soon when rdb fails or ctx ends. An error before the first read
	// refuses the resync. After an error that is not the connection's, the link backs off.
	Load(ctx context.Context, sync Sync, rdb io.Reader) (Loaded, error)
	// Apply executes b under the engine lock and relays it into the Stream. It returns when b may
	// be acknowledged. An error ends the connection, and nothing of b is acknowledged. If a part of
	// b was applied, ResumePoint has to be Unfit from then on.
	Apply(b *Batch) error
	// Durable returns the offset up to which the data is on disk. ok is false if the node writes
	// nothing to disk. With must, only durable data may be acknowledged (write-acks-durable).
	Durable() (pos uint64, ok, must bool)
	// Followed reports whether this node has replicas of its own.
	Followed() bool
}

// Loaded is a snapshot that was received and is not in use yet. The link calls Adopt, unless it was
// stopped, and then either Finish or Discard.
type Loaded struct {
	// Adopt gives up the old data. Stop waits for it, so it has to be quick.
	Adopt func() error
	// Finish does the slow rest after a successful Adopt. Stop neither interrupts it nor waits for it,
	// so a change of master does not waste the snapshot. It may be nil.
	Finish func() error
	// Discard frees a snapshot that was not adopted.
	Discard func()
	// Incomplete means that Load did not read the whole snapshot. Adopt only makes room for the next
	// one, and Finish returns an error.
	Incomplete bool
}

// LinkConfig says which master to follow, and how.
type LinkConfig struct {
	Addr  string // host:port of the master
	Group string // id of the group that a native master must belong to; "": any
	// Login returns as whom to log in. It is called at each attempt, so that CONFIG SET takes
	// effect. Without a password the link sends no AUTH; without a user it means the default one.
	// nil: no AUTH.
	Login    func() (user, password string)
	Follower Follower
	// After is the Done of the Follower's previous link, which may still be loading a snapshot. The
	// link connects only when it is closed. nil: there was none.
	After <-chan struct{}

	// Announce returns where clients find the follower. It is called at each attempt. Without an ip
	// that is the address from which the follower connects. nil: nowhere.
	Announce func() (ip string, port int)
	// Told to the master.
	RunID string
	// Names returns the follower's names. It is called at each attempt.
	Names func() Names
	// Renew takes a new incarnation, and with all a new lasting id, too, because the master refuses
	// the present ones. why is the master's reason. nil: the follower keeps its names.
	Renew func(all bool, why string)

	// Setup returns whether the follower has the whole setup of its group. It is called at each
	// attempt. nil: it takes no records about the setup.
	Setup func() Setup

	// Reads returns what to tell a native master about keys that were read here, as the words of
	// REPLCONF READS; nil: nothing. It is called once a second, and again while it returns words.
	// A nil function says nothing.
	Reads func() [][]byte

	// Timeout returns repl-timeout: after so much silence the link gives up the master. It is
	// called often, so that CONFIG SET takes effect.
	Timeout func() time.Duration
	// RetryMin and RetryMax bound the pause between two attempts, which doubles each time. 0: 100
	// ms and 1 s.
	RetryMin, RetryMax time.Duration
	// Dial opens the connection, with TLS if that is wanted. nil: plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// TakeOver is set if the node at Addr, a replica of this one, is to become its master (PSYNC …
	// FAILOVER). It is called with the answer to the first such request. After that the link is
	// like any other.
	TakeOver func(accepted bool)
	// MaxUnit bounds the size of one unit of the stream in bytes. All changes of a script are one
	// unit, so the bound only keeps a peer that sends no stream from filling the memory. 0: 16 GiB.
	MaxUnit int
	// Memory is called before the link takes much memory. An error ends the connection.
	// nil: there is always enough.
	Memory func(bytes int64) error
	Log    *slog.Logger // nil: slog.Default()
}

// LinkState is the state of a Link, in ROLE's words.
type LinkState string

// The states of a link.
const (
	LinkConnect    LinkState = "connect"    // the link waits for the next attempt
	LinkConnecting LinkState = "connecting" // dialling
	LinkHandshake  LinkState = "handshake"
	LinkSync       LinkState = "sync" // receiving a snapshot
	LinkConnected  LinkState = "connected"
)

// LinkStatus has the figures of INFO and ROLE about a Link.
type LinkStatus struct {
	State     LinkState
	Master    Master
	LastIO    time.Time // on the present connection; zero if there is none
	Since     time.Time // begin of the present connection; zero if there is none
	LocalAddr string    // local address of the present connection
	DownSince time.Time // zero while connected
	SyncTotal int64     // size of the snapshot that is being received, bytes; −1: unknown
	SyncRead  int64     // bytes received
	SyncIO    time.Time // time of the last received byte
	Offset    uint64    // slave_read_repl_offset
	LastError string    // reason why the last attempt ended
	Refusal   string    // why the Follower could not use what the master sent; "" once it can again
	Stranger  bool      // the last attempt led to a master of another group
	Stalled   bool      // what it refused was a part of the stream
}

func (c *LinkConfig) fill() {
	if c.Timeout == nil {
		c.Timeout = func() time.Duration { return DefaultTimeout }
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
