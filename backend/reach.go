package backend

import (
	"slices"
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
)

// For a fresh read, a proxy asks the master for the end of its stream (HOLDFAST HEAD), and then tells a
// replica to reach that position (HOLDFAST REACH). The rules:
//
//  1. Only a serving master answers HEAD (asksMaster). A former master may lack the latest writes.
//  2. After REACH, a replica executes no request of that connection until it has applied the position.
//  3. Offsets of different epochs cannot be compared. So a node that is not a replica in the position's epoch
//     refuses all further requests of the connection. So does one that is still behind after reachTimeout.
//  4. Once the replica has sealed a later epoch, it refuses the connection's reads. With a read lease, the proxy asks no
//     master that would tell it of the change.
//  5. Only the master decides that a key has expired: it may just have extended the key's life, or its clock may be a
//     little behind. So the replica tells the proxy to repeat there a read that has met an expired key or field.
//     A link without REACH has to ask for that, because a proxy of 0.4.0 would move the read even to a master that is down.

// reachTimeout is how long the requests after HOLDFAST REACH wait for the stream.
const reachTimeout = 50 * time.Millisecond

const laggingText = protocol.Lagging + " This node has not applied the master's stream as far as the read requires."

// reachWait is the state of a connection's latest HOLDFAST REACH.
type reachWait struct {
	epoch  uint64       // of the position; 0 before the first REACH
	active bool         // the connection is in reachWaits, and its requests stay in the input; guarded by the engine lock
	timer  *netio.Timer // enforces reachTimeout; belongs to the connection's event loop
}

// reachWaits holds the connections that wait for the stream, and the position that each needs. The engine lock
// guards it.
type reachWaits struct {
	targets dense.Map[*session, protocol.Position]
}

// nativeReach implements HOLDFAST REACH epoch offset. It replies at once: only the later requests wait.
func nativeReach(s *session, x *commands.Ctx) {
	n := s.node
	target, ok := protocol.ParseReachArgs(x.Args[2:])
	if !s.native || !ok {
		x.Err("ERR HOLDFAST REACH epoch offset, after HOLDFAST HELLO 1 PROXY")
		return
	}
	applied := n.Stream.Position()
	if n.Role.Kind != role.Replica || n.Loading.Load() || applied.Epoch != target.Epoch {
		n.refuseRouting(s, x, laggingText)
		return
	}
	s.reach.epoch = target.Epoch
	n.leaseConsent.noteFreshProxy()
	if applied.Before(target) {
		n.upstream.reaching.add(s, target)
	}
	x.OK()
}

var expiredFrame = protocol.AppendReplicaConfirmed(nil, protocol.MetExpired, protocol.Position{})

// callFresh runs a request under rule 5. The reply stays, because a proxy of 0.3.0 ignores the frame.
func callFresh(s *session, x *commands.Ctx, h *handler, args [][]byte) {
	n := s.node
	at, hidden := len(x.Out), n.Store.Hidden()
	ended := n.readLimit.Count()
	n.call(s, x, h, args)
	if n.Store.Hidden() != hidden && n.readLimit.Count() == ended { // an ended read would take as long at the master
		x.Out = slices.Insert(x.Out, at, expiredFrame...)
		x.Splices.Shift(at, len(expiredFrame))
	}
}

// add suspends the requests of s. It runs on the event loop of s.
func (w *reachWaits) add(s *session, target protocol.Position) {
	w.targets.Put(s, target)
	s.reach.active = true
	s.reach.timer.Stop()
	s.reach.timer = s.conn.Loop().After(reachTimeout, func() {
		s.node.Mu.LockDuringScript()
		defer s.node.Mu.Unlock()
		if s.reach.active {
			s.refusedWith = laggingText
			w.end(s)
		}
	})
}

// advance resumes the connections whose position the node has applied.
func (w *reachWaits) advance(applied protocol.Position) {
	for s, target := range w.targets.All {
		if applied.Epoch == target.Epoch && !applied.Before(target) {
			w.end(s)
		}
	}
}

func (w *reachWaits) end(s *session) {
	w.targets.Delete(s)
	s.reach.active = false
	s.conn.Loop().Post(s.resume)
}
