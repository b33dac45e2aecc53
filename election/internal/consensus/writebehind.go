package consensus

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// writeBehind is raft's log, term and vote. It keeps them in memory, and returns from most writes
// before they are on disk. That is safe only together with durableTransport, which has the rules.
type writeBehind struct {
	raft.LogStore  // in memory; snapshots keep it short
	writer         *writer
	ctx            context.Context // ends when the member stops
	mayCommitAlone func([]*raft.Log) bool
	gather         atomic.Int64 // for how long an entry waits for more, as a time.Duration

	mu       sync.Mutex // gives writes the same order in memory and on disk
	values   map[string][]byte
	voteTerm uint64        // of the last vote since the start
	voted    chan struct{} // closed at the next vote
}

// The keys under which raft stores its term and its vote, in this order.
const (
	termKey      = "CurrentTerm"
	voteTermKey  = "LastVoteTerm"
	candidateKey = "LastVoteCand"
)

// unhurried is how long a write that nobody waits for may wait for others.
const unhurried = 50 * time.Millisecond

// errNotFound has the text by which raft recognizes a missing key.
var errNotFound = errors.New("not found")

func (s *writeBehind) StoreLog(e *raft.Log) error { return s.StoreLogs([]*raft.Log{e}) }

// StoreLogs accepts a follower's entries even while the disk fails: raft does not recover from an error
// that follows a truncation. They do not pile up, since the leader gets no acknowledgement.
func (s *writeBehind) StoreLogs(entries []*raft.Log) error {
	if !s.mayCommitAlone(entries) {
		return s.append(entries)
	}
	if err := s.writer.state().Err; err != nil {
		return err
	}
	if err := errors.Join(s.append(entries), s.sync()); err != nil {
		// Raft forgets these entries, so the next write must not store them.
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

func (s *writeBehind) DeleteRange(first, last uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writer.add(unhurried, nil, logChange{first: first, last: last})
	return s.LogStore.DeleteRange(first, last)
}

// Set waits for the disk, except for raft's term and vote.
func (s *writeBehind) Set(key, value []byte) error {
	s.set(string(key), bytes.Clone(value))
	switch string(key) {
	case termKey, voteTermKey, candidateKey:
		return nil
	}
	return s.sync()
}

func (s *writeBehind) set(key string, value []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !bytes.Equal(s.values[key], value) {
		s.values[key] = value
		s.writer.add(unhurried, map[string][]byte{key: value})
	}
	if key == candidateKey {
		s.voteTerm = binary.BigEndian.Uint64(s.values[voteTermKey])
		close(s.voted)
		s.voted = make(chan struct{})
	}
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

// awaitVote waits until raft has cast its vote in a term. A candidate asks some members before it votes
// for itself.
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

// Limits of gathering entries.
const (
	slowRound = 100 * time.Millisecond // after a faster round nothing waits
	maxGather = 100 * time.Millisecond
)

// noteRound takes the time in which a majority stored a vote or an entry. While that is slow, an entry
// waits for a small part of it: the next entry would otherwise wait for a whole round.
func (s *writeBehind) noteRound(took time.Duration) {
	if took < slowRound {
		took = 0
	}
	s.gather.Store(int64(min(took/16, maxGather)))
}

// syncedSnapshots keeps a snapshot from reaching the disk before the term and the log that it follows.
type syncedSnapshots struct {
	raft.SnapshotStore
	log *writeBehind
}

func (s syncedSnapshots) Create(v raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	if err := s.log.sync(); err != nil {
		return nil, err
	}
	return s.SnapshotStore.Create(v, index, term, members, membersIndex, t)
}
