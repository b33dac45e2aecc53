package backend

import (
	"math"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// wait implements WAIT. It replies immediately if enough replicas have the session's last write, or if
// the command cannot block, as in a transaction or script.
func wait(s *session, x *commands.Ctx) {
	n := s.node
	want, wantOK := types.ParseInt(x.Args[1])
	ms, wrong := waitingTime(x.Args[2], n.Now)
	switch {
	case n.Role.Kind != role.Master:
		x.Err("ERR WAIT cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
	case !wantOK:
		x.Err(errNotInt)
	case wrong != "":
		x.Err(wrong)
	default:
		have := n.Confirm.Count(s.written())
		if int64(have) >= want || !x.CanWait {
			x.Int(int64(have))
			return
		}
		n.waitForReplicas(s, int(want), ms)
	}
}

// written returns the replication offset just after the session's last write. If the session is a
// proxy's connection, it returns the node's current offset, because the proxy may have sent its
// client's writes over another connection.
func (s *session) written() uint64 {
	if s.native {
		return s.node.Stream.Offset()
	}
	return s.lastWrite
}

// waitingTime parses a timeout in milliseconds, and checks that adding it to the current time does not
// overflow (Redis: timeout.c, getTimeoutFromObjectOrReply). The second result is an error text, or "".
func waitingTime(arg []byte, now int64) (ms int64, wrong string) {
	ms, ok := types.ParseInt(arg)
	switch {
	case !ok:
		return 0, "ERR timeout is not an integer or out of range"
	case ms < 0:
		return 0, "ERR timeout is negative"
	case ms > math.MaxInt64-now:
		return 0, "ERR timeout is out of range"
	}
	return ms, ""
}

// waitForReplicas blocks the session until enough replicas have its last write or the timeout expires.
// A goroutine polls the number of such replicas, which is acceptable because WAIT is rare.
func (n *Node) waitForReplicas(s *session, want int, ms int64) {
	upTo, began, limit := s.written(), time.Now(), untilMilli(ms, 0)
	if n.Unit.Leads {
		n.Stream.GetAck()
		n.Unit.MarkDirty()
	}
	reply := func() []byte { return resp.AppendInt(nil, int64(n.Confirm.Count(upTo))) }
	n.blocking.waitFor(s, reply, func(over func() bool) []byte {
		for n.Confirm.Count(upTo) < want && (ms == 0 || time.Since(began) < limit) && !over() {
			if engine.Sleep(n.Tasks.Context(), time.Millisecond) != nil {
				return nil
			}
		}
		return reply()
	})
}

const waitLogOff = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."

// waitLog implements WAITAOF. It replies when the session's last write has been synced to disk locally and
// on the requested number of replicas.
func waitLog(s *session, x *commands.Ctx) {
	n := s.node
	local, localOK := types.ParseInt(x.Args[1])
	want, wantOK := types.ParseInt(x.Args[2])
	ms, wrong := waitingTime(x.Args[3], n.Now)
	switch {
	case !localOK:
		x.Err(errNotInt)
	case local < 0 || local > 1:
		x.Err("ERR value is out of range, value must between 0 and 1")
	case !wantOK, want < 0:
		x.Err("ERR value is out of range, must be positive")
	case wrong != "":
		x.Err(wrong)
	case n.Role.Kind != role.Master:
		x.Err("ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
	case local > 0 && !n.aof.Enabled():
		x.Err(waitLogOff)
	default:
		q := waitAOFRequest{s.written(), n.aof.Enabled(), int(local), int(min(want, math.MaxInt32))}
		here, there := n.countDisks(q)
		if q.satisfied(here, there) || !x.CanWait {
			x.Out = appendPair(x.Out, here, there)
			return
		}
		n.waitForDisks(s, q, ms)
	}
}

func appendPair(b []byte, here, there int) []byte {
	return resp.AppendInt(resp.AppendInt(resp.AppendArray(b, 2), int64(here)), int64(there))
}

// waitAOFRequest describes a WAITAOF: the offset that must be on disk (upTo), whether this node has an
// append-only file (logged), and the arguments numlocal (local) and numreplicas (want).
type waitAOFRequest struct {
	upTo        uint64
	logged      bool
	local, want int
}

func (q waitAOFRequest) satisfied(here, there int) bool { return here >= q.local && there >= q.want }

// countDisks returns the two numbers of WAITAOF's reply: 1 if this node has synced the requested
// offset to disk (otherwise 0), and the number of replicas that have.
func (n *Node) countDisks(q waitAOFRequest) (here, there int) {
	if q.logged && n.aof.Durable.Synced() >= q.upTo {
		here = 1
	}
	return here, n.Confirm.CountDurable(q.upTo)
}

// waitForDisks blocks the session until its WAITAOF is satisfied or times out. If it waits for the
// local append-only file and that is disabled meanwhile, the client gets an error.
func (n *Node) waitForDisks(s *session, q waitAOFRequest, ms int64) {
	began, limit := time.Now(), untilMilli(ms, 0)
	if n.Unit.Leads && q.want > 0 {
		n.Stream.GetAck()
		n.Unit.MarkDirty()
	}
	reply := func() []byte {
		here, there := n.countDisks(q)
		return appendPair(nil, here, there)
	}
	n.blocking.waitFor(s, reply, func(over func() bool) []byte {
		for {
			here, there := n.countDisks(q)
			switch {
			case q.satisfied(here, there), ms > 0 && time.Since(began) >= limit:
				return appendPair(nil, here, there)
			case q.local > 0 && !n.logsCommands():
				return resp.AppendError(nil, waitLogOff)
			case over() || engine.Sleep(n.Tasks.Context(), time.Millisecond) != nil:
				return nil
			}
		}
	})
}

func (n *Node) logsCommands() bool {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return n.aof.Enabled()
}
