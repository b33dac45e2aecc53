package backend

import (
	"sync"
	"sync/atomic"

	"holdfast/backend/dense"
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
	told  atomic.Bool // the last probe had a grant; that of a leader of 0.3.0 has none

	enforced protocol.Fence // the links were last checked against it; guarded by the engine lock
}

// noteProbe records the leader's grant, and reports whether enforce has to follow.
func (f *addressFence) noteProbe(g protocol.Grant) bool {
	f.told.Store(g.Generation > 0)
	return f.learn(g)
}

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
func (f *addressFence) enforce(links dense.Map[string, *session]) {
	if now := f.current(); now != f.enforced {
		f.enforced = now
		for s := range links.Values {
			if s.linkGrant != (protocol.Grant{}) && !now.Admits(s.linkGrant) {
				s.closeProxyLink()
			}
		}
	}
}

// admit returns the error for a link with the grant g, or "" once the links of earlier grants are closed. promised is the
// node's epoch. A proxy with limited rights must not end the links of others, so it waits until the leader names its
// grant. Under a leader that names none, it is admitted and fences nobody. The engine lock is held.
func (f *addressFence) admit(g protocol.Grant, promised uint64, limited bool, links dense.Map[string, *session]) string {
	switch isNews := g.After(f.current().Latest()); {
	case g.Epoch > promised:
		return "TRYAGAIN the grant is from a later epoch than this node"
	case isNews && limited && f.told.Load():
		return "TRYAGAIN the sentinels have not named this grant yet"
	case isNews && limited:
		return ""
	}
	f.learn(g)
	if f.enforce(links); !f.enforced.Admits(g) {
		return protocol.FencedText
	}
	return ""
}
