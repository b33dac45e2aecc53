package proxysession

import (
	"context"
	"sync"
	"time"

	"holdfast/backend/protocol"
)

// Sessions are the one or two sessions of a proxy. It is safe for concurrent use.
//
// A client in the Scope has the ID of the balanced session in which it has connected. Any other has the ID "".
type Sessions struct {
	Scope    Scope
	balanced *keeper // nil with NoClients
	plain    *keeper // protects only jobs; nil with AllClients
}

// New returns new sessions. It must be called before the source of o.Nodes runs.
func New(scope Scope, o Options) *Sessions {
	ss := &Sessions{Scope: scope}
	if scope != NoClients {
		ss.balanced = newKeeper(o, true)
	}
	if scope != AllClients {
		ss.plain = newKeeper(o, false)
	}
	if scope == RemoteClients {
		ss.balanced.noteOtherProxies(false)
		o.Nodes.Source.OtherProxies.OnChange = ss.balanced.noteOtherProxies
	}
	return ss
}

// Run keeps the sessions until ctx is done.
func (ss *Sessions) Run(ctx context.Context) {
	var running sync.WaitGroup
	for _, k := range ss.keepers() {
		running.Go(func() { k.run(ctx) })
	}
	running.Wait()
}

func (ss *Sessions) keepers() []*keeper {
	switch ss.Scope {
	case NoClients:
		return []*keeper{ss.plain}
	case AllClients:
		return []*keeper{ss.balanced}
	}
	return []*keeper{ss.plain, ss.balanced}
}

// State returns the sessions for the next process. The first is the one that 0.5.0 has with the same configuration.
func (ss *Sessions) State() (first, second protocol.ProxySession) {
	var all [2]protocol.ProxySession
	for i, k := range ss.keepers() {
		all[i] = k.current().ProxySession
	}
	return all[0], all[1]
}

// Inherit continues a session of the previous process, if this one has a session of that kind. It must precede Run.
func (ss *Sessions) Inherit(previous protocol.ProxySession) {
	for _, k := range ss.keepers() {
		k.inherit(previous)
	}
}

// BalancedID returns the ID of the balanced session, or "" if there is none.
func (ss *Sessions) BalancedID() string {
	if ss.balanced == nil {
		return ""
	}
	return ss.balanced.current().ID
}

// Admit returns the ID for a new client in the Scope. opened says when the client has opened the connection.
func (ss *Sessions) Admit(opened func() time.Time) (id string, admitted bool) {
	return ss.balanced.admit(opened)
}

// Protects reports whether the clients in the Scope are protected now.
func (ss *Sessions) Protects() bool { return ss.balanced != nil && !ss.balanced.current().dormant }

// IsCutOff reports whether the proxy protects clients, and is isolated now.
func (ss *Sessions) IsCutOff() bool { return ss.balanced != nil && ss.balanced.current().isCutOff() }

// ForLink returns what a link to the master names if its clients have the given ID. It is zero if their session has
// ended, and if the master would miss the heartbeats. With AllClients, it is also zero for the proxy's own links, which
// outlast sessions.
func (ss *Sessions) ForLink(id string) protocol.ProxySession {
	switch {
	case id != "" && ss.Protects():
		if s := ss.balanced.forLink(); s.ID == id {
			return s
		}
	case ss.plain != nil:
		return ss.plain.forLink()
	}
	return protocol.ProxySession{}
}

// NoteRefusal records that the master has refused the session with the given ID. It refuses only balanced ones.
func (ss *Sessions) NoteRefusal(id string) {
	if ss.balanced != nil {
		ss.balanced.noteRefusal(id)
	}
}

// Want says that a client may wait for a job. Only then does the plain session need heartbeats.
func (ss *Sessions) Want() {
	if ss.plain != nil {
		ss.plain.want()
	}
}
