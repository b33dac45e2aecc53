package engine

import (
	"context"
	"net"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/reload"
)

// Inherit continues what the previous process has put into w with Bequeath. otherData tells that it served
// another data set, and fixed that this process has a fixed master. Adopt must follow.
func (eng *Engine) Inherit(w *reload.Welcome, otherData, fixed bool) {
	eng.masterOnly.otherProcess.Store(true)
	eng.reload.adopting.Store(true)
	eng.reload.lastID, eng.reload.otherData, eng.reload.otherKind = w.NextID, otherData, (w.Cluster != nil) != eng.sharded
	eng.reload.wasFixed, eng.reload.bothFixed = w.Master != "", w.Master != "" && fixed
	if w.NextID >= minClientID {
		eng.nextID.Store(w.NextID)
	}
	for _, s := range []protocol.ProxySession{w.ProxySession, w.SecondSession} {
		s.Continued = s.Continued && !otherData
		eng.sessions.Inherit(s)
	}
	eng.counters.store(w.Counters)
	eng.scripts.Restore(w.Scripts)
	if w.Monitored {
		eng.masterOnly.groupMonitor.expect(eng.clock)
	}
	if w.PausedMS > 0 {
		eng.masterOnly.pausedUntil.Store(eng.clock.coarse() + w.PausedMS)
		eng.masterOnly.writePause.until.Store(eng.clock.coarse() + w.PausedMS)
	}
}

// Adopt takes over the clients of the previous process, until that process exits.
func (eng *Engine) Adopt(from reload.Inbox) {
	n := 0
	for a := range from.Arrivals {
		if a.Client.ID == reload.BatchID {
			n += eng.takeBatch(a.Batch)
		} else if eng.takeClient(a.Client, a.Conns) {
			n++
		}
	}
	eng.awaitAdoptedSubscribers()
	if eng.reload.wasFixed && eng.leavesSubscribers() {
		again := time.AfterFunc(eng.cfg.HoldTimeout, func() { eng.eachLoop(closeAllSubscribers) })
		context.AfterFunc(eng.tasks.Context(), func() { again.Stop() })
	}
	eng.log.Info("took over the clients of the previous process", "clients", n)
	eng.resumeReplicaReads()
	eng.reload.adopting.Store(false)
}

func (eng *Engine) takeClient(s *reload.Client, conns []net.Conn) bool {
	if eng.reload.otherKind && restartBlocked(s) {
		reload.CloseConns(conns[1:])
	}
	m := &netio.Moved{Conn: conns[0], Unread: s.Unread, Unsent: s.Unsent, Session: func(nc *netio.Conn) netio.Session { return eng.adopt(nc, s, conns[1:]) }}
	err := eng.server.Adopt(m)
	if err != nil {
		eng.log.Warn("cannot adopt a client of the previous process: its connection could not be transferred during the reload", "client", s.ID, "err", err)
		reload.CloseConns(conns)
	}
	return err == nil
}

// resumeReplicaReads allows reads from replicas again, once no other proxy process serves clients at
// this address. This process does not know which writes the other process answered, but the master has
// them all. So a replica must reach the master's current replication position before it serves reads.
func (eng *Engine) resumeReplicaReads() {
	eng.leases.Lease().Doubt()
	loops := eng.allLoops()
	if len(loops) == 0 || eng.fresh == nil {
		eng.masterOnly.otherProcess.Store(eng.reload.handingOver.Load())
		return
	}
	if eng.sharded { // its nodes report no positions, so every key counts as just written
		eng.fresh.NoteWrite(freshness.AnyKey, eng.clock.coarse())
		eng.masterOnly.otherProcess.Store(eng.reload.handingOver.Load())
		return
	}
	loops[0].io.Post(func() { loops[0].anyShard().resumeReplicaReads() })
}

func (sh *shard) resumeReplicaReads() {
	l, a := sh.loop, sh.fresh
	again := func() { l.io.After(positionRetry, sh.resumeReplicaReads) }
	sh.ownPool().master.askPosition(func(at protocol.Position, known bool) {
		if known {
			a.Raise(freshness.AnyKey, at)
		} else if sh.masterIsNative() { // the master did not report its replication position, for example because it is busy
			again()
			return
		}
		a.NoteWrite(freshness.AnyKey, l.engine.clock.coarse())
		l.engine.masterOnly.otherProcess.Store(l.engine.reload.handingOver.Load())
	}, again)
}
