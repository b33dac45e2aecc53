package workload

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	keptReply          = 64 << 10         // the largest reply to a write that survives a failover
	keptOvertakenReply = 2 << 10          // the same for a request that changed nothing
	acksTimeout        = 10 * time.Second // write-acks-timeout
	promptly           = time.Second      // within which an undisturbed group answers
	timerSlack         = 10 * time.Millisecond
)

// checkReply judges what does not depend on the order of the requests. sameKey has all operations on o's key.
func (c checker) checkReply(o *operation, sameKey []*operation) error {
	switch {
	case o.errorCode() != "" && !c.explainsError(o, sameKey):
		return violation("an error has none of its listed causes", o)
	case o.aborted() && !c.explainsAbort(o, sameKey):
		return violation("a transaction was aborted, although the master could prove its key unchanged", o.watch, o)
	case o.watch != nil && o.applied() && c.conflictOf(o, sameKey) != nil:
		return violation("a transaction ran, although its watched key had changed", o.watch, c.conflictOf(o, sameKey), o)
	case o.reply == null && o.took() < o.blocksFor()-timerSlack:
		return violation("a blocking pop ended before its timeout", o)
	case o.reply != "" && o.ended > o.awaited.add(o.blocksFor()+promptly) && !c.explainsWait(o):
		return violation("a reply was late, although the group had recovered", o)
	case o.answered() && o.key == key{} && !fitsKeyless(o.commands[0], o.reply):
		return violation("a reply does not fit its request", o)
	}
	return nil
}

func (c checker) explainsError(o *operation, sameKey []*operation) bool {
	switch o.errorCode() {
	case "UNAVAILABLE":
		return c.waited(o, c.target.holdTimeout())
	case "UNKNOWN":
		return c.explainsUnknown(o, sameKey)
	case "NOACKS": // with write-acks 0, a reply waits only for the disk or for the lease
		return c.waited(o, acksTimeout) && (!c.target.Unconfirmed || c.Stalls.during(o) || c.LostLinks.during(o)) || c.FullDisks.during(o)
	case "APPLIED":
		return c.LostLinks.during(o) && largestReply(o, sameKey) > keptReply
	case "NOTAPPLIED":
		masters := len(c.newMasters(o.conn.endpoint, o.sent, o.ended))
		return c.Stalls.during(o) || masters >= 2 || masters == 1 && o.name() == "LRANGE" && c.Downtimes.beginDuring(o) >= 2
	case "MISCONF":
		return c.FullDisks.during(o) && !o.isRead()
	case "OOM":
		return (c.evicts || c.FullMemory.during(o)) && !o.isRead()
	case "READONLY":
		return c.Standby.during(o) && !o.isRead()
	case "EXECABORT": // the next master has kept the reply to EXEC, but not the refusal that explains it
		return o.isTransaction() && c.LostLinks.during(o) && c.overtaken(o) && (c.evicts || c.FullMemory.during(o) || c.FullDisks.during(o) || c.Standby.during(o))
	case "UNBLOCKED": // as when a Redis becomes a replica
		return c.Standby.during(o) && o.blocksFor() > 0
	case "NOSCRIPT":
		return o.name() == "EVALSHA" && c.mayLackScript(o)
	}
	return false
}

// mayLackScript reports whether an EVALSHA may have met a node without its script.
func (c checker) mayLackScript(o *operation) bool {
	load := o.basis
	if c.Standby.during(load) || c.Standby.during(o) {
		return true
	}
	forgets := func(crash Loss) bool { return crash.mayUndo(load) && crash.start() <= o.ended }
	return c.mayHaveLost(load) || slices.ContainsFunc(c.LoneCrashes, forgets)
}

// explainsWait reports whether a fault has lasted until the end of o. If a fault has kept a blocking pop from reaching
// the proxy, its timeout has begun only afterwards.
func (c checker) explainsWait(o *operation) bool {
	endpoint := o.conn.endpoint
	return c.Delays.cover(endpoint, o.ended) ||
		c.Delays.cover(endpoint, o.awaited.add(timerSlack)) && c.Delays.touch(endpoint, o.ended.add(-o.blocksFor()), o.ended)
}

// waited reports whether faults have held o up until a timeout. Its reply may then have waited for earlier ones.
func (c checker) waited(o *operation, timeout time.Duration) bool {
	from := o.sent.add(timeout - timerSlack)
	return from <= o.ended && c.Delays.touch(o.conn.endpoint, from, o.ended)
}

// explainsUnknown follows the list under "Unknown outcomes" in docs/reference/consistency.md.
func (c checker) explainsUnknown(o *operation, sameKey []*operation) bool {
	overtaken := c.overtaken(o)
	if c.waited(o, c.target.holdTimeout()) || overtaken && (c.waited(o, acksTimeout) || c.FullDisks.during(o)) {
		return true
	}
	if o.isRead() && c.FullDisks.during(o) && c.followedBy(o, func(w *operation) bool { return w.errorCode() == "MISCONF" }) {
		return true // the proxy decides before it learns that the write was refused
	}
	if !o.isRead() && c.LoneFullDisks.during(o) {
		return true
	}
	if overtaken && c.LostLinks.during(o) && largestReply(o, sameKey) > keptOvertakenReply {
		return true
	}
	return slices.ContainsFunc(c.newMasters(o.conn.endpoint, o.sent, o.ended), func(m Reign) bool {
		return overtaken && m.loadedAfter(o.sent) || c.lacksReplies(m)
	})
}

