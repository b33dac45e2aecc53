package consensus

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// linkTests tests this member's links to the other voters, which raft itself uses only when it is too late: in an
// election. On slow links the tests also keep raft's pool of connections full, because a new connection takes
// HandshakeTrips, and a new leader needs several at once. The zero value is ready to use.
type linkTests struct {
	mu    sync.Mutex
	links map[Member]*link
}

// link holds the outcome of the latest test of one link.
type link struct {
	began   time.Time
	running bool
	works   bool
	full    bool // the pool was filled, and no request has failed since
}

const (
	linkTestEvery = 2 * time.Second
	linkRetry     = 200 * time.Millisecond
)

// TestLinks begins the tests that are due. The caller calls it several times a second, and not after Close.
func (n *Node) TestLinks() {
	voters, leads, distant := n.otherVoters(), n.IsLeader(), n.timeouts.distance() > 0
	if !slices.Contains(n.Members(), n.Self()) || leads && !distant { // a leader's heartbeats test its links
		voters = nil
	}
	t := &n.linkTests
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.links, func(m Member, _ *link) bool { return !slices.Contains(voters, m) })
	for _, m := range voters {
		if l := t.linkTo(m, leads); l.isDue(time.Now()) {
			was := *l
			l.began, l.running = time.Now(), true
			n.wg.Go(func() {
				works, full := n.testLink(m, was, distant)
				t.mu.Lock()
				defer t.mu.Unlock()
				l.running, l.works, l.full = false, works, full
			})
		}
	}
}

// Unreached returns the IDs of the voters whose raft port this member does not reach.
func (n *Node) Unreached() (ids []string) {
	t := &n.linkTests
	t.mu.Lock()
	defer t.mu.Unlock()
	for m, l := range t.links {
		if !l.works || l.running && time.Since(l.began) > networkTimeout {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// linkTo returns the link to a member. A leader's link works until a test fails, because its tests begin anew whenever
// the round trip grows, as under load.
func (t *linkTests) linkTo(m Member, leads bool) *link {
	if t.links == nil {
		t.links = map[Member]*link{}
	}
	if t.links[m] == nil {
		t.links[m] = &link{works: leads}
	}
	return t.links[m]
}

func (l *link) isDue(now time.Time) bool {
	return !l.running && (now.Sub(l.began) >= linkTestEvery || !l.works && now.Sub(l.began) >= linkRetry)
}

// testLink returns the new state of a link. After a restart of the other member, the pooled connections fail one after
// the other, which says nothing about the link.
func (n *Node) testLink(m Member, was link, distant bool) (works, full bool) {
	began, failures := time.Now(), 0
	for !n.answers(m) {
		if failures++; !was.works || failures > poolPerMember || time.Since(began) > networkTimeout {
			return false, false
		}
	}
	full = was.full && failures == 0
	if full || !distant {
		return true, full
	}
	var failed atomic.Bool
	var requests sync.WaitGroup
	for range poolPerMember {
		requests.Go(func() {
			if !n.answers(m) {
				failed.Store(true)
			}
		})
	}
	requests.Wait()
	return true, !failed.Load()
}

// answers sends a request of term 0, which raft refuses, and which changes nothing.
func (n *Node) answers(m Member) bool {
	req := &raft.AppendEntriesRequest{RPCHeader: plainHeader}
	return n.transport.AppendEntries(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), req, new(raft.AppendEntriesResponse)) == nil
}
