package floating

import (
	"sync"

	"holdfast/backend/protocol"
)

var (
	// undecided is the grant of a client that connects before a restarted or reloaded proxy has heard of its group.
	undecided = protocol.Grant{Holder: "?"}
	// ungranted is the grant of a client at a machine that has the address without being its holder. Masters refuse it.
	ungranted = protocol.Grant{Holder: "-"}
)

// Grants says under which grant clients connect to the floating address. A client keeps its grant, so that the master
// can refuse its requests after the address has moved, even if it has moved back. It is safe for concurrent use.
type Grants struct {
	mu       sync.Mutex
	first    protocol.Grant // what undecided stands for
	current  protocol.Grant // keeps its epoch, so that the clients of all epochs share their links
	latest   protocol.Grant // current, as last read
	admitted protocol.Grant // the last one that a master has admitted
}

// Current returns the grant for a new client. It is zero in a proxy without a Keeper.
func (gs *Grants) Current() protocol.Grant {
	gs.mu.Lock()
	defer gs.mu.Unlock()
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
	return gs.admitted == g
}

// NoteRefusal records that the master has refused a grant. If the sentinels have issued the same generation again after
// a loss of their log, the master admits the next clients by their later epoch.
func (gs *Grants) NoteRefusal() {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	gs.current = gs.latest
}

// note records the group's latest grant, which is this proxy's if own is set.
func (gs *Grants) note(g protocol.Grant, own bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if own {
		gs.latest = g
	} else if gs.latest == undecided {
		gs.latest = ungranted
	}
	if !gs.latest.Same(gs.current) {
		gs.current = gs.latest
	}
	if gs.first == undecided {
		gs.first = gs.current
	}
}
