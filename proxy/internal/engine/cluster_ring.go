package engine

import (
	"unsafe"

	"holdfast/backend/netio/bufpool"
)

// replyRing has one place for each pending request of a client, in the order of the requests. Shards
// answer independently, so a reply that arrives before its turn waits in its place.
//
// Tickets wrap. That is safe because only those of pending requests are compared, and only by their difference.
type replyRing struct {
	places     []replyPlace // its length is a power of two
	head, tail uint32       // the tickets of the oldest place and of the next one to be added
	early      int          // total size of the replies that wait
}

// replyPlace is the state of one pending request. A queue entry refers to it by its ticket.
type replyPlace struct {
	reply     []byte                    // the reply, if answered; otherwise an empty buffer for reuse
	onReply   func(reply []byte) []byte // see routedRequest
	nodeQueue *nodeQueue                // where the request was queued; nil if it is in no queue
	refused   *refusedRequest           // nil unless the request had to be sent again
	slot      int16                     // noSlot for a request to a fixed shard, or a reply of the proxy
	answered  bool
	muted     bool
	writes    bool
	overdue   bool // see router.overdue

	untracked bool // see tracker.sendCaching
}

const (
	minPlaces     = 4
	keptReply     = 1 << 10 // size of the largest reply whose buffer stays in its place for reuse
	placeOverhead = int(unsafe.Sizeof(replyPlace{}))
)

func (g *replyRing) len() int { return int(g.tail - g.head) }

// at returns the place with a ticket. The pointer is valid until the next call of add.
func (g *replyRing) at(ticket uint32) *replyPlace { return &g.places[ticket&uint32(len(g.places)-1)] }

// add appends an empty place.
func (g *replyRing) add() (ticket uint32, p *replyPlace) {
	if g.len() == len(g.places) {
		old := *g
		g.places = make([]replyPlace, max(minPlaces, 2*len(old.places)))
		for t := g.head; t != g.tail; t++ {
			*g.at(t) = *old.at(t)
		}
	}
	g.tail++
	return g.tail - 1, g.at(g.tail - 1)
}

// store copies a reply into its place.
func (g *replyRing) store(p *replyPlace, reply []byte) {
	if len(reply) > keptReply {
		p.reply = bufpool.Get(len(reply))
	}
	p.reply, p.answered = append(p.reply, reply...), true
	g.early += len(reply)
}

// pop removes the oldest place.
func (g *replyRing) pop() {
	p := g.at(g.head)
	buffer := p.reply
	if g.early -= len(buffer); len(buffer) > keptReply {
		bufpool.Put(buffer)
		buffer = nil
	}
	*p = replyPlace{reply: buffer[:0]}
	g.head++
}

// all iterates over the places, oldest first.
func (g *replyRing) all(yield func(*replyPlace) bool) {
	for t := g.head; t != g.tail; t++ {
		if !yield(g.at(t)) {
			return
		}
	}
}

// unansweredIn returns the node queue of the latest unanswered request for a slot, or nil if there is none.
func (g *replyRing) unansweredIn(slot int) *nodeQueue {
	for t := g.tail; t != g.head; t-- {
		if p := g.at(t - 1); int(p.slot) == slot && p.nodeQueue != nil {
			return p.nodeQueue
		}
	}
	return nil
}

// trim frees the buffers that are kept for reuse, and returns the size of what remains.
func (g *replyRing) trim() int {
	if g.len() == 0 {
		g.places = nil
	}
	for i := range g.places {
		if p := &g.places[i]; !p.answered {
			p.reply = nil
		}
	}
	return len(g.places)*placeOverhead + g.early
}
