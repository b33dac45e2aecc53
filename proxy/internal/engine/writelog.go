package engine

import (
	"math"

	"holdfast/backend/command"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/route"
)

// writeLog records in which terms the masters have answered a client's writes. The client's connection
// outlives a master, and the next master would answer WAIT without knowing of the writes that it lacks.
type writeLog struct {
	terms   []uint32 // by shard index, shard.term at the oldest write; 0 without a write
	lost    bool     // a write was answered by a master that had already been replaced
	settled bool     // a WAIT has confirmed the writes or reported their loss, so the next write starts afresh

	via       *queueConn // the connection of the latest write
	scattered bool       // the writes were made on several connections
}

// noteWrite records the request e for its client, if it may have changed data. The node of qc has answered it.
func (qc *queueConn) noteWrite(e *entry) {
	if e.client == nil || !e.mayHaveChanged() || e.cmd != nil && !e.cmd.Has(command.Write) && !route.ChangesDataAlone(e.cmd) {
		return
	}
	w := &e.client.wait.writes
	if e.cmd == execCommand && e.extra != nil && e.extra.exec.OnlyWaits {
		if _, lost := w.shards(qc.shard.loop); lost { // only a real write ends rule 2 of replicaWait
			return
		}
	}
	if w.settled {
		w.clear()
	}
	w.lost = w.lost || qc.node != qc.shard.master || qc.process != qc.node.process && qc.process != "" && qc.node.process != ""
	if w.via != qc {
		w.via, w.scattered = qc, len(w.terms) > 0
	}
	w.add(qc.shard)
	if qc.process == "" && qc.nodeQueue.dedicated {
		e.client.wait.watchMasters()
	}
}

// watchMasters opens the client's shared connection to each master that has its writes and cannot be
// identified. Without an open connection, rule 3 of the terms would miss a restart.
func (r *replicaWait) watchMasters() {
	written, _ := r.writes.shards(r.client.loop)
	for _, sh := range written {
		if sh.master.process == "" && !r.writes.settled {
			r.client.queues.to(sh).master.dial()
		}
	}
}

func (w *writeLog) clear() { *w = writeLog{terms: w.terms[:0]} }

func (w *writeLog) add(sh *shard) {
	for len(w.terms) <= sh.index {
		w.terms = append(w.terms, 0)
	}
	if w.terms[sh.index] == 0 {
		w.terms[sh.index] = sh.term
	}
}

// shards returns the shards that got writes, and whether one of their masters may have lost them.
func (w *writeLog) shards(l *loop) (written []*shard, lost bool) {
	for i, term := range w.terms {
		if term != 0 {
			written, lost = append(written, l.shards[i]), lost || term != l.shards[i].term
		}
	}
	return written, lost || w.lost
}

const lostTerm = math.MaxUint32

// state returns what the next process needs to answer the client's WAIT.
func (r *replicaWait) state() (s reload.WriteTerms) {
	l := r.client.loop
	if r.round != nil {
		s.Waited = reload.NewWaited(l.engine.clock.now() - r.round.began)
	}
	written, lost := r.writes.shards(l)
	for _, sh := range written {
		s.Latest = sh.sharedTerm
		if n := sh.master; n.process == "" {
			lost = lost || n.hasClosed // the next process could not apply rule 3 of the terms
		} else if s.Processes == nil {
			s.Processes = map[string]string{n.addr: n.process}
		} else {
			s.Processes[n.addr] = n.process
		}
	}
	if lost {
		s.Latest = lostTerm
	}
	if s.Unreported = !r.writes.settled && (lost || len(written) > 0); s.Unreported {
		s.Oldest = s.Latest
	}
	return s
}

// restore continues from the state that the previous process has sent. Outside a cluster, every client
// counts as having written, because earlier releases do not record the writes to a fixed master.
func (r *replicaWait) restore(s reload.WriteTerms) {
	l, w := r.client.loop, &r.writes
	sh := l.anyShard()
	r.waited = s.Waited.MS()
	w.settled = s.Oldest == 0 && !s.Unreported
	w.lost = s.Latest != 0 && s.Latest != sh.sharedTerm || s.Oldest != 0 && s.Oldest != s.Latest
	for addr, process := range s.Processes {
		if n := l.nodeAt(addr); n.process == "" {
			n.process = process
		} else if n.process != process {
			w.lost = true
		}
		w.lost = w.lost || l.cluster == nil && sh.master != nil && sh.master.addr != addr
	}
	if l.cluster == nil && sh.term != 0 {
		w.add(sh)
	}
}
