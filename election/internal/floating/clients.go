package floating

import (
	"net/netip"
	"time"

	"holdfast/election/topology"
)

const (
	// maxClients bounds all lists together, at about 100 MB. Beyond it, the lists that were changed last stay.
	maxClients = 1 << 20
	// abandonedAfter is how long a list goes without a report before its process or its connection counts as gone.
	// During a reload, two processes keep lists of one generation.
	abandonedAfter = 2 * time.Second
)

// Clients holds the connections that holders of the address have reported, by the name of their list.
type Clients map[uint64]*list

type list struct {
	address    netip.Addr
	generation uint64
	heard      time.Time
	clients    map[topology.FloatingClient]struct{}
}

// Update applies a report to its list, and returns the length of that list.
func (cs Clients) Update(r topology.FloatingReport, now time.Time) int {
	delete(cs, ^r.List) // the last batch has arrived; see Take
	l := cs[r.List]
	if l == nil {
		l = &list{clients: map[topology.FloatingClient]struct{}{}}
		cs[r.List] = l
	}
	l.address, l.generation, l.heard = r.Address, r.Generation, now
	for _, c := range r.Closed {
		delete(l.clients, c)
	}
	for _, c := range r.Opened {
		l.clients[c] = struct{}{}
	}
	cs.trim()
	return len(l.clients)
}

// trim drops the empty lists, and the oldest one if there are too many clients.
func (cs Clients) trim() {
	total, oldest := 0, uint64(0)
	for name, l := range cs {
		if total += len(l.clients); len(l.clients) == 0 {
			delete(cs, name)
		} else if cs[oldest] == nil || l.heard.Before(cs[oldest].heard) {
			oldest = name
		}
	}
	if total > maxClients {
		delete(cs, oldest)
	}
}

// Take removes and returns a batch of the clients that the sender of r has to wake: those of earlier generations, and
// those that its own machine has left behind. It compares the generations of the proxies, not the committed one, so
// a sentinel that lags gives nothing to a former holder.
//
// The batch stays as a list of its own until the sender's next report, because the reply or the sender may be lost.
func (cs Clients) Take(r topology.FloatingReport, now time.Time) []topology.FloatingClient {
	batch := cs.removeFormer(r, now)
	if len(batch) > 0 {
		cs[^r.List] = &list{r.Address, r.Generation, now, map[topology.FloatingClient]struct{}{}}
	}
	for _, c := range batch {
		cs[^r.List].clients[c] = struct{}{}
	}
	return batch
}

func (cs Clients) removeFormer(r topology.FloatingReport, now time.Time) (batch []topology.FloatingClient) {
	for _, l := range cs {
		former := l.generation < r.Generation || l.generation == r.Generation && now.Sub(l.heard) > abandonedAfter
		if !r.Holds || !former {
			continue
		}
		if l.address != r.Address {
			clear(l.clients)
		}
		for c := range l.clients {
			if len(batch) == topology.FloatingBatch {
				return batch
			}
			batch = append(batch, c)
			delete(l.clients, c)
		}
	}
	return batch
}
