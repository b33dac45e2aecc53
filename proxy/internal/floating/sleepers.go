package floating

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"holdfast/election/topology"
)

const (
	roundPause   = 600 * time.Millisecond // Linux answers one unexpected segment per connection in 500 ms
	stalledAfter = 5 * time.Second
	stalledPause = 2 * time.Second
	giveUpAfter  = 2 * time.Minute
	maxRound     = 10_000 // clients; they fit in one message to the agent
	minQuota     = 128
	maxResets    = 3 // a connection that has survived so many is not reached by them
)

// sleepers decides when the clients of former holders are woken. It is pure.
//
//  1. Each client is woken at once, and then again until its connection is known to be gone.
//  2. After the first round, a host gets a small multiple of what it has just answered, because it may limit its answers.
//  3. A host that makes no progress is reported after stalledAfter, and given up after giveUpAfter. That time begins
//     with its first round, and so after the hook.
type sleepers struct {
	resets map[topology.FloatingClient]int // every client, and how many resets it was sent; the queues may have former ones
	fresh  []topology.FloatingClient       // the queue for the first round
	hosts  map[netip.Addr]*sleepingHost
}

type sleepingHost struct {
	queue         []topology.FloatingClient
	answers       int // since its last turn began
	due, progress time.Time
}

func newSleepers() *sleepers {
	return &sleepers{resets: map[topology.FloatingClient]int{}, hosts: map[netip.Addr]*sleepingHost{}}
}

func (s *sleepers) add(c topology.FloatingClient) { s.resets[c], s.fresh = 0, append(s.fresh, c) }

func (s *sleepers) lacks(c topology.FloatingClient) bool {
	_, ok := s.resets[c]
	return !ok
}

// next takes the clients of a round from the queues, until record returns them. again says that they have had a round.
func (s *sleepers) next(now time.Time) (round []topology.FloatingClient, again bool) {
	take := func(queue *[]topology.FloatingClient, quota int) {
		*queue = slices.DeleteFunc(*queue, s.lacks)
		n := min(len(*queue), quota, maxRound-len(round))
		round, *queue = append(round, (*queue)[:n]...), (*queue)[n:]
	}
	maps.DeleteFunc(s.hosts, func(_ netip.Addr, h *sleepingHost) bool { return len(h.queue) == 0 })
	if take(&s.fresh, maxRound); len(round) > 0 {
		return round, false
	}
	for _, h := range s.hosts {
		if !now.Before(h.due) && len(round) < maxRound {
			take(&h.queue, minQuota+4*h.answers)
			h.answers = 0
		}
	}
	return round, true
}

// record notes the answers to a round, and returns the clients that need no further one.
func (s *sleepers) record(round, gone, open []topology.FloatingClient, now time.Time) (ended []topology.FloatingClient) {
	advanced := map[topology.FloatingClient]bool{}
	for _, c := range slices.DeleteFunc(slices.Concat(gone, open), s.lacks) {
		s.resets[c]++
		advanced[c] = s.resets[c] < maxResets
	}
	ahead := map[*sleepingHost][]topology.FloatingClient{} // a firewall lets a host confirm a reset only for some seconds
	for _, c := range round {
		h := s.hosts[c.From.Addr()]
		if h == nil {
			h = &sleepingHost{progress: now}
			s.hosts[c.From.Addr()] = h
		}
		if advanced[c] {
			ahead[h], h.answers, h.progress = append(ahead[h], c), h.answers+1, now
		} else {
			h.queue = append(h.queue, c)
		}
		if h.due = now.Add(roundPause); now.Sub(h.progress) > stalledAfter {
			h.due = now.Add(stalledPause)
		}
	}
	for _, h := range s.hosts {
		if h.queue = slices.Insert(h.queue, 0, ahead[h]...); now.Sub(h.progress) > giveUpAfter {
			ended = append(ended, h.queue...)
		}
	}
	return append(ended, gone...)
}

// stalled counts the clients that probably still wait, and names the lowest of their hosts. A client that has fallen
// silent after a reset does not count: many firewalls hide closed ports.
func (s *sleepers) stalled(now time.Time) (n int, example netip.Addr) {
	for c, resets := range s.resets {
		addr := c.From.Addr()
		if h := s.hosts[addr]; h != nil && now.Sub(h.progress) > stalledAfter && (resets == 0 || resets >= maxResets) {
			if n++; n == 1 || addr.Less(example) {
				example = addr
			}
		}
	}
	return n, example
}
