package engine

import (
	"bytes"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/proxy/internal/cluster"
)

// reconnectWait is how long INFO waits for a master whose last connection has failed.
const reconnectWait = 100 * time.Millisecond

// infoRound collects INFO from the masters that answer within connect-timeout. Many libraries send INFO
// when they connect, so waiting for one failed shard would keep them from using the others.
type infoRound struct {
	fanout   *fanout
	replies  []cluster.Reply // by position in fanout.shards; without a frame until the master has answered
	awaited  []*shard
	deadline time.Time
	timer    *netio.Timer // nil once the round has ended
}

func startInfoRound(f *fanout) {
	c := f.client
	r := &infoRound{fanout: f, replies: make([]cluster.Reply, len(f.shards)), deadline: time.Now().Add(c.loop.engine.cfg.ConnectTimeout)}
	c.suspend()
	r.timer = c.loop.io.After(reconnectWait, r.review)
	for i, sh := range f.shards {
		if sh.serves {
			r.awaited = append(r.awaited, sh)
			c.queues.to(sh).master.pushOwn(f.frame, 1, func(reply []byte) { r.receive(i, reply) }, func() { r.stopAwaiting(sh) })
		}
	}
}

func (r *infoRound) stopAwaiting(sh *shard) {
	r.awaited = slices.DeleteFunc(r.awaited, func(other *shard) bool { return other == sh })
}

func (r *infoRound) receive(i int, reply []byte) {
	if r.timer == nil {
		return
	}
	if !bytes.HasPrefix(reply, []byte("-BUSY ")) {
		r.replies[i].Frame = bytes.Clone(reply)
	}
	if r.stopAwaiting(r.fanout.shards[i]); len(r.awaited) == 0 {
		r.end()
	}
}

// review ends the round unless another reply is likely to arrive in time.
func (r *infoRound) review() {
	if time.Now().Before(r.deadline) && slices.ContainsFunc(r.awaited, (*shard).isReachable) {
		r.timer = r.fanout.client.loop.io.After(reconnectWait, r.review)
	} else {
		r.end()
	}
}

// end answers the client. If no master has answered, the request is held like any other.
func (r *infoRound) end() {
	r.timer.Stop()
	r.timer = nil
	f, c := r.fanout, r.fanout.client
	switch replies := slices.DeleteFunc(r.replies, func(r cluster.Reply) bool { return r.Frame == nil }); {
	case c.closed:
	case len(replies) == 0:
		c.proceed()
		f.plan.Partial = false
		c.router.barrier()
		f.start()
	default:
		f.request.Missing = len(f.shards) - len(replies)
		if failure := f.mastersAnswered(replies); failure != nil {
			f.resume(failure)
		}
	}
}
