package engine

import (
	"time"
)

// query is a request that the proxy sends on a client's behalf. The client's current request waits for
// the answer.
type query struct {
	client  *client
	askedAt uint64
	answer  func(frame []byte) // called with the node's reply, or with nil if none comes
}

// queryTimeout limits how long a request that the proxy answers itself waits for a query to a node,
// such as a permission check. A hung node thus cannot block PING.
const queryTimeout = 500 * time.Millisecond

// ask sends the command args to a node on behalf of the client, which must have no pending requests.
// The client's current request is suspended, and is processed again when the node's reply arrives. If
// urgent is true, it is processed after queryTimeout even without a reply.
// The caller sets the client in the result if ACL LOG is to attribute a denial to it.
func (c *client) ask(nq *nodeQueue, urgent bool, answer func(frame []byte), args ...string) *origin {
	q := &query{c, c.loop.engine.clock.now(), answer}
	c.query = q
	c.suspend()
	x := &extra{
		origin:      origin{internal: true},
		showsNoData: true,
		onFail:      func() { q.answered(nil) },
		onReply: func(frame []byte) ([]byte, bool) {
			q.answered(frame)
			return nil, true
		},
	}
	e := entry{client: c, repliesLeft: 1, kind: kindRead, extra: x, noReply: true}
	c.sendCheck(bypassGate(c, nq), e, args)
	if !urgent {
		return &x.origin
	}
	if c.loop.urgentQueries = append(c.loop.urgentQueries, q); len(c.loop.urgentQueries) == 1 {
		c.loop.io.After(queryTimeout, c.loop.expireQueries)
	}
	return &x.origin
}

// answered passes the node's reply to the query's callback and resumes the client. It does nothing if
// the client has stopped waiting for this query.
func (q *query) answered(frame []byte) {
	c := q.client
	if c.query != q {
		return
	}
	if isOwnError(frame) { // it says nothing about a login or a permission
		frame = nil
	}
	c.query, c.access.queryUnanswered = nil, frame == nil
	c.proceed()
	q.answer(frame)
}

// expireQueries resumes the clients that have waited longer than queryTimeout for a node to answer a
// query that the proxy sent on their behalf. Only queries marked as urgent time out.
func (l *loop) expireQueries() {
	asking := l.urgentQueries
	l.urgentQueries = nil
	for _, q := range asking {
		switch c := q.client; {
		case c.query != q || c.closed:
		case l.engine.clock.since(q.askedAt) < queryTimeout:
			l.urgentQueries = append(l.urgentQueries, q)
		default:
			c.current.fifo.forgetClient(c) // this drops only the query, as the client has no other pending request
			c.current.settleSoon()
			q.answered(nil)
			c.countAnswered(1)
		}
	}
	if len(l.urgentQueries) > 0 {
		l.io.After(queryTimeout/4, l.expireQueries)
	}
}
