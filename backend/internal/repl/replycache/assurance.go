package replycache

import "holdfast/backend/protocol"

// assurance decides when a master tells its proxies that their unanswered requests have not run so far. A proxy can
// repeat a request only while no write after that position is evicted (rule 4 of Cache). The master cannot wait for the
// first such eviction, because that may happen at its successor, which cannot reach the lost links. So it acts while most
// of the cache is still older than the last assurance, and the successor's new links evict only that part.
type assurance struct {
	at      protocol.Position // of the last one
	writers int               // links that have written since
}

// fewWriters is up to how many writing links an assurance is not worth its frames.
const fewWriters = 2048

// noteWrite counts a link's write. previous is the end of its last one, or zero.
func (a *assurance) noteWrite(previous protocol.Position) {
	if !a.at.Before(previous) {
		a.writers++
	}
}

// NeedsAssurance reports whether the node's open links are due an assurance. That costs a frame on each, so it waits
// until twice as many links have written, which a failover alone does not bring about. It never waits for more than a
// quarter of the cache.
func (c *Cache) NeedsAssurance(open int) bool {
	return min(c.assurance.writers, len(c.links)) > min(max(2*open, fewWriters), maxLinks/4)
}

// NoteAssurance records that the open links have been assured of the position at.
func (c *Cache) NoteAssurance(at protocol.Position) { c.assurance = assurance{at: at} }

// Assured returns the position of the last assurance.
func (c *Cache) Assured() protocol.Position { return c.assurance.at }
