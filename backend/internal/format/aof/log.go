package aof

import (
	"context"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Source is the reader of the replication stream from which a Log gets the bytes to write.
type Source interface {
	// Published returns the replication offset up to which the stream can be read. It is always the
	// end of a command or transaction.
	Published() uint64
	Pos() uint64
	// Peek appends the stream's bytes between the offsets Pos and upTo to pieces, without advancing
	// Pos. It also returns the number of bytes, which is 0 if the node has replaced its replication
	// stream.
	Peek(pieces [][]byte, upTo uint64) ([][]byte, int)
	Advance(n int)
	// Wait sleeps until there are more bytes, Interrupt is called or ctx ends. An error means that
	// there will never be more.
	Wait(ctx context.Context) error
	Interrupt()
	Close()
}

// LogConfig configures a Log.
type LogConfig struct {
	Dir     *Dir
	Source  Source
	Durable *DurableOffset
	Policy  Policy
	// File is the last incremental file, which Dir.Continue has synced, and Size is its length in bytes. Head is
	// written before any data from Source. File is nil if the files on disk do not contain the node's existing data. In
	// that case no write counts as durable until a rewrite has written a base file (see BaseWritten).
	File File
	Size int64
	Head []byte
	// Stamped says that File may have a timestamp.
	Stamped bool

	Messages Messages

	// Timestamps returns aof-timestamp-enabled. Lazy reports whether the log should not sync at the
	// moment (no-appendfsync-on-rewrite).
	Timestamps, Lazy func() bool
	Delay            func() time.Duration // delay before each write, for tests
	// Waited is called after each write or sync that can delay replies. It may be nil.
	Waited func(since time.Time)
	// Moved and Changed are callbacks that run on the Log's goroutine. Moved is called when an offset
	// in the Durable field changes. Changed is called when the result of Log.Err changes.
	Moved, Changed func()
	After          <-chan struct{} // closed when the previous Log has ended
	Log            *slog.Logger
}

// Intervals used by the log's goroutine.
const (
	syncPeriod  = time.Second
	retryPeriod = time.Second
	// writePace is the minimum time between two file writes by the Log's goroutine while no reply
	// waits for a sync. One write then covers many batches of requests, and they need not wake the
	// goroutine. The pause does not delay replies, because an event loop writes to the file itself
	// before it replies (catchUp).
	writePace = 10 * time.Millisecond
	// overtakenPace is the minimum time between two writes by the Log's goroutine while an fsync is
	// running. It is shorter than writePace because event loops cannot write to the file themselves
	// during that time.
	overtakenPace = time.Millisecond
)

// promptBytes is the number of unwritten bytes at which Prompt makes the Log write immediately instead
// of waiting for writePace.
const promptBytes = 512 << 10

// Log appends the replication stream, without its messages, to the last incremental file. It writes from
// its own goroutine, and event loops that are about to send replies write too (catchUp). A slow sync
// therefore delays only the replies that must wait for a sync. The caller must limit how far Pos falls
// behind the stream.
//
// The file always ends with a complete command or transaction. After a failed write, the partial data
// is truncated as soon as possible.
type Log struct {
	cfg    LogConfig
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}
	closed chan struct{} // closed by Close
	wake   chan struct{} // signaled by wakeUp; capacity 1
	policy atomic.Int32
	pos    atomic.Uint64 // replication offset up to which the stream is written to the file
	stop   atomic.Uint64 // replication offset beyond which nothing is written, set by StopAt
	fileID atomic.Int64

	fileMu      sync.Mutex  // guards the following fields; locked before mu
	exclusive   atomic.Bool // true while the Log's goroutine has reserved the file, so that it can wait for the disk without holding fileMu; event loops must not write then
	file        File
	size        int64
	torn        bool // a failed write may have left partial data in the file, beyond the length in the size field
	overwritten bool // see ErrOverwritten
	unsynced    bool
	onDisk      uint64 // replication offset up to which the file is synced
	lastSync    time.Time
	background  *backgroundSync // the running sync, or nil
	lastPut     time.Time
	head        []byte // annotations or file header not yet written
	rotated     bool   // head is the header that Rotate has given
	stamp       int64  // the timestamp that holds at the end of the file, 0 or staleStamp
	pieces      [][]byte
	stream      [][]byte // the part of the stream that is being written
	omitter     omitter
	tally       tally
	decoy       decoy
	framed      [][]byte                                 // the pieces of a batch
	frames      [maxHeader + maxFinal + trailerSize]byte // room for its beginning and its trailer
	final       [maxFinal]byte                           // room for the annotation that ends a tally
	line        [128]byte                                // room for the text of a tally
	loose       bool                                     // an annotation of omitted messages has not been synced, and no reply needs that

	mu      sync.Mutex
	tasks   []task
	stopped bool // the goroutine runs no more tasks
	fresh   bool // the current incremental file has no base file yet, so it cannot be loaded until a rewrite completes
	suspect bool // a sync of this file has failed
	lost    bool // a sync has failed or commands were skipped, and no rewrite has written a new base file since
	err     error
}

// task is a function that the Log's goroutine runs once it has written the replication stream up to
// the offset task.at.
type task struct {
	at   uint64
	do   func() error
	done chan error // receives the result of do; capacity 1

	covered bool // the task is a rotation whose base file is on disk; see Cover
}

