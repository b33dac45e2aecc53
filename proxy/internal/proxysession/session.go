// Package proxysession tells the master that this proxy runs, so that a frozen or lost proxy takes no jobs.
//
// A plain session does only that. But some clients of such a proxy (Scope) leave for another, and their old requests
// would undo newer writes. Each of them belongs to the balanced session in which it has connected, and is closed when
// that ends. The rules for balanced sessions:
//
//  1. A session ends when the process has been frozen or isolated for protocol.SessionLimit, or an event loop has been
//     busy for busyLimit. The proofs of package contact tell isolation from a failover. The master's answer alone would
//     not: it may be on this machine. A proxy that has yet to learn of a master from its sentinels counts as isolated.
//  2. A session also ends when the master refuses it (backend/internal/clients/proxysession).
//  3. The next session begins at once, so a proxy that remains cut off closes its clients again and again.
//  4. A connection that has waited to be accepted belongs to the session in which its client has opened it.
//  5. With RemoteClients, the session is dormant while the sentinels know no other proxy. It does not end then, and its
//     clients' links name the plain session. If it wakes without a recent proof, it ends at once by rule 1.
package proxysession

import (
	"crypto/rand"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/contact"
)

const (
	// busyLimit leaves an event loop time for a large value on busy cores. The machine accepts connections meanwhile, and
	// the manual's HAProxy then waits 3.6 seconds for its checks.
	busyLimit = 3 * time.Second
	// relayDelay is for how long after a freeze new connections count as old. A relay on this machine, as in a service
	// mesh, opens one for each client that has waited there.
	relayDelay = 250 * time.Millisecond
	// handshakeLife is how long a kernel may keep an incomplete connection.
	handshakeLife = 2 * time.Minute
)

// cause says why a session has ended.
type cause string

const (
	frozen   cause = "the proxy was frozen, or short of CPU time"
	stuck    cause = "an event loop of the proxy was busy for too long"
	isolated cause = "the proxy reached neither a majority of the sentinels nor a master whose replicas confirm it"
	fenced   cause = "the master did not hear the proxy"
)

// session is the state of a session at one moment. Its methods are pure.
type session struct {
	protocol.ProxySession
	dormant bool // see rule 5
	began   time.Time
	after   cause     // what has ended the previous session; "" for the first
	ran     time.Time // the process has run since
	visited time.Time // all event loops have run since
	reached time.Time // the group has answered since
}

func newSession(balanced bool, after cause, now time.Time) session {
	named := protocol.ProxySession{ID: strings.ToLower(rand.Text()), Balanced: balanced}
	return session{ProxySession: named, began: now, after: after, ran: now, visited: now, reached: now}
}

// left returns for how long after now the session lasts without further proofs.
func (s *session) left(now time.Time) time.Duration {
	away := max(contact.Elapsed(s.ran, now), contact.Elapsed(s.reached, now))
	return min(protocol.SessionLimit-away, busyLimit-now.Sub(s.visited))
}

// lapse applies rule 1. It returns "" while the session lasts.
func (s *session) lapse(now time.Time) cause {
	switch {
	case !s.Balanced || s.dormant || s.left(now) > 0:
		return ""
	case contact.Elapsed(s.ran, now) >= protocol.SessionLimit/2:
		return frozen
	case now.Sub(s.visited) >= busyLimit:
		return stuck
	}
	return isolated
}

// isCutOff reports whether the isolation that has ended the previous session continues.
func (s *session) isCutOff() bool {
	return !s.dormant && s.after == isolated && !s.reached.After(s.began)
}

// admits applies rule 4. It calls opened only while that can matter.
func (s *session) admits(opened func() time.Time, now time.Time) bool {
	switch {
	case s.after == "" || s.dormant || now.Sub(s.began) > handshakeLife:
		return true
	case s.after == frozen:
		return opened().After(s.began.Add(relayDelay))
	}
	return opened().After(s.began)
}
