package backend

import (
	"context"
	"net"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/proxysession"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl/ackgate"
	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// sessionFence carries out the rules of package proxysession. Like addressFence, it closes and refuses whole links. A
// proxy whose clients have stayed learns the outcomes with LINKPOS, and continues on a new link.
type sessionFence struct {
	node  *Node
	table proxysession.Table
	used  chan struct{} // wakes run, which sets no timer while there is nothing to count
	proof uint64        // the read index that the previous interval has asked for, or 0; only run uses it
}

// now reads the clock of the leases, which also runs while the machine is suspended. That costs a system call.
func (f *sessionFence) now() time.Duration { return time.Duration(ackgate.Now()) }

// hear is proxysession.Table.Hear. It needs no engine lock.
func (f *sessionFence) hear(s protocol.ProxySession, until time.Duration) (_ proxysession.Pass, admitted bool) {
	if s.ID == "" {
		return proxysession.Pass{}, true
	}
	defer f.wake()
	s.Continued = s.Continued && f.node.SharedRole.Load().Serving // otherwise the next master decides
	return f.table.Hear(s, until, f.now())
}

// reopen runs before a master serves.
func (f *sessionFence) reopen() {
	f.table.Reopen(f.now())
	f.wake()
}

func (f *sessionFence) wake() {
	select {
	case f.used <- struct{}{}:
	default:
	}
}

// run ends silent sessions until ctx is done.
func (f *sessionFence) run(ctx context.Context) {
	for from := f.now(); engine.Sleep(ctx, pace.Until(protocol.AliveInterval)) == nil; from = f.now() {
		doubts, serves := f.table.Doubts(f.now()), f.node.SharedRole.Load().Serving
		if !serves {
			f.table.Reopen(f.now())
		} else if f.table.Count(f.endInterval(from, doubts), f.node.links.dead.Limit()) {
			f.enforce()
		}
		if doubts.Sessions == 0 && !(serves && doubts.Busy) {
			select {
			case <-f.used:
			case <-ctx.Done():
			}
		}
	}
}

// endInterval finds out whether the master is to blame for a silence.
func (f *sessionFence) endInterval(from time.Duration, doubts proxysession.Doubts) proxysession.Interval {
	n, due, isolated := f.node, f.now(), false
	if doubts.Busy {
		n.Mu.Lock()
		defer n.PublishAndUnlock()
		if n.PausedUntil != 0 && n.pause.asked.All && !n.pause.leads { // such a pause also holds a proxy's handshake
			return proxysession.Interval{}
		}
	}
	switch {
	case !doubts.Isolated || n.Stopped || !n.Role.Serving:
		f.proof = 0
	case n.gate.confirmed() < f.proof:
		isolated = true
	default:
		f.proof = n.gate.readIndex()
	}
	return proxysession.Interval{From: from, To: f.now(), Waited: f.now() - due, Isolated: isolated}
}

// enforce closes the links of ended sessions. Unless a session is balanced, only those that may wait for a job have to go.
func (f *sessionFence) enforce() {
	n, closed := f.node, 0
	n.Mu.LockDuringScript()
	for s := range n.links.conns.Values {
		paused := n.pause.stalled.Has(s)
		if s.linkPass.Ended() && (s.linkPass.Balanced() || s.waiting.takesJob() || paused && !s.linkShared) {
			s.closeSilentLink()
			closed++
		}
	}
	n.Mu.Unlock()
	if closed > 0 {
		n.Log.Warn("Closed connections of a proxy that is frozen or cut off, so that its clients take no more data", "connections", closed)
	}
}

// awaitsHeartbeat reports whether the requests of a link have to wait for its session to be renewed or ended, and tries
// them again soon if so. It runs on the link's event loop. The engine lock is held.
func awaitsHeartbeat(s *session) bool {
	if !s.linkPass.Balanced() || s.linkPass.MayRun(s.node.links.sessions.now()) {
		return false
	}
	if s.linkRetry.Stop(); s.linkPass.Ended() || !s.node.Role.Serving { // the heartbeats go to the next master
		s.closeProxyLink()
	} else {
		s.linkRetry = s.conn.Loop().After(10*time.Millisecond, s.resume)
	}
	return true
}

// denyJob closes a blocked link that must not take the job which has arrived. The engine lock is held.
func (f *sessionFence) denyJob(s *session) {
	if p := s.linkPass; (p.Ended() || p.Balanced() && !p.MayRun(f.now())) && s.waiting.takesJob() {
		s.closeProxyLink()
	}
}

// takesJob reports whether the blocked request will remove what it waits for. w may be nil.
func (w *waiter) takesJob() bool { return w != nil && w.keys != nil && w.h.cmd.Has(command.Write) }

// nativeAlive implements the first HOLDFAST ALIVE of a connection. The following ones must not wait for a command, so
// the connection leaves its event loop.
func nativeAlive(s *session, x *commands.Ctx) {
	named, _, ok := protocol.ParseAliveArgs(x.Args)
	if !ok || !s.native || s.linkID != "" || !s.pending.Empty() {
		x.Err("ERR HOLDFAST ALIVE session until, after HOLDFAST HELLO 1 PROXY and in place of HOLDFAST LINK")
		return
	}
	s.closing, s.proxy.detached = true, func(conn net.Conn) { s.node.links.sessions.answer(conn, named, s.proxy.token) }
}

// answer serves the heartbeats of one session, beginning with the reply to the first. token is the proxy's, if it has one.
func (f *sessionFence) answer(conn net.Conn, named protocol.ProxySession, token string) {
	defer conn.Close()
	buf := make([]byte, 256)
	for until, ok := time.Duration(0), true; ok && !isRevoked(f.node, token); until, ok = readHeartbeat(conn, buf) {
		reply := resp.AppendInt(buf[:0], f.now().Milliseconds())
		if _, admitted := f.hear(named, until); !admitted {
			reply = resp.AppendError(buf[:0], protocol.SessionEndedText)
		}
		named.Continued = true
		_ = conn.SetDeadline(time.Now().Add(controlIdle))
		_, _ = conn.Write(reply) // after an error, the read fails too
	}
}

// readHeartbeat reads one request. A proxy sends the next only when it has the reply.
func readHeartbeat(conn net.Conn, buf []byte) (until time.Duration, ok bool) {
	var parser resp.Requests
	for have := 0; have < len(buf); {
		got, err := conn.Read(buf[have:])
		if have += got; err != nil {
			break
		}
		if args, size, err := parser.Next(buf[:have]); err != nil || size > 0 {
			_, until, ok = protocol.ParseAliveArgs(args)
			break
		}
	}
	return until, ok
}
