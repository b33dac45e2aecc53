package backend

import (
	"errors"
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/member"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// fitness says whether the data in memory is the data of the node's position in the stream. A node
// becomes unfit when it cannot apply a command of its master, or frees its data for a full resync. Until
// a full resync has succeeded, an unfit node:
//
//  1. acknowledges nothing, and passes nothing on to its replicas or its append-only file;
//  2. serves no reads to a proxy, and none at all in a group, without data, or with half a transaction;
//  3. cannot become the master of a group, and tells the sentinels why;
//  4. writes no snapshot. Its files keep an earlier, correct state, so after a restart it is an ordinary
//     replica that lags.
//
// Changes happen under the engine lock. Any goroutine may read.
type fitness struct {
	fault       atomic.Pointer[dataFault]         // nil: the node is fit
	recoverable atomic.Pointer[protocol.Position] // of the file that is being loaded; nil: none, or not known
}

// dataFault is what makes a node unfit.
type dataFault struct {
	reason  string
	torn    bool              // a part of a transaction was applied
	dropped bool              // the node has no data, rather than wrong data
	had     protocol.Position // of the dropped data; no older snapshot may take its place
}

var errUnfit = errors.New("this node needs a full resync")

// err returns why the node is unfit, nil if it is fit.
func (f *fitness) err() error {
	if fault := f.fault.Load(); fault != nil {
		return fmt.Errorf("%w: %s", errUnfit, fault.reason)
	}
	return nil
}

func (f *fitness) fit() bool { return f.fault.Load() == nil }

// recovering reports whether the node is loading data whose position it knows.
func (f *fitness) recovering() bool { return f.recoverable.Load() != nil }

// obeysWhileLoading reports whether a load under way allows a command: SEAL if the position of the data is
// known, and FOLLOW during a full resync, for whose end the new link waits.
func (f *fitness) obeysWhileLoading(c protocol.Command) bool {
	return f.recovering() && (c == protocol.Seal || c == protocol.Follow && !f.fit())
}

// dropped returns the position of the data that the node has freed, if it has.
func (f *fitness) dropped() (had protocol.Position, ok bool) {
	if fault := f.fault.Load(); fault != nil {
		return fault.had, fault.dropped
	}
	return had, false
}

// restore makes the node fit. The stream already has its new position.
func (f *fitness) restore() {
	f.fault.Store(nil)
	f.recoverable.Store(nil)
}

// expect records the position that the files must have, if the last process has proved it at its end.
func (f *fitness) expect(claim *member.Proof) {
	if claim != nil && claim.By == member.ByEnd {
		f.recoverable.Store(&protocol.Position{Epoch: claim.Epoch, Offset: claim.Offset})
	}
}

// describe completes the answer to SEAL that stream returns. It reads in the opposite order of a load
// that is ending, so the position of an empty store is never reported as fit.
func (f *fitness) describe(stream func() protocol.SealReply) protocol.SealReply {
	at := f.recoverable.Load()
	fault := f.fault.Load()
	reply := stream()
	switch {
	case at != nil:
		reply.Recovering, reply.DataEpoch, reply.Offset = true, at.Epoch, int64(at.Offset)
	case fault != nil:
		reply.Unfit = fault.reason
	}
	return reply
}

// acceptData makes an unfit node fit with whatever data it has, because an operator has made it a master.
// That data belongs to no history, so replicas and the append-only file start over. The engine lock is held.
func (n *Node) acceptData() {
	if err := n.fitness.err(); err != nil {
		n.log.Warn("This node becomes a master although its data is not its former master's", "reason", err)
		at := n.stream.Position()
		n.stream.Reset(repl.NewHistory(repl.NewID(), at.Epoch, at.Offset), at.Offset, 0)
		n.fitness.restore()
		n.resumeLog()
	}
}

const unfitText = "MASTERDOWN This replica could not keep a copy of its master's data, see INFO replication."

// refusesReads reports whether rule 2 applies to a session. A proxy also gets no reads from a replica
// that is stuck before a part of the stream.
func (s *session) refusesReads() bool {
	n := s.node
	if fault := n.fitness.fault.Load(); fault != nil {
		return s.native || n.role.managed || fault.dropped || fault.torn
	}
	link := n.upstream.link.Load()
	return s.native && link != nil && link.Stalled()
}

// sealForReleased returns the error that takes the place of reply for a sentinel without CapProgress,
// which would count and choose any node that has sealed.
func sealForReleased(reply protocol.SealReply) error {
	switch {
	case reply.Recovering:
		return errLoading
	case reply.Unfit != "":
		return fmt.Errorf("ERR %w: %s", errUnfit, reply.Unfit)
	}
	return nil
}

// probeForReleased rewrites p for a sentinel without CapProgress. Priority 0 makes it remove an unfit
// node from the holders and from the candidates of a switchover.
func probeForReleased(p *protocol.ProbeReply) {
	if p.Unfit != "" {
		p.Priority = 0
	}
	p.Recovering, p.Unfit, p.Progress = false, "", ""
}
