package datadir

import (
	"errors"
	"sync"
	"time"
)

// Founding tracks which set of sentinels a node obeys. The sentinels are identified by the ID of their
// raft log, called a generation or "founding". A generation begins when the sentinels first agree to
// monitor the group, and ends when their raft logs are lost. Two generations that monitor the same
// nodes would each choose a master, so a node obeys only one:
//
//  1. The node executes commands from its own generation (the set of sentinels that it obeys). It also
//     executes commands that name no generation, which sentinels of older releases send.
//  2. A node without a group obeys the first generation that sends a command to change it. That holds
//     from the arrival of the command, while the node is still writing the group to its disk.
//  3. A node that has a group but knows no generation yet obeys a generation whose epoch is at least the node's own.
//     Only the sentinels that have managed the group so far know that epoch.
//  4. The node refuses every other generation as long as its own still contacts it. The start of the
//     node counts as contact, so that a restart does not let other sentinels take the node over.
//  5. When its own generation has been silent for the duration Silence, the node answers status
//     requests (PROBE) from another generation. It switches to that generation at the first command
//     that changes anything. The silence may come from a partition, so the new generation must make
//     sure that no acknowledged write is lost: it asks the nodes which replicas, and how many of them,
//     last had to acknowledge writes (see Step in package failover).
//  6. If an operator forces a command (FORCE), the node switches to the sender's generation at once.
//  7. A generation that has released the node (SENTINEL REMOVE) has ended. The node refuses its delayed
//     commands, and rule 5 applies without the wait.
type Founding struct {
	mu    sync.Mutex
	id    string    // identifies the set of sentinels that the node obeys, by the ID of their raft log; "" if unknown
	heard time.Time // when the sentinels that the node obeys last contacted it

	claimed time.Time // when those sentinels last sent a change to the node while it had no group
}

// Silence is how long a node must have heard nothing from its sentinels before a different set of
// sentinels, with a raft log of its own, may take the node over.
const Silence = 10 * time.Second

// ErrOtherSentinels rejects a command from a sentinel that is not in the set of sentinels that the
// node obeys. A set is identified by the ID of its raft log. The error text is part of the protocol.
var ErrOtherSentinels = errors.New("OTHERSENTINELS this node obeys other sentinels of its group")

// Order describes a command from a sentinel, so that the node can decide whether to obey it.
type Order struct {
	Founding string // identifies the sender's set of sentinels, by the ID of their raft log; "" if the sentinel sent none
	Force    bool   // an operator has forced the command, so the node obeys it whichever sentinels sent it
	Changes  bool   // the command changes the node's state, unlike a status request (PROBE)
	Epoch    uint64 // the latest epoch committed in the sender's raft log
}

// obeys returns an error if the node must refuse the sentinel command o because it still obeys another
// set of sentinels; type Founding lists the rules. takesOver is true if the sender and its peers
// replace the sentinels that the node has obeyed so far.
func (f *Founding) obeys(o Order, p Promise, now time.Time) (takesOver bool, err error) {
	switch {
	case p.Released && o.Founding == p.Founding && !o.Force:
		return false, ErrOtherSentinels
	case o.Founding == "" || o.Founding == f.id:
		return false, nil
	case p.Group == "" && !o.Force && now.Sub(f.claimed) < Silence:
		return false, ErrOtherSentinels
	case p.Group == "", o.Force:
		return true, nil
	case f.id == "" && o.Epoch > 0 && o.Epoch >= p.Epoch:
		return true, nil
	case now.Sub(f.heard) < Silence && !(p.Released && f.id == p.Founding):
		return false, ErrOtherSentinels
	}
	return o.Changes, nil
}

// Admit returns nil if the node, whose stored group membership is p, may execute the sentinel's
// command o. It also records which sentinels the node now obeys, and when it last heard from them.
func (f *Founding) Admit(o Order, p Promise, now time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	takesOver, err := f.obeys(o, p, now)
	if err != nil {
		return err
	}
	if takesOver {
		f.id = o.Founding
	}
	if o.Founding == "" || o.Founding == f.id {
		f.heard = now
	}
	if p.Group == "" && o.Changes && o.Founding != "" {
		f.claimed = now
	}
	return nil
}

// Start sets which sentinels the node obeys at startup; id is the ID of their raft log. It also
// records the start as contact with them, so that other sentinels cannot take the node over at once.
func (f *Founding) Start(id string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.id, f.heard, f.claimed = id, now, time.Time{}
}

// ID identifies the set of sentinels that the node obeys. It returns the ID of their raft log, or ""
// if unknown.
func (f *Founding) ID() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.id
}
