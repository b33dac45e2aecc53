package route

import "time"

// Load decides from response times whether a node limits the throughput. It does so if, for a quarter of a period, requests
// were waiting for it much longer than the network needs. The length of its queue would not show that for clients that
// do not pipeline.
type Load struct {
	began   time.Time     // of the current period
	waited  time.Duration // in long waits of this period
	longest time.Duration // response time in this period

	limitUntil time.Time
	limitTook  time.Duration // longest of the period that has set limitUntil
}

const (
	longWait   = time.Millisecond
	loadPeriod = 200 * time.Millisecond
	// limitLasts is how long a node stays the limit. Once others share its reads, its response times no longer show
	// whether it could take them all.
	limitLasts = 3 * time.Second
)

// Note records a response time of the node at p. The measurements must not overlap.
func (l *Load) Note(took time.Duration, p Place, now time.Time) {
	if wait := took - p.roundTrip; wait > max(longWait, p.roundTrip) {
		l.waited += min(wait, loadPeriod/5) // one slow command is no load
		l.longest = max(l.longest, took)
	}
	if period := now.Sub(l.began); period >= loadPeriod {
		if l.waited > period/4 {
			l.limitUntil, l.limitTook = now.Add(limitLasts), l.longest
		}
		l.began, l.waited, l.longest = now, 0, 0
	}
}

// IsLimit reports whether other nodes should take some of this node's reads.
func (l *Load) IsLimit(now time.Time) bool { return now.Before(l.limitUntil) }

// Exceeds reports whether a node that is the limit answers later than an idle one at p would.
func (l *Load) Exceeds(p Place) bool { return l.limitTook > p.roundTrip }
