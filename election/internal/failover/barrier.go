package failover

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// Who the barrier of a chosen master waits for:
//
//  1. With write-acks-policy strict: for N holders, however long they take to load.
//  2. With degrade: not for a holder that is loading or in a full resync after loadGrace, and not
//     for one that has not connected or caught up after down-after. If fewer than N are left, the
//     attempt begins again with a lower N, which +write-acks-degraded announces.
//  3. None of this changes who must have sealed before the choice (choose): that depends on the
//     holders of the old master alone.
//  4. A replica that returns becomes a holder when it has nearly caught up. Otherwise every write
//     would wait while it does.
const (
	loadGrace      = 300 * time.Millisecond // a small data set is copied sooner, and N need not fall
	firstLoadGrace = 5 * time.Second        // for the first master, whose replicas all need a full resync

	caughtUpWithin = 1 << 20          // bytes behind the master
	catchUpLimit   = 30 * time.Second // then writes have to slow down, or N might never rise again
)

// unreached reports whether the chosen master has waited long enough for holders that do not
// confirm its first record.
func (s *step) unreached() bool {
	if s.g.Settings.Strict {
		return s.inPhase() > s.g.Settings.FailoverTimeout && len(s.streaming()) < s.g.Next.N && len(s.loading()) == 0
	}
	return s.awaited() < s.g.Next.N
}

// fewer is how many confirmations less the next attempt asks for.
func (s *step) fewer() int {
	if s.g.Settings.Strict || !s.unreached() {
		return 0
	}
	return s.g.Settings.WriteAcks - s.awaited()
}

// awaited counts the holders of the chosen master that rule 2 still waits for.
func (s *step) awaited() int {
	g, grace := s.g, loadGrace
	if g.Opened.Epoch == 0 {
		grace = firstLoadGrace
	}
	loading := s.nextHolders(s.loading())
	count := len(g.Next.Members) - loading
	if s.inPhase() > min(g.Settings.FailoverTimeout, max(g.Settings.DownAfter, time.Second)) {
		count = s.nextHolders(s.caughtUp())
	}
	if s.inPhase() <= grace {
		count += loading
	}
	return count
}

// nextHolders counts the nodes among addrs that may be holders of the chosen master.
func (s *step) nextHolders(addrs []string) (count int) {
	for _, addr := range addrs {
		if known := s.incarnation(addr); known == "" || s.g.Next.Has(known) {
			count++
		}
	}
	return count
}

// loading returns the replicas that are loading their files or are in a full resync. The master knows
// first that one needs a snapshot, and only the replica knows when it has loaded it.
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

// feedOf returns what the master says about the newest connection of a replica.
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

// farBehind reports whether a connected replica lacks more of the stream than it applies in a moment.
func (s *step) farBehind(addr string) bool {
	feed, fed := s.feedOf(addr)
	if p := s.a.node(addr).probe; p != nil && feed.Acked == 0 { // the connection is new
		feed.Acked = p.Offset
	}
	return fed && s.a.node(s.g.Master.Addr).probe.Offset-feed.Acked > caughtUpWithin
}

// caughtUp returns the replicas that stream from the master and are not far behind.
func (s *step) caughtUp() []string { return slices.DeleteFunc(s.streaming(), s.farBehind) }

// catchingUp reports whether rule 4 keeps a streaming replica from becoming a holder.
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

// loadingText names the replicas that a wait is for because they are loading; "" if none is.
func (s *step) loadingText() string {
	if addrs := s.loading(); len(addrs) > 0 {
		return "; still loading: " + strings.Join(addrs, ", ")
	}
	return ""
}

// degradedByLoading tells the operator that the master serves without replicas that are loading.
func (s *step) degradedByLoading() string {
	if !s.g.Degraded || len(s.loading()) == 0 {
		return ""
	}
	return fmt.Sprintf("write-acks is %d instead of %d until more replicas have the data%s", s.g.Holders.N, s.g.Settings.WriteAcks, s.loadingText())
}
