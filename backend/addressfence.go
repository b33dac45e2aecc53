package backend

import (
	"sync"

	"holdfast/backend/protocol"
)

// addressFence keeps a former holder of the floating address from changing data. Its clients have reconnected
// elsewhere, so their old requests would undo newer writes, and their blocked pops would take jobs that nobody receives.
//
// A link that carries such clients names their grant. The fence closes and refuses whole links, and so costs a request
// nothing. It is only in memory: the PROBE that lets a master serve has the current grant.
type addressFence struct {
	mu    sync.Mutex // a probe must not wait for the engine lock
	known protocol.Fence

	enforced protocol.Fence // no open link violates it; guarded by the engine lock
}

// learn records a grant, and reports whether enforce has to follow.
func (f *addressFence) learn(g protocol.Grant) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known.Learn(g)
}

func (f *addressFence) current() protocol.Fence {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.known
}

// enforce closes the links whose grant has ended. The engine lock is held.
func (f *addressFence) enforce(links map[string]*session) {
	if now := f.current(); now != f.enforced {
		f.enforced = now
		for _, s := range links {
			if s.linkGrant != (protocol.Grant{}) && !now.Admits(s.linkGrant) {
				s.closeProxyLink()
			}
		}
	}
}

// admit reports whether a link with the grant g may open, after it has closed those of earlier grants. promised is the
// node's epoch: no leader could correct a grant of a later one. The engine lock is held.
func (f *addressFence) admit(g protocol.Grant, promised uint64, links map[string]*session) bool {
	g.Epoch = min(g.Epoch, promised)
	f.learn(g)
	f.enforce(links)
	return f.enforced.Admits(g)
}
