package floating

import (
	"sync"
	"time"

	"holdfast/backend/protocol"
)

var (
	// undecided is the grant of a client that connects before a restarted or reloaded proxy has heard of its group.
	undecided = protocol.Grant{Holder: "?"}
	// ungranted is the grant of a client at a machine that has the address without being its holder.
	ungranted = protocol.Grant{Holder: "-"}
)

// Grants says under which grant clients connect to the floating address. A client keeps its grant, so that the master
// can refuse its requests after the address has moved, even if it has moved back. It is safe for concurrent use.
type Grants struct {
	mu       sync.Mutex
	first    protocol.Grant // what undecided stands for
	current  protocol.Grant // keeps its epoch once admitted, so that the clients of all epochs share their links
	latest   protocol.Grant // current, as last read
	admitted protocol.Grant // the last one that a master has admitted

	changed time.Time // when current replaced another grant
	ended   bool      // another machine has been named since
}

// At returns the grant for a client that was accepted at the given time. It is zero in a proxy without a Keeper.
func (gs *Grants) At(accepted time.Time) protocol.Grant {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if accepted.Before(gs.changed) { // the address has left and returned during a TLS handshake
		return ungranted
	}
	return gs.current
}

// Resolve returns a client's grant as a master or the next process has to be told, and whether that is known yet.
func (gs *Grants) Resolve(g protocol.Grant) (_ protocol.Grant, known bool) {
	if g != undecided {
		return g, true
	}
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return gs.first, gs.first != undecided
}

// NoteAdmission records that a master has admitted a client's grant, and so has fenced the former holders.
func (gs *Grants) NoteAdmission(g protocol.Grant) {
	g, _ = gs.Resolve(g)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.admitted = g
}

// IsAdmitted reports whether g is the grant of the last NoteAdmission.
func (gs *Grants) IsAdmitted(g protocol.Grant) bool {
	g, _ = gs.Resolve(g)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	return gs.admitted.Same(g)
}

// NoteRefusal records that the master has refused a grant. The sentinels may have lost a move that this proxy has
// missed too. The master then admits the next clients by their later epoch.
func (gs *Grants) NoteRefusal(g protocol.Grant) {
	g, _ = gs.Resolve(g)
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if g == gs.current {
		gs.current, gs.admitted = gs.latest, protocol.Grant{}
	}
}

// await leaves the grant of new clients undecided until the first call of note.
func (gs *Grants) await() { gs.first, gs.current, gs.latest = undecided, undecided, undecided }

// note records the group's latest grant, which is this proxy's if own is set.
func (gs *Grants) note(g protocol.Grant, own bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	switch {
	case gs.first == undecided:
		if !own {
			g = ungranted
		}
		gs.first, gs.current, gs.latest = g, g, g
	case !own:
	case gs.ended || !g.Same(gs.current):
		gs.current, gs.latest, gs.admitted, gs.changed = g, g, protocol.Grant{}, time.Now()
	case !g.Same(gs.admitted): // if it comes from a log that was rolled back, it is valid only from the next epoch on
		gs.current, gs.latest = g, g
	default:
		gs.latest = g
	}
	gs.ended = !own
}
