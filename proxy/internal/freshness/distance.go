package freshness

import (
	"slices"
	"time"
)

// Distance estimates the round-trip time to a node as the shortest of the latest polls, since load only ever adds
// to it. It does no I/O and reads no clock: its times are milliseconds on the caller's.
type Distance struct {
	latest     [4]time.Duration // oldest first
	shortest   time.Duration    // 0 until the first poll
	measuredAt uint64

	InZone, OutOfZone bool // relative to the proxy; both are false if it or the node has no zone
}

const (
	distanceValidFor = 2500 // ms after which a node that has answered no poll counts as infinitely far

	// A node is nearer than another only if it saves more than this time and an eighth of its own. Noise would
	// otherwise move the reads back and forth.
	distanceMargin = 250 * time.Microsecond
)

// Observe records the round-trip time of a poll.
func (d *Distance) Observe(took time.Duration, now uint64) {
	known := d.isKnown(now)
	for i := range d.latest {
		if known && i+1 < len(d.latest) {
			d.latest[i] = d.latest[i+1]
		} else {
			d.latest[i] = took
		}
	}
	d.shortest, d.measuredAt = slices.Min(d.latest[:]), now
}

// Locate records the zones of the node and of the proxy.
func (d *Distance) Locate(zone, own string) {
	known := zone != "" && own != ""
	d.InZone, d.OutOfZone = known && zone == own, known && zone != own
}

// IsNearer reports whether only this node is in the proxy's zone, or else answers clearly faster than the other.
func (d *Distance) IsNearer(other *Distance, now uint64) bool {
	if d.InZone != other.InZone && d.isKnown(now) && other.isKnown(now) {
		return d.InZone
	}
	return d.isKnown(now) && (!other.isKnown(now) || d.shortest+d.shortest/8+distanceMargin < other.shortest)
}

func (d *Distance) isKnown(now uint64) bool {
	return d.shortest > 0 && now <= d.measuredAt+distanceValidFor
}
