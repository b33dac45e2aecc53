package link

import "holdfast/backend/command"

// Suspicion is what speaks against one request.
//
// A request can crash its master, by using up all memory or by hanging the node until it is killed. If
// the proxy kept resending it, the request would take down one master after another. So the following
// requests are not resent after a lost connection, even though they have changed nothing:
//
//  1. A request that, according to the node's own report, had been executing for more than 100 ms when
//     the connection was lost.
//  2. A request that was in flight at the deaths of two masters. A master that was only paused or cut
//     off does not count, nor does a connection that was lost while the process lived on. A command
//     that has been blocked for a while does nothing, so it cannot have crashed its master.
//
// A request that is not resent because it may crash a master gets a -NOTAPPLIED error. Client
// libraries do not automatically retry after this error code, as many do after LOADING, READONLY or
// TRYAGAIN.
type Suspicion struct {
	mayHaveKilled bool  // the request was in flight on the lost connection, whose master may have crashed
	deadMasters   uint8 // how many nodes have died with the request in flight
}

// suspect completes Decide for a request that was in flight and may be resent. A replica that has closed the connection
// is assumed to have died. Whether a master has, only the next connection shows.
func (l *Lost) suspect(r Request, s *Suspicion) (Outcome, string) {
	mayHaveKilled := l.Cause == Closed && r.MayKill
	if l.ToMaster {
		s.mayHaveKilled = mayHaveKilled
		return Pending, ""
	}
	if mayHaveKilled {
		if r.Cmd == nil || !r.Cmd.Has(command.Fast) { // small reads are in flight at every death of a replica
			s.deadMasters++
		}
		if l.RunsLong(r.Number, r.Commands) {
			return Suspected, l.ranLong()
		}
	}
	return Resend, ""
}

// convict returns why r must not be resent, or "". The master counts as dead unless the next one has its run ID.
func (l *Lost) convict(r Request, s *Suspicion, nextRunID string) string {
	died := l.Hello.RunID == "" || l.Hello.RunID != nextRunID
	if s.mayHaveKilled && died {
		s.deadMasters++
	}
	switch s.mayHaveKilled = false; {
	case died && l.RunsLong(r.Number, r.Commands):
		return l.ranLong()
	case s.deadMasters >= 2:
		return "it was in flight when " + l.Addr + " died, and when the master before that did"
	}
	return ""
}

func (l *Lost) ranLong() string {
	return "it had been executing for a while when " + l.Addr + " was lost"
}
