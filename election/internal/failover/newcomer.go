package failover

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Newcomer is a node that asked to join, with its HELLO reply from the address that it announced.
type Newcomer struct {
	Addr  string
	Hello protocol.HelloReply
	At    time.Time // when the node answered HELLO
}

// moveEvidence holds the evidence that a node has moved to another address.
type moveEvidence struct {
	failedAt  [2]time.Time // when the last two connections were lost, or could not be made
	reachedAt time.Time    // when another sentinel last reported a connection to the node
	strangeAt time.Time    // when a node that is recorded under another address first replied at this address; zero if none has
}

// canCommitMoves reports whether every sentinel supports group.Move, the raft entry that changes a
// node's address.
func (a *Answers) canCommitMoves() bool { return a.Level >= group.LevelFounding }

// ErrCopy refuses a node whose persistent ID belongs to another live process: one of the two runs on a copy
// of the other's disk.
var ErrCopy = errors.New("COPY another running process has this node's ID")

// ErrNotYet temporarily refuses a node's request to join, while the sentinels check the node's
// previous address. The node should retry.
var ErrNotYet = errors.New("NOTYET")

// Admit decides on a node's request to join the group. It returns the raft command that adds the node
// or updates its address, or nil if the group already has the node. The rules:
//
//  1. A node of another group is rejected.
//  2. A process that is known under another address keeps that address.
//  3. A node whose persistent ID is known at another address has moved, and its entry is updated. Before
//     that, but after the node has replied at its new address, the sentinel leader checks two things: no
//     node with this ID answers at the old address, and the old process is no longer connected to the
//     master. The old process has then exited, because only one process can use a data directory.
//  4. The node of a removed machine is rejected until that machine is added again.
//  5. Any other node is new.
func Admit(g *group.Group, a *Answers, n Newcomer, now time.Time) (group.Command, error) {
	s := &step{g: g, a: a, now: now}
	if id := n.Hello.Group; id != "" && id != g.ID {
		return nil, fmt.Errorf("WRONGGROUP the node at %s belongs to another group: %s", n.Addr, id)
	}
	for _, addr := range g.Addrs() {
		if addr == n.Addr || a.node(addr).isProcess(n.Hello.RunID) {
			return nil, nil
		}
	}
	if g.IsRetired(n.Addr, n.Hello.NodeID) {
		return nil, fmt.Errorf("REMOVED the machine of the node at %s was removed from the group: to add it again, move its directory aside and start it with --join", n.Addr)
	}
	from := s.entryOf(n.Hello.NodeID, n.Addr)
	if from == "" || !a.canCommitMoves() {
		return &group.See{Nodes: []group.Node{{Addr: n.Addr, RunID: n.Hello.RunID, Priority: 100}}}, nil
	}
	if err := s.hasLeft(from, n.Hello.NodeID, n.At); err != nil {
		return nil, err
	}
	if a.node(from).hello != nil {
		return nil, errOldAddress(from, "another node now answers there and is added to the group first") // step.see will add the node that now answers at the old address
	}
	return &group.Move{From: from, To: n.Addr, RunID: g.Nodes[from].RunID}, nil
}

// isProcess reports whether the sentinel is connected to node n and the node has reported the given
// run ID.
func (n *node) isProcess(runID string) bool { return n.hello != nil && n.hello.RunID == runID }

// entryOf returns the address under which the group knows the node with this persistent ID, or "" if
// there is none. The address given in the second parameter is skipped.
func (s *step) entryOf(id, besides string) string {
	for _, addr := range s.g.Addrs() {
		if id != "" && addr != besides && s.g.Nodes[addr].ID == id {
			return addr
		}
	}
	return ""
}

// id returns the persistent node ID of the connected process, or "" if there is no connection.
func (n *node) id() string {
	if n.hello == nil {
		return ""
	}
	return n.hello.NodeID
}

// idsCommitted reports whether the persistent IDs of all connected nodes are in the committed state. A
// group gets no master before that, because a node that changed its address could not be recognized
// without its ID.
func (s *step) idsCommitted() bool {
	for _, addr := range s.g.Addrs() {
		if id := s.a.node(addr).id(); id != "" && id != s.g.Nodes[addr].ID {
			return false
		}
	}
	return true
}

// hasLeft returns nil if the node with the given persistent ID is no longer at addr. Otherwise the
// error says why it may still be there. Only connection failures after the given time count as
// evidence, because the host name may have resolved to a different machine earlier.
func (s *step) hasLeft(addr, id string, after time.Time) error {
	n, was := s.a.node(addr), s.g.Nodes[addr]
	switch {
	case n.id() == id:
		return fmt.Errorf("%w, at %s", ErrCopy, addr)
	case n.hello != nil || n.plain:
		return nil // a different node now answers at addr
	case slices.ContainsFunc(s.heard(), func(r protocol.Replica) bool { return r.RunID == was.RunID }):
		return errOldAddress(addr, "the master is still connected to the process that ran there")
	case s.now.Sub(n.reachedAt) < freshFor:
		return errOldAddress(addr, "a process there still answers another sentinel")
	case s.a.Deaf || !n.lost || !n.failedAt[0].After(after):
		return errOldAddress(addr, "the sentinels are checking that no copy of it still runs there")
	}
	return nil
}

// forgetMoved discards outdated health check results. A result is outdated if its address now belongs
// to a different node, which has not replied there yet.
func (s *step) forgetMoved() {
	for addr, entry := range s.g.Nodes {
		n := s.a.node(addr)
		if n.hello == nil && n.probe != nil && n.probe.NodeID != "" && entry.ID != "" && n.probe.NodeID != entry.ID {
			n.forgetProbe()
		}
	}
}

// moved checks whether the node that now replies at addr is known under a different address, as when
// nodes swap addresses, and returns the command that records the move. The result unsure is true until
// it is clear that the node has left its old address. Until then, its replies must not be recorded
// under either address.
func (s *step) moved(addr string) (c group.Command, unsure bool) {
	n, here := s.a.node(addr), s.g.Nodes[addr]
	id, from := n.id(), ""
	if s.a.canCommitMoves() {
		from = s.entryOf(id, addr)
	}
	if from == "" {
		n.strangeAt = time.Time{} // the node that replies here is not known under any other address
		return nil, false
	}
	if n.strangeAt.IsZero() {
		n.strangeAt = s.now
	}
	same := here.ID == id || here.RunID == n.hello.RunID // true if one node is recorded under both addresses, because it moved before the sentinels supported group.Move
	if err := s.hasLeft(from, id, n.strangeAt); err != nil {
		return nil, !same && errors.Is(err, ErrNotYet)
	}
	return &group.Move{From: from, To: addr, RunID: s.g.Nodes[from].RunID, Same: same}, false
}

// unknownFor is how long the choice of a master waits for nodes that are missing from the raft log,
// when the log turns out to have been restored from an old backup. A missing node may be the current
// master. It contacts the sentinels after hearing nothing from them for 2 seconds.
const unknownFor = 4 * time.Second

// outdated returns the cause to record for a new failover attempt when the raft log is out of date. This is detected
// when a node reports a higher epoch than the log contains, although every epoch is committed to the log before nodes
// learn of it.
func (s *step) outdated() group.Cause {
	switch c := s.g.Attempt.Cause; c {
	case group.ForBirth, group.ForForce:
		return c
	}
	return group.ForPromise
}

// errOldAddress explains why a node that has moved away from addr cannot join yet.
func errOldAddress(addr, reason string) error {
	return fmt.Errorf("%w this node's previous address was %s, and %s; the node retries automatically", ErrNotYet, addr, reason)
}
