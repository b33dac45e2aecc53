package engine

import (
	"strconv"
	"strings"
	"time"

	"holdfast/proxy/internal/cluster"
)

const (
	// pauseStripes is over how many connections to a node an event loop spreads its clients during a writePause.
	pauseStripes = 32
	// firstPauseStripe is the lowest sessionKey.stripe of those connections. Nothing else uses that range.
	firstPauseStripe = -1 << 30
)

// writePause is an event loop's record of a CLIENT PAUSE WRITE that went through this proxy. A node stops
// serving a connection at its first write, so a shared one would also stop the reads of other clients.
// During the pause, the clients therefore use separate connections.
type writePause struct {
	until   time.Time
	clients int // how many have been given a stripe
}

// notePause tells all event loops if a request that the masters have accepted begins or ends a writePause.
func notePause(eng *Engine, q cluster.Request) {
	switch {
	case q.Cmd.Full == "client|unpause":
		eng.eachLoop(func(l *loop) { l.cluster.pause = nil })
	case q.Cmd.Full == "client|pause" && len(q.Args) == 4 && strings.EqualFold(q.Args[3], "write"):
		ms, _ := strconv.ParseInt(q.Args[2], 10, 32) // the masters have validated it; a larger value is clamped
		until := time.Now().Add(time.Duration(ms) * time.Millisecond)
		eng.eachLoop(func(l *loop) { l.cluster.pauseUntil(until) })
	}
}

// pauseUntil begins or extends the pause. As in Redis, a shorter one does not end it sooner.
func (v *clusterView) pauseUntil(until time.Time) {
	if v.pause == nil {
		v.pause = &writePause{}
	}
	if until.After(v.pause.until) {
		v.pause.until = until
	}
}

// followPause moves the client to a separate connection during a pause, and back afterwards. A client
// with pending requests stays where it is, so that they keep their order.
func (r *router) followPause() {
	c, v := r.client, r.view
	if v.pause != nil && time.Now().After(v.pause.until) {
		v.pause = nil
	}
	if r.pause == v.pause || c.pending > 0 || c.dedicated != nil || c.upstreams.key.tracker != nil {
		return
	}
	key := c.upstreams.key
	key.stripe = c.loop.stripeOf(c.id)
	if r.pause = v.pause; r.pause != nil {
		key.stripe = firstPauseStripe + r.pause.clients%pauseStripes
		r.pause.clients++
	}
	c.moveTo(c.loop.upstreamsFor(key))
}
