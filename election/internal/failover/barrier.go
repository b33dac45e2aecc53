package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// A newly chosen master does not serve until N replicas have acknowledged its first replication
// record. This wait is called the barrier. N is normally the write-acks setting. Only certain
// replicas, called holders, count toward N. These rules decide how long the master waits for them:
//
//  1. With write-acks-policy strict, the master waits for N holders, however long they take to load
//     their data.
//  2. With write-acks-policy degrade, it waits at most loadGrace for a holder that is loading or in a
//     full resync, and at most down-after for a holder to connect and catch up. If fewer than N holders
//     are left, the failover restarts with a lower N, which the +write-acks-degraded event announces.
//     The time limit does not apply while a slow read delays the holder or the master (reading.go).
//     Both limits grow with the round trip (distance.go). If the master is to blame, another one is tried first (stream.go).
//  3. These rules do not affect which nodes must answer before a master is chosen (see choose). That
//     depends only on the holders of the old master.
//  4. A returning replica becomes a holder only when it has nearly caught up. Otherwise every write
//     would wait for it to catch up.
const (
	loadGrace      = 300 * time.Millisecond // how long a new master waits for a loading replica before write-acks is lowered; enough for a small data set
	firstLoadGrace = 5 * time.Second        // replaces loadGrace for the first master, whose replicas all need a full resync

	caughtUpWithin = 1 << 20          // a replica has caught up when it is at most this many bytes behind
	catchUpLimit   = 30 * time.Second // after this time a lagging replica counts toward write-acks anyway, so that write-acks does not stay lowered forever
)

// unreached reports whether the promotion should be given up, because the chosen master has waited
// long enough and too few replicas can acknowledge its first replication record.
func (s *step) unreached() bool {
	if s.g.Settings.Strict {
		return s.inPhase() > s.g.Settings.FailoverTimeout && s.nextHolders(s.streaming()) < s.g.Next.N && len(s.loading()) == 0
	}
	return s.awaited() < s.g.Next.N
}

// fewer returns how far below write-acks the next failover attempt sets the number of required
// acknowledgements. It is 0 unless too few replicas can acknowledge the chosen master's writes, and
// always 0 with write-acks-policy strict. With zones, a healthy replica may be outside the holders. So the attempt
// with the given epoch leaves out the late replicas instead, and lowers N only if too few others remain.
func (s *step) fewer(epoch uint64) int {
	switch {
	case s.g.Settings.Strict || !s.unreached():
		return 0
	case !s.g.Zoned():
		return s.g.Settings.WriteAcks - s.awaited()
	}
	for _, addr := range s.g.Others() {
		if slices.Contains(s.loading(), addr) || s.barrierOverdue() && !slices.Contains(union(s.caughtUp(), s.readers()), addr) {
			s.a.node(addr).lateFor = epoch
		}
	}
	return 0
}

// barrierOverdue reports whether the replicas have had enough time to connect to the chosen master and catch up.
func (s *step) barrierOverdue() bool {
	return s.inPhase() > min(s.g.Settings.FailoverTimeout, max(s.g.Settings.DownAfter, time.Second))+s.trips(connectTrips) && !s.a.node(s.g.Master.Addr).reading()
}

// awaited counts the replicas that may still acknowledge the newly chosen master's first replication
// record. A replica that is loading data counts only during a short grace period. Once the promotion
// has lasted about down-after-milliseconds, any other replica counts only if it has caught up or is reading.
func (s *step) awaited() int {
	g, grace := s.g, loadGrace
	if g.Opened.Epoch == 0 {
		grace = firstLoadGrace
	}
	loading := s.nextHolders(s.loading())
	count := len(g.Next.Members) - loading
	if s.barrierOverdue() {
		count = s.nextHolders(union(s.caughtUp(), s.readers()))
	}
	if s.inPhase() <= grace+s.trips(connectTrips) {
		count += loading
	}
	return count
}

// nextHolders counts the nodes in addrs that may count toward write-acks for the newly chosen master.
// These are the nodes listed in s.g.Next, and the nodes that cannot be looked up there because the ID
// of their data is not known yet.
func (s *step) nextHolders(addrs []string) (count int) {
	for _, addr := range addrs {
		if known := s.incarnation(addr); known == "" || s.g.Next.Has(known) {
			count++
		}
	}
	return count
}

// loading returns the replicas that are loading their files or are in a full resync. It uses the
// reports of both sides: the master is the first to know that a replica needs a snapshot, and only the
// replica knows when the snapshot is loaded.
func (s *step) loading() (addrs []string) {
	for _, addr := range s.g.Others() {
		n := s.a.node(addr)
		feed, fed := s.feedOf(addr)
		switch {
		case n.down || n.refused > 0, fed && feed.State == protocol.StateOnline:
		case fed, n.probe != nil && (n.probe.Loading || n.probe.Link == protocol.LinkSync):
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// feedOf returns the entry for the replica at addr in the master's last PROBE reply. If the replica
// has several connections to the master, it returns the entry of the newest.
func (s *step) feedOf(addr string) (feed protocol.Replica, found bool) {
	if m := s.a.node(s.g.Master.Addr).probe; m != nil && m.RunID == s.g.Master.RunID {
		for _, r := range slices.Backward(m.Replicas) {
			if r.RunID != "" && r.RunID == s.runID(addr) {
				return r, true
			}
		}
	}
	return feed, false
}

// farBehind reports whether a connected replica is more than caughtUpWithin bytes behind the master.
func (s *step) farBehind(addr string) bool {
	feed, fed := s.feedOf(addr)
	if p := s.a.node(addr).probe; p != nil && feed.Acked == 0 { // nothing acknowledged on this connection yet; use the replica's own offset
		feed.Acked = p.Offset
	}
	return fed && s.a.node(s.g.Master.Addr).probe.Offset-feed.Acked > caughtUpWithin
}

// caughtUp returns the replicas that stream from the master and acknowledge, and are neither far behind nor stopping.
func (s *step) caughtUp() []string {
	return slices.DeleteFunc(s.streaming(), func(addr string) bool { return s.farBehind(addr) || s.acksStopped(addr) || s.a.node(addr).stopping() })
}

// catchingUp reports whether a returning replica is still too far behind to count toward write-acks;
// every write would have to wait for it. After catchUpLimit the replica counts regardless.
func (s *step) catchingUp(addr string) bool {
	n := s.a.node(addr)
	if s.g.Nodes[addr].Up || s.g.Holders.Has(s.incarnation(addr)) || !s.farBehind(addr) {
		n.behindSince = time.Time{}
		return false
	}
	if n.behindSince.IsZero() {
		n.behindSince = s.now
	}
	return s.now.Sub(n.behindSince) < catchUpLimit
}

// loadingText returns a suffix for status messages that names the replicas that are still loading
// data, or "" if there are none.
func (s *step) loadingText() string {
	if addrs := s.loading(); len(addrs) > 0 {
		return "; still loading: " + strings.Join(addrs, ", ")
	}
	return ""
}

// degradedByLoading returns a notice for the operator if write-acks is lowered while replicas are
// loading data, or "" otherwise.
func (s *step) degradedByLoading() string {
	if !s.g.Degraded || len(s.loading()) == 0 {
		return ""
	}
	return fmt.Sprintf("write-acks is %d instead of %d until more replicas have the data%s", s.g.Holders.N, s.g.Settings.WriteAcks, s.loadingText())
}
