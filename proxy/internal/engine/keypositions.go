package engine

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
)

// prepareFreshness runs when a connection to a node has opened. It updates the table that decides
// whether a replica is recent enough to serve a read. An update is needed only if the node is a plain
// Redis, or if no Holdfast sentinels manage it.
func (qc *queueConn) prepareFreshness() {
	nq, a := qc.nodeQueue, qc.shard.fresh
	switch {
	case a == nil:
	case !nq.leadsToMaster():
		if !qc.native || nq.shard.sharedTerm != 0 {
			a.ExpectPlain(nq.loop.engine.clock.coarse())
		}
	case nq.shard.term == 0:
	case qc.native:
		a.NoteMaster(qc.hello.RunID)
	case !qc.node.native && len(nq.pool.replicas) > 0:
		a.NotePlainMaster(nq.loop.engine.clock.coarse())
	}
}

// hasComparablePositions reports whether its position alone shows that a Holdfast replica is fresh enough.
// Without epochs, the positions of two masters cannot be told apart. It asks the shared table about
// the master, because this loop may not have connected to that yet.
func (sh *shard) hasComparablePositions() bool {
	return sh.term == 0 || sh.sharedTerm == 0 && !sh.fresh.HasPlainMaster()
}

// noteAnswered records the node's replication position for the keys of the request e, so that later
// reads of these keys avoid replicas that are further behind. It must be called before the reply is
// forwarded.
func (qc *queueConn) noteAnswered(e *entry, request []byte) {
	a := qc.shard.fresh
	if a == nil || e.keys == freshness.NoKeys {
		return
	}
	k, writes := e.keys, e.mayHaveChanged()
	if writes && a.WaitingMoves.Load() > 0 {
		k = freshness.AnyKey
	}
	late := qc.native && !qc.positionIsNew && e.cmd != nil && (e.kind == kindBlocking || specs[e.cmd.ID].late)
	if k != freshness.SeveralKeys && !late {
		qc.raise(a, k, writes)
		return
	}
	l := qc.nodeQueue.loop
	buckets := append(l.buckets[:0], k)
	if k == freshness.SeveralKeys {
		buckets = qc.bucketsIn(e.cmd, request)
	}
	l.buckets = buckets
	for _, k := range buckets {
		qc.raise(a, k, writes)
	}
	if late {
		qc.askPositionOf(e.client, buckets)
	}
}

// bucketsIn returns the buckets to which the keys of a request hash in freshness.Table, which records
// per bucket how far a replica must have replicated to serve a read.
func (qc *queueConn) bucketsIn(cmd *command.Command, request []byte) []freshness.Bucket {
	l, db := qc.nodeQueue.loop, qc.nodeQueue.set.key.DB
	l.buckets = l.buckets[:0]
	if !eachKey(&l.parser, cmd, request, func(key []byte) { l.buckets = append(l.buckets, qc.shard.fresh.BucketOf(db, key)) }) {
		l.buckets = append(l.buckets, freshness.AnyKey)
	}
	l.parser.Release(request)
	return l.buckets
}

func (qc *queueConn) raise(a *freshness.Table, k freshness.Bucket, writes bool) {
	if qc.native {
		a.Raise(k, qc.position)
	}
	if writes {
		a.NoteWrite(k, qc.nodeQueue.loop.engine.clock.coarse())
	}
}

// positionRetry is the delay before a failed query for the master's replication position is repeated.
const positionRetry = 100 * time.Millisecond

func (qc *queueConn) askPositionOf(c *client, buckets []freshness.Bucket) {
	nq := qc.nodeQueue
	if pin := nq.shard.fresh.Pin(qc.position.Epoch, buckets); pin != nil {
		nq.pool.master.askForPin(pin, c)
	}
}

// askForPin asks the master for its replication position after a reply to c, which may be nil, did not report the
// position. Until the answer arrives, only the master serves reads of the pinned keys. A failed query is repeated as the
// proxy's own user, unless a newer master has taken over.
func (nq *nodeQueue) askForPin(pin *freshness.Pin, c *client) {
	again := func() {
		nq.loop.io.After(positionRetry, func() {
			if !pin.Obsolete() {
				nq.shard.ownPool().master.askForPin(pin, c)
			}
		})
	}
	nq.askPosition(func(at protocol.Position, known bool) {
		if !known {
			again()
			return
		}
		pin.Release(at)
		if c != nil {
			c.reads.observe(nq.shard, at)
		}
	}, again)
}

// noteWaitingMove records whether the client has a pending BLMOVE or BRPOPLPUSH. The flag is cleared when
// all its requests are answered.
func (r *readState) noteWaitingMove(sh *shard, waits bool) {
	a := sh.fresh
	if a == nil || r.waitsForMove == waits {
		return
	}
	r.waitsForMove = waits
	if waits {
		a.WaitingMoves.Add(1)
	} else {
		a.WaitingMoves.Add(-1)
	}
}

// keysOf returns the hash bucket of a request's keys in freshness.Table. For each bucket, that table
// records the replication position that a replica must reach before it may serve reads of those keys.
func (s *queuePool) keysOf(cmd *command.Command, args [][]byte) freshness.Bucket {
	return s.shard.fresh.KeysOf(specOf(cmd).scope, s.set.key.DB, cmd, args)
}

// eachKey calls visit for each key of a request. It returns false if the affected keys cannot be
// determined: the request names no key, is a transaction, or has an unknown command.
func eachKey(r *resp.Requests, cmd *command.Command, frame []byte, visit func(key []byte)) bool {
	if cmd == nil || cmd == execCommand || !cmd.HasKeys() {
		return false
	}
	args, n, err := r.Next(frame)
	if n == 0 || err != nil || !cmd.ArityOK(len(args)) {
		return false
	}
	found := false
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		found = true
		visit(args[i])
	})
	return found
}
