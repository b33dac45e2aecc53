package engine

import "holdfast/backend/protocol"

// A request that changed nothing cannot be resent once a later write of its client has taken effect, so
// the master replicates its reply with that write. The master cannot tell the clients of a link apart.
// The proxy therefore announces the pipelines among the requests that it is about to send. Clients that
// wait for each reply, or only read, form no pipeline and add nothing to the replication stream.

const (
	// noticeInterval is the number of replies after which a notice is sent even without a pipeline. It
	// lets the master drop its copies of those replies.
	noticeInterval = 64
	// maxJoined is the size of the largest batch that is copied to share one write with a notice.
	maxJoined = 32 << 10
)

// pipelineNotices sends HOLDFAST PIPELINES on one connection.
type pipelineNotices struct {
	checked  bool   // wanted has been determined
	wanted   bool   // the node is a master that knows the notice
	answered uint64 // fifo.answered at the last notice
	offered  bool   // next has just returned a notice
	sent     bool   // the node has had a notice, and so keeps replies
}

// next returns the notice for the next n unsent entries of qc's queue, or nil if none is needed.
func (p *pipelineNotices) next(qc *queueConn, n int) []byte {
	nq := qc.nodeQueue
	p.offered = false
	if !p.checked {
		p.checked, p.wanted = true, qc.link.Numbered() && nq.leadsToMaster() && qc.hello.Can(protocol.CapPipelines)
	}
	if !p.wanted || n == 0 {
		return nil
	}
	l := nq.loop
	l.pipelines = appendPipelines(l.pipelines[:0], &nq.fifo, n)
	if len(l.pipelines) == 0 && p.sent && nq.fifo.answered-p.answered < noticeInterval {
		return nil
	}
	p.offered = true
	l.notice = protocol.Pipelines{Answered: nq.fifo.answered, List: l.pipelines}.AppendTo(l.notice[:0])
	return l.notice
}

// write sends a batch behind the notices of both kinds, which may be nil. Its result is that of queueConn.write.
func (p *pipelineNotices) write(qc *queueConn, notice []byte, b batch) bool {
	if notice == nil {
		return qc.write(b)
	}
	nq, joined := qc.nodeQueue, b.large == nil && len(b.frames) <= maxJoined
	answered := nq.fifo.answered
	if joined {
		notice = append(notice, b.frames...)
		nq.loop.notice = notice
	}
	if !qc.nc.Send(notice) {
		return false
	}
	if qc.senders.unsent = nil; p.offered {
		p.sent, p.answered = true, answered
	}
	return joined || qc.nodeQueue == nil || qc.write(b) // a failed write has requeued the batch already
}

// appendPipelines appends the pipelines among the next n unsent entries of q.
func appendPipelines(list []protocol.Pipeline, q *fifo, n int) []protocol.Pipeline {
	var run clientRun
	place := uint64(0)
	for i, e := range q.unsentEntries {
		if i == n {
			break
		}
		if e.client != run.client {
			list = run.appendTo(list, place)
			run = clientRun{client: e.client, first: place + 1}
		}
		run.entries++
		if e.kind != kindLocalReply {
			place += e.requests()
			run.writes = run.writes || e.kind != kindRead
		}
	}
	return run.appendTo(list, place)
}

// clientRun describes consecutive entries of one client.
type clientRun struct {
	client  *client
	first   uint64 // place of the first request
	entries int
	writes  bool
}

// appendTo appends the run, which ends at the place last, if one of its writes can overtake a request.
func (r *clientRun) appendTo(list []protocol.Pipeline, last uint64) []protocol.Pipeline {
	if !r.writes || r.client == nil || r.client.pending == 1 {
		return list
	}
	return append(list, protocol.Pipeline{First: r.first, Last: last, Continued: r.client.pending > r.entries})
}
