package health

import (
	"slices"
	"time"
)

// RoundTrips remembers how long the latest replies over one link took. The zero value describes a link without delay.
type RoundTrips struct {
	latest [64]time.Duration // the newest first
	count  int
	worst  time.Duration // the longest but one, because a single one may be due to a start or a pause
}

// Add records the time from a request to its reply.
func (r *RoundTrips) Add(d time.Duration) {
	copy(r.latest[1:], r.latest[:])
	r.latest[0] = d
	r.count = min(r.count+1, len(r.latest))
	sorted := r.latest
	slices.Sort(sorted[:])
	r.worst = sorted[len(sorted)-2]
}

// Measured reports whether any reply has been recorded.
func (r *RoundTrips) Measured() bool { return r.count > 0 }

// Usual returns the delay of the link itself. It takes the best of a few replies, because a new connection, a lost
// packet or a busy process delays only some of them. Below a few milliseconds it is 0, so that noise
// changes no timeout on a fast network.
func (r *RoundTrips) Usual() time.Duration {
	const few, precision = 3, 5 * time.Millisecond
	if r.count == 0 {
		return 0
	}
	return slices.Min(r.latest[:min(r.count, few)]).Truncate(precision)
}

// Slack returns how much longer than on a perfect link a reply may take, before its absence means anything. TCP
// doubles its wait each time that it loses the same packet, so three losses take seven times as long as one.
func (r *RoundTrips) Slack() time.Duration {
	const most = 3 * time.Second
	return min(8*r.worst, most)
}
