// Package role defines a node's replication role and its promised epoch. The node rejects sentinel commands for epochs
// before the promised one.
package role

import (
	"errors"
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
)

// Kind is a node's replication role, assigned by the sentinels or by an operator.
type Kind uint8

// The roles of a node.
const (
	None    Kind = iota // waiting for the sentinels to assign a role, initially or during a failover
	Master              // the node produces the replication stream; it answers writes only if State.Serving is also set
	Replica             // follows a master
)

func (r Kind) String() string { return [...]string{"none", "master", "replica"}[r] }

// State describes a node's role. The node replaces it as a whole while holding the engine lock, under
// which commands execute. It is also stored in an atomic pointer (Snapshot), so that status requests
// can read it without that lock.
type State struct {
	Kind       Kind
	Serving    bool   // the node is a master and may answer writes
	Managed    bool   // a sentinel group decides the role
	Draining   bool   // the node is a master that has stopped appending to the replication stream
	ActedEpoch uint64 // epoch of the last PROMOTE or FOLLOW command executed for a sentinel
	Master     string // host:port that a replica follows
	datadir.Promise
}

// GroupID returns the ID of the group that decides the node's role, or "" if none does.
func (st *State) GroupID() string {
	if !st.Managed {
		return ""
	}
	return st.Group
}

// Errors with which a node rejects a sentinel's command. Their texts are part of the protocol.
var (
	ErrWrongGroup = errors.New("WRONGGROUP this node belongs to another group")
	ErrNotRunID   = errors.New("NOTRUNID another process is meant; this one has a new run id")
	ErrNotMaster  = errors.New("NOTMASTER this node is not the master of that epoch")
)

// Stale returns the error for a request from an outdated epoch. promised is the oldest epoch that the node still
// accepts.
func Stale(promised uint64) error { return errors.New(protocol.StaleText(promised)) }

// Accepts returns an error if a sentinel command is for another group or an outdated epoch.
func (st *State) Accepts(group string, epoch uint64) error {
	switch {
	case st.Group != "" && st.Group != group:
		return fmt.Errorf("%w: %s", ErrWrongGroup, st.Group)
	case epoch < st.Epoch:
		return Stale(st.Epoch)
	}
	return nil
}

// Snapshot publishes the current State to goroutines that do not hold the engine lock.
type Snapshot = atomic.Pointer[State]
