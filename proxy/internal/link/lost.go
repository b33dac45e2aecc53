package link

import (
	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/route"
)

// Outcome is what happens to a request whose connection was lost before the reply arrived.
type Outcome uint8

const (
	Resend        Outcome = iota // the request stays queued for the next connection, because it was not sent or had no effect
	Drop                         // discarded, because nobody is waiting for the reply
	Pending                      // the request keeps its number and place until Resolve decides
	Executed                     // the request took effect, and the next master has its reply
	Overtaken                    // the request changed nothing, and the next master has its reply because a later write took effect
	ReplyTooLarge                // the request took effect, but its reply was too large for the master to store
	WatchBroken                  // an EXEC that is not executed, because its WATCH was lost with the connection: the reply is null
	Unknown                      // the request may or may not have taken effect: -UNKNOWN
	Overwritten                  // the request is not resent, because a later write of its client may have taken effect: -UNKNOWN
	Suspected                    // the request had no effect, but is suspected of crashing masters: -NOTAPPLIED
)

// Request holds the facts about a queued request that determine its outcome.
type Request struct {
	Cmd       *command.Command // nil if unknown
	Number    uint64           // of its last command on the lost connection; 0 if it was never sent
	Commands  uint64           // more than one for a transaction
	Sent      bool             // it was in flight on this connection
	Abandoned bool             // no client waits for the reply
	Own       bool             // the proxy has sent it for itself
	Local     bool             // it is no request, but a reply of the proxy that waits for its turn
	Read      bool             // it changes nothing and does not block
	MayChange bool             // it is a write, or a blocking command that writes, such as BLPOP
	Watched   bool             // it is an EXEC after a WATCH that the next connection cannot continue
	Followed  bool             // it reads keys, and a later write of its client may have taken effect
	MayKill   bool             // it may have been executing, rather than blocked or paused

	BehindResent bool // an earlier request of its client is resent, and may then show newer data than a stored reply
}

// Lost is a connection that has ended. Decide is called for each of its requests at once, and Resolve for the Pending
// ones when the next connection has opened.
type Lost struct {
	Link
	Addr     string
	Hello    protocol.HelloReply
	Cause    Cause
	ToMaster bool
	Answered uint64 // the number of requests that the node had answered

	asks bool // the next master has to report on a request
}

// Decide returns the outcome of r, and the reason for an error reply. It updates the suspicion against r.
func (l *Lost) Decide(r Request, s *Suspicion) (o Outcome, why string) {
	switch ran := r.Sent && l.Cause.MayHaveExecuted(); {
	case r.Abandoned && (ran || r.Own):
		return Drop, ""
	case !r.Sent && r.Number > 0: // it stays pending from an earlier loss
		return Resend, ""
	case !ran && r.Watched:
		return WatchBroken, ""
	case !ran, r.Local: // no node has executed it
		return Resend, ""
	case l.Numbered() && l.ToMaster && (r.MayChange || r.Read && r.Followed):
		l.asks = true // a Holdfast master can be asked, so the request becomes Pending
	case r.MayChange: // nobody can tell, as with a plain Redis
		return Unknown, BeforeReply(l.Addr)
	case r.Read && r.Followed:
		return Overwritten, BeforeReply(l.Addr)
	}
	return l.suspect(r, s) // always Pending for a master; a replica's read is resent, unless it is Suspected
}

// Question returns what the next connection's handshake has to ask its node, or nil. l may be nil.
func (l *Lost) Question() *protocol.LinkPos {
	if l == nil || !l.asks {
		return nil
	}
	return &protocol.LinkPos{ID: l.id, After: l.Answered, At: l.unchangedAt, RunID: l.Hello.RunID}
}

// Report is what the next master knows about a lost connection.
type Report struct {
	RunID    string                 // the master's own
	Outcomes *protocol.LinkOutcomes // its answer to the Question; nil if it was not asked, or has no information
}

// Lookup returns Executed with the stored reply, ReplyTooLarge, Unknown, or Resend if the request changed nothing.
func (p Report) Lookup(number uint64) (Outcome, []byte) {
	if p.Outcomes == nil {
		return Unknown, nil
	}
	switch reply, found := p.Outcomes.Replies[number]; {
	case found && len(reply) > 0:
		return Executed, reply
	case found:
		return ReplyTooLarge, nil
	case number <= p.Outcomes.From:
		return Unknown, nil
	}
	return Resend, nil
}

// overtaken returns the reply that the master has stored because a later write has overtaken r, or nil.
func (p Report) overtaken(r Request) []byte {
	if p.Outcomes == nil || route.ReadsNoKeys(r.Cmd) {
		return nil
	}
	reply := p.Outcomes.Overtaken[r.Number]
	if string(reply) == protocol.ReplyLost || string(reply) == protocol.ReplyRepeatable {
		return nil
	}
	return reply
}

// Resolve returns the outcome of a Pending request, with either the stored reply or the reason for an error reply.
func (l *Lost) Resolve(r Request, s *Suspicion, p Report) (o Outcome, reply []byte, why string) {
	o, reply = p.Lookup(r.Number)
	stored := p.overtaken(r)
	repeatable := !r.MayChange || o == Resend && LeavesTrace(r.Cmd, l.Hello) // it is certain to have had no effect
	outdated := r.BehindResent && repeatable
	switch suspicion := l.convict(r, s, p.RunID); {
	case o == Executed && !outdated:
		return o, reply, ""
	case len(stored) > 0 && !outdated:
		return Overtaken, stored, ""
	case o == ReplyTooLarge && !r.Read:
		return o, nil, "the connection to " + l.Addr + " was lost"
	case suspicion != "" && repeatable: // it ran long on a master that died, or was in flight at two deaths
		return Suspected, nil, suspicion
	case r.Followed:
		return Overwritten, nil, BeforeReply(l.Addr)
	case o == Resend && r.Watched:
		return WatchBroken, nil, ""
	case repeatable:
		return Resend, nil, ""
	}
	return Unknown, nil, BeforeReply(l.Addr)
}

// BeforeReply is the usual reason in an error reply.
func BeforeReply(addr string) string {
	return "the connection to " + addr + " was lost before it replied"
}

// LeavesTrace reports whether the next master would know of every effect that cmd had on the master that sent hello. It
// knows of changed data, and of messages if that master held them back until its replicas had them. cmd is nil for an
// unknown command, which a Holdfast node rejects.
func LeavesTrace(cmd *command.Command, hello protocol.HelloReply) bool {
	return cmd == nil || route.ChangesDataAlone(cmd) || cmd.Full == "script|load" || hello.Can(protocol.CapPipelines) && route.SendsMessage(cmd)
}
