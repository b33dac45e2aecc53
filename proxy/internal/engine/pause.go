package engine

import (
	"bytes"
	"hash/crc32"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// The values of sessionKey.stripe during a writePause or a groupPause. Nothing else uses them.
const (
	pausedWrites = -1 << 30         // for the requests that the master holds
	pausedReads  = pausedWrites - 1 // for all other requests
	pausedMaybe  = pausedReads - 1  // and 65,535 below it; see stripeByName
)

// writePause records a CLIENT PAUSE WRITE that went through this proxy, or that a pauseWatch has found. A plain
// master stops serving a connection at its first write, so a shared one would also stop other clients' reads
// and CLIENT UNPAUSE. During the pause, writes and other requests therefore use separate connections. Both are
// new, because a write may already have stopped the usual one.
//
// A Holdfast node reports a paused write itself; see leaveToSlowScript. All event loops share the record.
type writePause struct {
	until atomic.Uint64 // in ms on the proxy's clock; 0 without a pause
}

// affects reports whether a request of the session s has to pass admits.
func (p *writePause) affects(s *session) bool {
	return p.until.Load() != 0 || s.queues.key.stripe <= pausedWrites
}

// admits moves c to the connections for its next command, or back to its usual ones after the pause. It
// returns false if the command has to wait for the replies on the present connections.
func (p *writePause) admits(cmd *command.Command, args [][]byte, c *client) bool {
	l, key, until := c.loop, c.queues.key, p.until.Load()
	over := l.engine.clock.coarse() >= until
	if over {
		p.until.CompareAndSwap(until, 0)
	}
	switch {
	case key.tracker != nil: // the client shares no connection
	case over || !l.anyShard().hasPlainMaster():
		if key.stripe <= pausedWrites {
			key.stripe = l.stripeOf(c.id)
		}
	case cmd == nil:
		key.stripe = stripeByName(args[0])
	case route.IsScript(cmd) && len(args) > 1 && (cmd.Name != "eval" || bytes.HasPrefix(args[1], []byte("#!"))):
		key.stripe = stripeByName(args[1]) // it runs if it has the flag no-writes
	case isPaused(cmd) || cmd == execCommand && anyPaused(c.tx.frames):
		key.stripe = pausedWrites
	default:
		key.stripe = pausedReads
	}
	return moveToStripe(key.stripe, c)
}

// moveToStripe moves c to the connections with another stripe. It returns false if c has to wait for the replies on
// the present ones.
func moveToStripe(stripe int, c *client) bool {
	key := c.queues.key
	if key.stripe == stripe {
		return true
	}
	if c.pending > 0 {
		return false
	}
	key.stripe = stripe
	set := c.loop.queueSetFor(key)
	if c.dedicated != nil {
		c.dedicated.join(set)
	}
	c.moveTo(set)
	return true
}

// stripeByName returns the stripe for a script or an unknown command, of which only the master knows whether it
// is held. Requests with the same name fare alike, so they can share a connection.
func stripeByName(name []byte) int { return pausedMaybe - int(uint16(crc32.ChecksumIEEE(name))) }

// queryStripe returns the stripe for the proxy's queries on behalf of the sessions with this key.
func (k sessionKey) queryStripe() int {
	if k.stripe <= pausedWrites {
		return pausedReads
	}
	return 0
}

// mayReplicate marks, by ID, the commands that a master pauses although they are not flagged as writes.
var mayReplicate = byID(map[string]bool{"eval": true, "evalsha": true, "fcall": true, "publish": true, "spublish": true, "pfcount": true})

// isPaused reports whether CLIENT PAUSE WRITE may hold a command. A nil cmd stands for an unknown one.
func isPaused(cmd *command.Command) bool {
	return cmd == nil || cmd.Has(command.Write) || mayReplicate[cmd.ID]
}

// anyPaused reports whether CLIENT PAUSE WRITE may hold one of the requests in frames.
func anyPaused(frames []byte) (paused bool) {
	eachRequest(new(resp.Requests), frames, func(args [][]byte, _ []byte) { paused = paused || isPaused(command.Find(args)) })
	return paused
}
