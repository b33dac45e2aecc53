package api

import (
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"holdfast/election/internal/group"
)

// runningProxies tracks the proxies that may still have clients. The roster cannot tell: there, one that has stopped
// is just as gone as one that is frozen or cut off. Here a proxy stays until it says that it stops, or closes its
// connection and opens no other.
type runningProxies struct {
	mu        sync.Mutex
	connected map[*watcher]bool
	lost      []*watcher // their connections have ended without QUIT; the oldest is first
}

const maxLostProxies = 1024

// reconnectWait tells a crashed proxy from one that reconnects, as it does after it was frozen or cut off.
const reconnectWait = 2 * time.Second

// follow reads from a watcher's connection until it ends, and notes how it has ended.
func (r *runningProxies) follow(w *watcher, conn io.Reader) {
	r.mu.Lock()
	if r.connected == nil {
		r.connected = map[*watcher]bool{}
	}
	r.connected[w] = true
	r.lost = slices.DeleteFunc(r.lost, func(old *watcher) bool { return old.ID == w.ID && old.group == w.group })
	r.mu.Unlock()

	_, err := io.Copy(w, conn)

	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.connected, w)
	r.lost = slices.DeleteFunc(r.lost, (*watcher).hasCrashed)
	if timedOut := err != nil && !errors.Is(err, syscall.ECONNRESET) && w.isSilent(); !timedOut {
		w.backBy = time.Now().Add(reconnectWait)
	}
	if !w.stopping && !w.Unnamed && w.ID != "" {
		r.lost = append(r.lost[max(0, len(r.lost)+1-maxLostProxies):], w)
	}
}

func (w *watcher) hasCrashed() bool { return !w.backBy.IsZero() && time.Now().After(w.backBy) }

func (w *watcher) isSilent() bool { return w.unanswered.Load() > maxSilence }

// list returns the reply to HOLDFAST PROXIES: the ID, which is empty up to 0.2.0, and the address of each proxy of the
// named group. A silent proxy counts only while the roster has it, so that an operator can give it up.
func (r *runningProxies) list(name string, roster []group.Proxy) (words []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range slices.AppendSeq(slices.Clone(r.lost), maps.Keys(r.connected)) {
		switch {
		case w.group != name || w.ID == "" || w.hasCrashed():
		case w.Unnamed:
			words = append(words, "", w.Addr)
		case !w.isSilent() || slices.ContainsFunc(roster, func(p group.Proxy) bool { return p.ID == w.ID }):
			words = append(words, w.ID, w.Addr)
		}
	}
	return words
}