// lacksReplies reports whether a master has loaded a file that omits messages, or whose base has no replies. That also
// concerns a later request, if its link has been idle since.
func (c checker) lacksReplies(m Reign) bool {
	omitted := func(p *operation) bool { return p.key.use == subscriptions && m.loadedAfter(p.sent) }
	return c.target.NoPreamble && !m.Loaded.IsZero() || slices.ContainsFunc(slices.Concat(c.operations, c.visits), omitted)
}

// overtaken reports whether a write that was pipelined behind o may have taken effect.
func (c checker) overtaken(o *operation) bool { return c.followedBy(o, (*operation).mayHaveWritten) }

// followedBy reports whether such a request was pipelined behind o.
func (c checker) followedBy(o *operation, is func(*operation) bool) bool {
	return slices.ContainsFunc(c.operations, func(w *operation) bool {
		return w.conn == o.conn && o.sent < w.sent && w.sent < o.ended && is(w)
	})
}

// largestReply returns an upper bound for the size of the reply that o did not get.
func largestReply(o *operation, sameKey []*operation) int {
	const framing = 64
	largest, sum := 0, 0
	for _, w := range sameKey {
		if w.sent < o.ended {
			for _, word := range slices.Concat(w.commands...) {
				size := repetitions(word) * (len(word) + 1)
				largest, sum = max(largest, size), sum+size
			}
		}
	}
	if o.key.use == queues {
		largest = sum
	}
	return len(o.commands) * (largest + framing)
}

// checkEnd judges how a connection has ended.
func (c checker) checkEnd(conn *connection) error {
	if conn.failure == nil || c.explainsFailure(conn) {
		return nil
	}
	return violation(fmt.Sprintf("the connection of %v from %v failed at %v without a listed cause: %v", conn, conn.dialed, conn.closed, conn.failure))
}

func (c checker) explainsFailure(conn *connection) bool {
	heard := c.lastHeard(conn)
	switch {
	case errors.As(conn.failure, new(unexpectedReply)):
		return false
	case c.Disconnections.touch(conn.endpoint, heard, conn.closed):
		return true
	case strings.Contains(conn.failure.Error(), "while this connection was opened"):
		return c.Probations.touch(conn.endpoint, conn.dialed, conn.closed) && c.CutOffs.touch(conn.endpoint, conn.dialed, conn.closed)
	case errors.Is(conn.failure, net.ErrClosed): // by the balancer
		return c.CutOffs.touch(conn.endpoint, heard, conn.closed)
	case os.IsTimeout(conn.failure):
		return c.Delays.cover(conn.endpoint, conn.closed) || slices.ContainsFunc(c.operations, func(o *operation) bool {
			return o.conn == conn && o.reply == "" && c.explainsWait(o)
		})
	}
	if c.loginFoundNoMaster(conn) {
		return true
	}
	heard = c.CutOffs.reachBack(conn.endpoint, heard) // it may have subscribed at a master that was cut off
	return conn.subscription != nil && (c.lossBetween(conn.dialed, conn.closed) || c.sourceLacksMessages(conn, heard) ||
		slices.ContainsFunc(c.newMasters(conn.endpoint, heard, conn.closed), func(m Reign) bool { return m.loadedAfter(heard) }))
}

// loginFoundNoMaster reports whether the proxy had to close conn, so that nothing behind AUTH runs as the wrong user.
func (c checker) loginFoundNoMaster(conn *connection) bool {
	return slices.ContainsFunc(c.operations, func(o *operation) bool {
		return o.conn == conn && o.name() == "AUTH" && o.errorCode() == "UNAVAILABLE"
	})
}

// sourceLacksMessages reports whether conn was at a standby while a master took over that may have sent it a filler.
func (c checker) sourceLacksMessages(conn *connection, heard instant) bool {
	since := c.Standby.reachBack(conn.endpoint, heard)
	return c.Standby.touch(conn.endpoint, heard, conn.closed) &&
		slices.ContainsFunc(c.Masters, func(m Reign) bool { return m.start() <= conn.closed && m.loadedAfter(since) })
}

// lastHeard returns the latest time at which the connection is known to have worked.
func (c checker) lastHeard(conn *connection) instant {
	heard := conn.dialed
	for _, o := range c.operations {
		if o.conn == conn && o.reply != "" {
			heard = o.sent
		}
	}
	if n := len(conn.messages); n > 0 {
		heard = max(heard, c.CutOffs.reachBack(conn.endpoint, conn.messages[n-1].at)) // a cut may have delayed it
	}
	return heard
}

func fitsKeyless(c command, reply string) bool {
	switch c[0] {
	case "HELLO":
		return strings.Contains(reply, " proto :3 ")
	case "CLIENT":
		return reply[0] == ':'
	case "SETRANGE":
		return reply == array(integer(ballastSize), integer(1))
	case "SCRIPT":
		return reply == scriptDigest(c[2])
	case "SUBSCRIBE", "PSUBSCRIBE":
		return reply == array(strings.ToLower(c[0]), c[1], integer(1))
	}
	return reply == "+OK"
}
