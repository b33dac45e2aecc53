package engine

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
)

// streamLookup resolves each $ in a blocking XREAD to the stream's last ID. If the XREAD were resent
// with $ after a failover, it would skip the entries added in the meantime, so the proxy sends
// explicit IDs instead.
//
// The queries for the IDs are queued directly behind the client's unanswered writes, and so ahead of
// later writes. They use HOLDFAST LASTID, which a user who may XREAD can run. A node without that command
// gets XREVRANGE, first as the session's user and then, if that is denied, as the proxy's own user.
type streamLookup struct {
	client    *client
	began     uint64      // when the lookup started, in ms on the proxy's clock
	ends      []streamEnd // one query for each stream that the XREAD reads from the ID $
	asOwnUser bool        // the failed queries have been retried as the proxy's own user
	waiting   int         // number of unanswered queries
	gate      *lookupGate // holds back later writes for these queries; usually nil

	sent      atomic.Bool // the queries for the stream IDs have been cleared for sending, ahead of the writes that wait for them
	overtaken atomic.Bool // later writes stopped waiting and were sent before the queries, so the XREAD has to fail
}

// streamEnd is the query for the last ID of one stream that an XREAD reads from $.
type streamEnd struct {
	lookup *streamLookup
	key    string
	arg    int    // index of the $ among the XREAD's arguments
	id     string // the stream's last ID; "" while unknown
}

// lookupStripe selects separate node connections for the queries that resolve XREAD's $ to a stream
// ID. On a shared connection, a query could be stuck behind the writes that are waiting for it. The
// constant is a value of sessionKey.stripe, which chooses among parallel connections. No client uses
// this value, although clients can get other negative values in a reload.
const lookupStripe = math.MinInt32

var xreadCommand = command.Named("xread")

// streamEndsIn returns the streams that a request reads from $.
func streamEndsIn(cmd *command.Command, args [][]byte) (ends []streamEnd) {
	if cmd != xreadCommand {
		return nil
	}
	timeout, first := streamOptions(args)
	if timeout == 0 || first == 0 || (len(args)-first)%2 != 0 {
		return nil
	}
	streams := (len(args) - first) / 2
	for i := first + streams; i < len(args); i++ {
		if string(args[i]) == "$" {
			ends = append(ends, streamEnd{key: string(args[i-streams]), arg: i})
		}
	}
	return ends
}

// lookUpStreams starts or continues resolving the $ arguments of a blocking XREAD, and reports whether
// the command can proceed. If not, the command is dispatched again later. Other blocking commands can
// always proceed.
func lookUpStreams(c *client, pool *queuePool, cmd *command.Command, args [][]byte) bool {
	if c.lookup != nil {
		return !c.lookup.askAsOwnUser(pool.shard)
	}
	ends, nq := streamEndsIn(cmd, args), bypassGate(c, pool.master)
	if len(ends) == 0 {
		return true
	}
	if own := c.current; own != nil && own.dedicated && (own.mirror == nil || !own.mirror.tracking.cachingSent) {
		nq = own // use the client's own connection, to stay behind its requests; not after CLIENT CACHING, which would apply to this query
	}
	if c.pendingOutside(nq) {
		return false
	}
	if ok, expired := c.fitsHold(nq); !ok && c.reserved == nil {
		return expired
	}
	beginLookup(c, ends)
	c.lookup.ask(nq)
	if nq.isDown() {
		nq.shard.lookups.add(c.lookup)
	}
	return false
}

// beginLookup sets c.lookup. It takes over the place at a lookupGate that the client may have reserved.
func beginLookup(c *client, ends []streamEnd) {
	if c.lookup, c.reserved = c.reserved, nil; c.lookup == nil {
		c.lookup = &streamLookup{client: c, began: c.loop.engine.clock.now()}
	}
	c.lookup.ends = ends
}

// ask queues in nq a query for the last ID of each stream whose ID is still unknown. The client waits for the answers.
func (q *streamLookup) ask(nq *nodeQueue) {
	q.client.suspend()
	q.sent.Store(false)
	for i := range q.ends {
		if end := &q.ends[i]; end.id == "" {
			end.lookup = q
			q.waiting++
			x := &extra{streamEnd: end, showsNoData: true, onReply: end.takeReply, onFail: q.countAnswered}
			q.client.enqueue(nq, entry{client: q.client, repliesLeft: 1, kind: kindRead, extra: x, noReply: true}, end.question(nq.conn))
		}
	}
}

// askAsOwnUser retries the failed ID queries as the proxy's own user, at most once per lookup. It
// reports whether it sent them.
func (q *streamLookup) askAsOwnUser(sh *shard) bool {
	l, key := q.client.loop, q.client.queues.key
	if q.complete() || q.expired() || q.asOwnUser || key.cred == l.engine.own {
		return false
	}
	q.asOwnUser = true
	q.ask(sh.poolFor(sessionKey{Selection: reload.Selection{Proto: 2, DB: key.DB}, cred: l.engine.own, stripe: lookupStripe}).master)
	return true
}

func (q *streamLookup) countAnswered() {
	if q.waiting--; q.waiting == 0 {
		q.client.proceed()
	}
}

func (q *streamLookup) complete() bool {
	return !slices.ContainsFunc(q.ends, func(end streamEnd) bool { return end.id == "" })
}

// expired reports whether no master has answered within hold-timeout. A nil q has not expired.
func (q *streamLookup) expired() bool {
	return q != nil && !q.complete() && q.client.loop.engine.clock.since(q.began) >= q.client.loop.engine.cfg.HoldTimeout
}

// request returns the XREAD with the known IDs in place of $.
func (q *streamLookup) request(args [][]byte) []byte {
	args = slices.Clone(args)
	for _, end := range q.ends {
		if end.id != "" {
			args[end.arg] = []byte(end.id)
		}
	}
	return resp.AppendRequest(nil, args)
}

// release lets the writes proceed that were held back while q looked up the last stream IDs for an
// XREAD. q may be nil.
func (q *streamLookup) release() {
	if q != nil && q.gate != nil {
		q.gate.remove(q)
	}
}

// question returns the request for the stream's last ID: HOLDFAST LASTID if the node behind qc supports it, and
// XREVRANGE otherwise or if qc is nil.
func (end *streamEnd) question(qc *queueConn) []byte {
	if qc != nil && qc.hello.Can(protocol.CapLastID) {
		return resp.AppendCommand(nil, protocol.LastIDArgs(end.key)...)
	}
	return resp.AppendCommand(nil, "XREVRANGE", end.key, "+", "-", "COUNT", "1")
}

func (end *streamEnd) takeReply(frame []byte) ([]byte, bool) {
	switch v, _ := resp.Parse(frame); {
	case v.Kind == '$':
		end.id = v.Text
	case len(v.Elems) > 0 && len(v.Elems[0].Elems) > 0:
		end.id = v.Elems[0].Elems[0].Text
	case v.Kind == '*', bytes.HasPrefix(frame, []byte("-WRONGTYPE ")):
		end.id = "0-0"
	}
	end.lookup.countAnswered()
	return nil, true
}
