// Package fitness tracks whether a node's data matches its replication offset.
package fitness

import (
	"errors"
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
)

// State records whether a node is fit, that is, whether its data in memory matches its replication
// offset. A node becomes unfit when it cannot apply a command from its master, frees its data for a
// full resync, or finds its files damaged. Until a full resync has succeeded, an unfit node:
//
//  1. acknowledges nothing, and passes nothing on to its replicas or its append-only file;
//  2. serves no reads to a proxy, and none to any client if it belongs to a sentinel group, has freed
//     its data, or has applied only part of a transaction;
//  3. cannot become the master of a group, and tells the sentinels why;
//  4. writes no snapshot. Unless they are damaged, its files keep an earlier, correct state, so after a
//     restart it is an ordinary replica that lags.
//
// A State is modified only under the engine lock, under which the node executes commands. Any
// goroutine may read it.
type State struct {
	fault       atomic.Pointer[Fault]             // why the data does not match the replication offset; nil if it does
	recoverable atomic.Pointer[protocol.Position] // replication position of the data being loaded; nil if none or unknown
}

// Fault describes why a node's data does not match its replication offset.
type Fault struct {
	Reason  string
	Torn    bool              // a part of a transaction was applied
	Memory  bool              // the command failed for lack of memory, which casts no doubt on the master's data
	Dropped bool              // the node has freed its data for a full resync, so the data is missing rather than wrong
	Had     protocol.Position // replication position of the data before it was freed; the node must not load a snapshot older than this

	Damaged       bool   // the node has Dropped its data because its files are damaged
	VerifiedEpoch uint64 // the data epoch before that damage
}

// ErrUnfit is wrapped by the errors that Err returns.
var ErrUnfit = errors.New("this node needs a full resync")

// Err returns an error that explains why the node's data does not match its replication offset, or nil
// if it matches.
func (f *State) Err() error {
	if fault := f.fault.Load(); fault != nil {
		return fmt.Errorf("%w: %s", ErrUnfit, fault.Reason)
	}
	return nil
}

// Fit reports whether the node's data is exactly what the replication stream produces up to the node's
// offset. If not, the node needs a full resync.
func (f *State) Fit() bool { return f.fault.Load() == nil }

// Fault returns why the node's data does not match its replication offset, or nil if it matches.
func (f *State) Fault() *Fault { return f.fault.Load() }

// SetFault records that the node's data no longer matches its replication offset, so that it needs a
// full resync.
func (f *State) SetFault(fault *Fault) { f.fault.Store(fault) }

// SetRecoverable records the replication position of the file being loaded. nil clears it.
func (f *State) SetRecoverable(at *protocol.Position) { f.recoverable.Store(at) }

// Recovering reports whether the node is loading data and already knows the replication position that
// the data will have.
func (f *State) Recovering() bool { return f.recoverable.Load() != nil }

// ObeysWhileLoading reports whether the node accepts the sentinel command c while it loads data. The data's replication
// position must be known. SEAL is then always accepted. FOLLOW (replicate from a given master) is accepted only during
// a full resync, and the new replication connection waits for the load to finish.
func (f *State) ObeysWhileLoading(c protocol.Command) bool {
	return f.Recovering() && (c == protocol.Seal || c == protocol.Follow && !f.Fit())
}

// Dropped reports whether the node has freed its data for a full resync, and returns the replication
// position that the data had.
func (f *State) Dropped() (had protocol.Position, ok bool) {
	if fault := f.fault.Load(); fault != nil {
		return fault.Had, fault.Dropped
	}
	return had, false
}

// Damaged reports whether the node has no data because its files are damaged.
func (f *State) Damaged() bool {
	fault := f.fault.Load()
	return fault != nil && fault.Damaged
}

// Restore records that the data matches the replication offset again. The caller has already set the
// replication stream's new position.
func (f *State) Restore() {
	f.fault.Store(nil)
	f.recoverable.Store(nil)
}

// Expect records the replication position that the node will have after loading its files. claim holds
// the position that the node saved on disk before this restart. Expect ignores claim unless it was
// saved during a clean shutdown.
func (f *State) Expect(claim *datadir.Proof) {
	if claim != nil && claim.By == datadir.ByEnd {
		f.recoverable.Store(&protocol.Position{Epoch: claim.Epoch, Offset: claim.Offset})
	}
}

// Describe builds the reply to SEAL. A sentinel sends SEAL to stop the node from acknowledging an old
// master, and to learn the node's replication position. Describe takes the reply from stream(), and
// adds whether the node is still loading or needs a full resync. The order of the three reads below
// matters: a load that finishes writes these values in the opposite order, so an empty store is never
// reported as valid data.
func (f *State) Describe(stream func() protocol.SealReply) protocol.SealReply {
	at := f.recoverable.Load()
	fault := f.fault.Load()
	reply := stream()
	switch {
	case at != nil:
		reply.Recovering, reply.DataEpoch, reply.Offset = true, at.Epoch, int64(at.Offset)
	case fault != nil:
		reply.Unfit, reply.Damaged, reply.VerifiedEpoch = fault.Reason, fault.Damaged, fault.VerifiedEpoch
	}
	return reply
}
