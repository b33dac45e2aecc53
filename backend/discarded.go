package backend

import (
	"errors"
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// Before a node of a group discards data that its new master does not have, it writes that data to
// dir/lost-<epoch>.aof. The master says where in the history its epochs begin, so both nodes know
// where their histories diverge (repl.History.Fork). A running node takes the data after that point
// from its backlog; a full resync follows. After a restart the node takes it from the append-only
// file (rewind.go).

// discardedWrites counts the writes that the node has discarded since its start.
type discardedWrites struct {
	writes   atomic.Int64 // units that have changed data
	answered atomic.Int64 // those of them whose replies had left
	file     atomic.Pointer[string]

	answeredOffset uint64 // offset up to which replies had left when the node was last a master; guarded by the engine lock
}

func (l *discardedWrites) figures() info.Discarded {
	f := info.Discarded{Writes: l.writes.Load(), Answered: l.answered.Load()}
	if name := l.file.Load(); name != nil {
		f.File = *name
	}
	return f
}

var (
	errOlderData    = errors.New("refusing a full resync: this node's data is newer than the master's snapshot")
	errHistoryMoved = fmt.Errorf("the master's history has changed since it told of it: %w", repl.ErrAskAgain)
)

// mayDiscard returns nil if a full resync may replace the data by a snapshot of that position.
// It saves the data that the master does not have. In a group only newer data may replace any,
// whoever sends it: what was confirmed here must not be lost.
func (n *Node) mayDiscard(m repl.Master, at protocol.Position) error {
	n.mu.Lock()
	own, managed := n.stream.Position(), n.role.managed
	n.mu.Unlock()
	if had, dropped := n.fitness.dropped(); dropped { // the files still have it
		own = had
	}
	switch {
	case !managed:
		return nil
	case at.Before(own):
		return errOlderData
	case m.History != nil && m.History.DataEpoch() != at.Epoch:
		return errHistoryMoved // the node will ask again where the histories diverge
	}
	lost, err := n.tailFromBacklog(m)
	if lost != nil {
		err = n.keepLost(lost)
	}
	switch {
	case err == nil:
	case n.upstream.mayDrop.Load():
		n.log.Error("Writes that the master does not have are given up without a copy, as an operator has allowed", "err", err)
	default:
		return fmt.Errorf("%w. Make room on the disk, or send the node HOLDFAST DROPDATA", err)
	}
	return nil
}

// describeTail describes the end of the stream that the master with that history does not have. It
// returns nil if the master has everything, or if the data never belonged to a group. The engine
// lock is held.
func (n *Node) describeTail(m repl.Master) *aof.DiscardedRange {
	h, end := n.stream.History(), n.stream.Offset()
	about := &aof.DiscardedRange{ID: h.ID, Epoch: h.DataEpoch(), To: end, Answered: n.answeredOffset(),
		Master: fmt.Sprintf("the master at %s, of epoch %d,", m.Addr, m.Epoch)}
	known := false
	if m.History != nil {
		about.From, known = h.Fork(end, m.History)
	}
	switch {
	case !known && h.DataEpoch() == 0, known && about.From >= end:
		return nil
	case !known:
		about.From = h.Epochs[len(h.Epochs)-1].Start
		about.Missing = "the master's history does not reach back to where this one parts from it, so that some may not be lost, and earlier ones may be"
	}
	return about
}

// answeredOffset returns the offset up to which replies may have left. This process knows that for its
// own replies. If all its data comes from its files, it goes by the stream: whatever was confirmed,
// or needed no confirmation, was answered by the master of that time. The engine lock is held.
func (n *Node) answeredOffset() uint64 {
	if n.aof.log == nil || n.aof.loaded != n.stream.Offset() {
		return n.discarded.answeredOffset
	}
	return max(n.discarded.answeredOffset, n.stream.CommitInfo().Readable(0))
}

// tailFromBacklog collects the data that the master does not have, nil if there is none. Nothing is
// appended to the stream meanwhile.
func (n *Node) tailFromBacklog(m repl.Master) (*aof.DiscardedFile, error) {
	n.mu.Lock()
	about := n.describeTail(m)
	if about == nil {
		n.mu.Unlock()
		return nil, nil
	}
	tail := n.stream.Tail(about.From)
	n.mu.Unlock()
	if tail == nil {
		about.Missing = "the backlog holds none of them"
		return n.newLostFile(about, about.To), nil
	}
	defer tail.Close()
	if tail.From > about.From && about.Missing == "" {
		about.Missing = fmt.Sprintf("the backlog holds them from position %d on, %d bytes too late; repl-backlog-size decides how much it holds",
			tail.From, tail.From-about.From)
	}
	lost, at := n.newLostFile(about, max(tail.From, about.From)), tail.From
	err := aof.Units(tail, tail.DB, func(u *aof.Unit) error {
		if at += uint64(len(u.Raw)); at <= about.From {
			return nil
		}
		return lost.Unit(u)
	})
	if err != nil {
		lost.Drop()
		return nil, fmt.Errorf("cannot keep what the master does not have: %w", err)
	}
	return lost, nil
}

func (n *Node) newLostFile(about *aof.DiscardedRange, at uint64) *aof.DiscardedFile {
	return aof.NewDiscardedFile(n.aof.disk, n.cfg().Dir, *about, at)
}

// keepLost makes the file durable and logs what it contains.
func (n *Node) keepLost(lost *aof.DiscardedFile) error {
	name, err := lost.Commit()
	if err != nil {
		return err
	}
	n.discarded.writes.Add(int64(lost.Writes))
	n.discarded.answered.Add(int64(lost.Acked))
	switch {
	case name == "":
		n.log.Info("What this node has and the master has not changes no data", "from", lost.From, "to", lost.To)
		return nil
	case lost.Missing != "":
		n.log.Error("Writes are given up that the master does not have, and NOT ALL of them could be kept: "+lost.Missing,
			"file", name, "kept", lost.Writes, "epoch", lost.Epoch, "from", lost.From, "to", lost.To)
	default:
		n.log.Warn("Writes are given up that the master does not have; they are kept in a file",
			"file", name, "writes", lost.Writes, "answered", lost.Acked, "epoch", lost.Epoch, "from", lost.From, "to", lost.To)
	}
	n.discarded.file.Store(&name)
	return nil
}
