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
	// maxJoined is the size of the largest batch that is copied behind its notices, to share their TLS record.
	maxJoined = 16 << 10
)

// pipelineNotices sends HOLDFAST PIPELINES on one connection.
type pipelineNotices struct {
	checked  bool   // wanted has been determined
	wanted   bool   // the node is a master that knows the notice
	answered uint64 // fifo.answered at the last notice
	sent     bool   // the node has had a notice, and so keeps replies
}

// noticesFor returns the notices of both kinds for the next n unsent entries. They count as sent, so it makes none
// while the socket would refuse them.
func (qc *queueConn) noticesFor(n int) []byte {
	if n == 0 || qc.nc.Unsent() > 0 {
		return nil
	}
	l := qc.nodeQueue.loop
	l.notice = qc.senders.appendTo(qc.notices.appendTo(l.notice[:0], qc, n), qc.nodeQueue, n)
	return l.notice
}

// appendTo appends the notice for the next n unsent entries of qc's queue, if one is needed.
func (p *pipelineNotices) appendTo(b []byte, qc *queueConn, n int) []byte {
	nq := qc.nodeQueue
	if !p.checked {
		p.checked, p.wanted = true, qc.link.Numbered() && nq.leadsToMaster() && qc.hello.Can(protocol.CapPipelines)
	}
	if !p.wanted {
		return b
	}
	l := nq.loop
	l.pipelines = appendPipelines(l.pipelines[:0], &nq.fifo, n)
	if len(l.pipelines) == 0 && p.sent && nq.fifo.answered-p.answered < noticeInterval {
		return b
	}
	p.sent, p.answered = true, nq.fifo.answered
	return protocol.Pipelines{Answered: nq.fifo.answered, List: l.pipelines}.AppendTo(b)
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
