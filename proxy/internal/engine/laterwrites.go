package engine

import "holdfast/proxy/internal/route"

// laterWrites records where each client's last writes are in a queue. A request before such a write is not resent,
// whatever their keys: it could see the write, or what another client did in response to it.
type laterWrites map[*client]lastWrites

// lastWrites holds queue positions, which start at 1.
type lastWrites struct{ ofAnything, ofSettings int }

// laterWritesIn collects the writes in q for which the predicate reports that they may have taken effect. A change of
// settings counts once it was sent, because the stream has no trace of a node's local settings.
func laterWritesIn(q *fifo, may func(e *entry, sent bool) bool) laterWrites {
	w, place := laterWrites{}, 0
	q.each(func(e *entry, _ []byte, sent bool) {
		if place++; e.client == nil || !e.mayHaveChanged() {
			return
		}
		last := w[e.client]
		if may(e, sent) {
			last.ofAnything = place
		}
		if (sent || e.maybeExecuted()) && (route.ConcernsSettings(e.cmd) || e.extra != nil && e.extra.exec.Administers) {
			last.ofSettings = place
		}
		w[e.client] = last
	})
	return w
}

// ifSent is a predicate for laterWritesIn that assumes every sent write took effect.
func ifSent(_ *entry, sent bool) bool { return sent }

// follow reports whether a write of the same client keeps the request at the given queue position from being resent.
func (w laterWrites) follow(e *entry, place int) bool {
	if route.ConcernsSettings(e.cmd) {
		return w[e.client].ofSettings > place
	}
	return w[e.client].ofAnything > place && !route.ReadsNoKeys(e.cmd)
}
