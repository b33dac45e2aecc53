package failover

import "time"

// Timeouts that detect a failure grow with Answers.RoundTrip, by as many round trips as the awaited step needs. Leases
// and the waits for them never do.

// connectTrips bounds the round trips from an order to follow a master until the leader sees the replica's first
// acknowledgement: the order, TCP, TLS, the login, the introduction, PSYNC, the acknowledgement and a probe. The path
// between the two nodes may be longer than those from the leader, so half as many are added.
const connectTrips = 12

// trips returns the time of n round trips. The limit keeps a slow node from delaying a failover for long.
func (s *step) trips(n int) time.Duration {
	const longest = 500 * time.Millisecond
	return time.Duration(n) * min(s.a.RoundTrip, longest)
}

// connectLimit returns how long a replica may be without a stream before it counts as gone.
func (s *step) connectLimit() time.Duration { return s.g.Settings.DownAfter + s.trips(connectTrips) }
