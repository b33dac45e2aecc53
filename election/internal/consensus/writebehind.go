package consensus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// writeBehind stores raft's log, term and vote. It keeps them in memory, and returns from most writes
// before they are on disk. This is safe only because durableTransport delays raft's messages until the
// writes they depend on are durable.
type writeBehind struct {
	raft.LogStore // the log in memory; snapshots keep it short
	writer        *writer
	ctx           context.Context // ends when the member stops
	waitFor       func([]*raft.Log) diskWait
	gather        atomic.Int64 // how long an entry waits to be batched with others, as a time.Duration

	mu       sync.Mutex // gives writes the same order in memory and on disk
	values   map[string][]byte
	voteTerm uint64        // term of the last vote since startup
	voted    chan struct{} // closed when this raft member next casts a vote
}

// These are the keys under which raft stores its term and its vote. Raft writes them in the order
// listed.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// lazyWriteDelay is how long a write may be delayed for batching if nothing is waiting for it.
const lazyWriteDelay = 50 * time.Millisecond

// errNotFound has the text by which raft recognizes a missing key.
var errNotFound = errors.New("not found")

func (s *writeBehind) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

// StoreLogs appends entries to the raft log. It waits for the disk only if this member could commit
// the entries alone, or changes the members. On a follower it returns nil even while the disk is failing, because the raft
// library cannot recover if StoreLogs fails after a log truncation. Unwritten entries do not pile up,
// since the leader gets no acknowledgement for them.
func (s *writeBehind) StoreLogs(entries []*raft.Log) error {
	wait := s.waitFor(entries)
	if wait == writeOrDiscard {
		return s.storeOrDiscard(entries)
	}
	if err := s.append(entries); err != nil || wait == noWait {
		return err
	}
	for s.sync() != nil && wait == writeOrRetry {
		select {
		case <-time.After(writeRetry):
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
	return nil
}

func (s *writeBehind) storeOrDiscard(entries []*raft.Log) error {
	if err := s.writer.state().Err; err != nil {
		return err
	}
	if err := errors.Join(s.append(entries), s.sync()); err != nil {
		// Raft discards the entries when StoreLogs fails. Delete them here too, or the retry of the
		// failed disk write would store them.
		return errors.Join(err, s.DeleteRange(entries[0].Index, entries[len(entries)-1].Index))
	}
	return nil
}

func (s *writeBehind) append(entries []*raft.Log) error {
	changes := make([]logChange, len(entries))
	for i, e := range entries {
		changes[i].entry = e
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writer.add(time.Duration(s.gather.Load()), nil, changes...)
	return s.LogStore.StoreLogs(entries)
}

// DeleteRange deletes the entries that the log has in a range. Raft also compacts an empty log, from index 0 on, after
// which the log in memory would take 2^64-1 for its last index.
func (s *writeBehind) DeleteRange(first, last uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest, _ := s.FirstIndex() // the log is in memory
	newest, _ := s.LastIndex()
	if first, last = max(first, oldest, 1), min(last, newest); first > last {
		return nil
	}
	s.writer.add(lazyWriteDelay, nil, logChange{first: first, last: last})
	return s.LogStore.DeleteRange(first, last)
}

// Set stores a value and waits until it is on disk. It does not wait for raft's term and vote, because
// durableTransport delays the messages that depend on them.
func (s *writeBehind) Set(key, value []byte) error {
	s.set(string(key), bytes.Clone(value))
	switch string(key) {
	case termKey, voteTermKey, candidateKey:
		return nil
	}
	return s.sync()
}

// set writes the term of a vote only together with its candidate. After a power cut between the two, raft would
// find a vote for the previous candidate in the new term, and confirm it without comparing the logs.
func (s *writeBehind) set(key string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := !bytes.Equal(s.values[key], value)
	s.values[key] = value
	switch {
	case key == candidateKey:
		s.writer.add(lazyWriteDelay, map[string][]byte{voteTermKey: s.values[voteTermKey], candidateKey: value})
		s.voteTerm = binary.BigEndian.Uint64(s.values[voteTermKey])
		close(s.voted)
		s.voted = make(chan struct{})
	case changed && key == termKey && s.values[transitionKey] != nil:
		s.writeStamped(key)
	case changed && key != voteTermKey:
		s.writer.add(lazyWriteDelay, map[string][]byte{key: value})
	}
}

// stampKey is the key of a copy of the term, which is kept from the first setStamped on. 0.5.0 does not update it, so a
// difference shows that it has used the log.
const stampKey = "HoldfastStamp"

// setStamped stores a value and the stamp, without waiting for the disk.
func (s *writeBehind) setStamped(key string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.values[key] = value
	s.writeStamped(key)
}

func (s *writeBehind) writeStamped(key string) {
	s.values[stampKey] = s.values[termKey]
	s.writer.add(lazyWriteDelay, map[string][]byte{key: s.values[key], stampKey: s.values[stampKey]})
}

func (s *writeBehind) isStampCurrent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.Equal(s.values[stampKey], s.values[termKey])
}

func (s *writeBehind) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if value, found := s.values[string(key)]; found {
		return value, nil
	}
	return nil, errNotFound
}

func (s *writeBehind) SetUint64(key []byte, n uint64) error { return s.Set(key, bigEndian(n)) }

func (s *writeBehind) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

// sync waits until all writes so far are on disk.
func (s *writeBehind) sync() error { return s.writer.flush().wait(s.ctx) }

// awaitVote waits until this member has cast its own vote in the given term. A raft candidate may send
// vote requests to other members before it has voted for itself.
func (s *writeBehind) awaitVote(ctx context.Context, term uint64) error {
	for {
		s.mu.Lock()
		cast, next := s.voteTerm >= term, s.voted
		s.mu.Unlock()
		if cast {
			return nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Limits for batching entries.
const (
	slowRound = 100 * time.Millisecond // entries are batched only after an election or commit slower than this
	maxGather = 100 * time.Millisecond
)

// noteRound records how long a majority took to store a vote or an entry. If that was slow, later
// entries are delayed by a fraction of the time, so that entries proposed close together are committed
// together.
func (s *writeBehind) noteRound(took time.Duration) {
	if took < slowRound {
		took = 0
	}
	s.gather.Store(int64(min(took/16, maxGather)))
}

// syncedSnapshots is a snapshot store that flushes pending writes of the term and the log before it
// creates a snapshot, so that a snapshot on disk is never ahead of them.
type syncedSnapshots struct {
	raft.SnapshotStore
	log *writeBehind
	cfg *Config
}

func (s syncedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if err := s.log.sync(); err != nil {
		return nil, err
	}
	sink, err := s.SnapshotStore.Create(v, index, term, members, membersIndex, t)
	if err != nil {
		return nil, err
	}
	// Raft has created the snapshot's files. It will sync them and the name of their directory, but not their
	// own names, before it deletes the entries that the snapshot replaces.
	if err := s.cfg.syncDir(filepath.Join(s.cfg.Dir, "snapshots", sink.ID()+".tmp")); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}