// StartLog creates a Log and starts the goroutine that writes the file. The caller must Close the Log.
func StartLog(cfg LogConfig) *Log {
	if cfg.Waited == nil {
		cfg.Waited = func(time.Time) {}
	}
	if cfg.Log == nil {
		cfg.Log = slog.Default()
	}
	l := &Log{cfg: cfg, done: make(chan struct{}), closed: make(chan struct{}), wake: make(chan struct{}, 1),
		file: cfg.File, size: cfg.Size, fresh: cfg.File == nil, head: cfg.Head, decoy: decoy{drift: cfg.Messages.Drift}}
	if cfg.Stamped {
		l.stamp = staleStamp
	}
	var failure error
	if f, ok := cfg.File.(unstoredFile); ok {
		failure = l.syncFailed(f.err)
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.onDisk, l.lastSync = cfg.Source.Pos(), time.Now()
	l.pos.Store(l.onDisk)
	l.exclusive.Store(true) // keep event loops from writing until the goroutine's first iteration
	cfg.Durable.attach(l)   // resets the durable offsets, which may belong to an earlier replication history
	l.stop.Store(math.MaxUint64)
	l.SetPolicy(cfg.Policy)
	go l.run(failure)
	return l
}

// SetPolicy changes when the file is synced.
func (l *Log) SetPolicy(p Policy) {
	l.policy.Store(int32(p))
	l.mu.Lock()
	h := l.cfg.Durable
	h.update(l, func() {
		if p != Always {
			h.releasable.Store(math.MaxUint64)
		} else if h.releasable.Load() == math.MaxUint64 {
			h.releasable.Store(0) // hold all replies until the Log's goroutine stores the synced offset
		}
	})
	l.mu.Unlock()
	l.cfg.Source.Interrupt()
}

func (l *Log) is(p Policy) bool { return Policy(l.policy.Load()) == p }

// Pos returns the replication offset up to which the stream has been written to the file.
func (l *Log) Pos() uint64 { return l.pos.Load() }

// Err returns why the file cannot be written at the moment, or nil if it can.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Fresh reports whether the current incremental AOF file still lacks its base file, which a rewrite
// must write.
func (l *Log) Fresh() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fresh
}

// at schedules the function do to run on the Log's goroutine once the stream is written up to the
// given offset. The offset must be the end of a command or transaction, and nothing after it may be
// readable from Source yet. The caller holds the engine lock. The returned channel receives the
// function's result.
func (l *Log) at(at uint64, do func() error) <-chan error {
	o := task{at: at, do: do, done: make(chan error, 1)}
	l.mu.Lock()
	if l.stopped {
		o.done <- errClosed
	} else {
		l.tasks = append(l.tasks, o)
	}
	l.mu.Unlock()
	l.wakeUp()
	return o.done
}

// wakeUp makes the goroutine start its next iteration at once.
func (l *Log) wakeUp() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
	l.cfg.Source.Interrupt()
}

// Prompt makes the Log write immediately if at least promptBytes are unwritten. The parameter "end" is
// the current end offset of the replication stream. Writing early has two benefits: the bytes are
// still in the CPU cache, and a replica that is killed has less to fetch again from its master.
func (l *Log) Prompt(end uint64) {
	if end >= l.Pos()+promptBytes {
		l.wakeUp()
	}
}

// Note writes the annotation text to the file at the given offset, which must be the current end of
// the replication stream. The caller holds the engine lock.
func (l *Log) Note(at uint64, text []byte) {
	l.at(at, func() error {
		l.head = append(l.head, text...)
		return l.begin()
	})
}

// Rotate switches to a new incremental file at the given offset, which must be the current end of the
// replication stream. The new file starts with head. Rotate is the first step of a rewrite. The caller
// holds the engine lock.
func (l *Log) Rotate(at uint64, head []byte) <-chan error {
	return l.at(at, func() error { return l.rotate(head) })
}

// FileID returns the id of the incremental file that is being written, for Dir.Commit and
// Dir.DropTemp. It is 0 while the Log still writes the file passed in LogConfig.File.
func (l *Log) FileID() int64 { return l.fileID.Load() }

// Flush asks the Log to write and sync the stream up to the given offset. The returned channel
// receives the result.
func (l *Log) Flush(at uint64) <-chan error { return l.at(at, l.sync) }

// BaseWritten tells the Log that a rewrite has written a base file with all data from before the last
// Rotate.
func (l *Log) BaseWritten() {
	l.mu.Lock()
	if !l.suspect {
		l.fresh, l.lost = false, false
	}
	l.mu.Unlock()
	l.at(l.Pos(), func() error { l.decoy.rebased(); l.publish(); return nil })
}

// StopAt makes the Log write nothing beyond the given offset, which must be the end of a command or
// transaction that Source has published. The caller holds the engine lock, and calls Close next.
func (l *Log) StopAt(at uint64) { l.stop.Store(at) }

// Close writes and syncs the rest of the stream, unless the disk fails, and stops the Log. It waits
// until that is done or ctx ends, and returns the disk's or the context's error. It must be called
// only once.
func (l *Log) Close(ctx context.Context) error {
	close(l.closed)
	l.cfg.Source.Interrupt()
	select {
	case <-l.done:
	case <-ctx.Done():
		l.cancel()
		return ctx.Err()
	}
	return l.Err()
}

// Done returns a channel that is closed when the log has closed its file.
func (l *Log) Done() <-chan struct{} { return l.done }
