package engine

import (
	"bytes"
	"context"
	"crypto/rand"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/nodeconn"
)

// messageOrder keeps the messages of transactions and scripts in order. Each loop has one.
//
// Such a message is published at the master of the request's keys, and reaches the subscribers at the home
// shard over the cluster bus. A later message from another master could overtake it. So:
//
//  1. A request that may publish is its client's only pending request.
//  2. When it is answered, the proxy publishes a mark at the same master. The bus keeps the order between two
//     nodes, so once the mark has reached the home shard, so have the messages.
//  3. The reply waits for the mark. The order therefore also holds between clients, and between proxies.
//  4. If a mark fails, replies do not wait for a while. Otherwise one failed master would stop all shards.
type messageOrder struct {
	view       *clusterView
	paths      map[[2]string]*busPath // by the addresses of a master and of the home shard's master
	publishers publishers
}

const (
	markTimeout = time.Second
	markPause   = 3 * time.Second // see rule 4
	pathIdle    = 5 * time.Second // how long an unused busPath keeps its connections
)

func init() { handleInCluster(forwardScript, "eval", "evalsha", "fcall") } // their read-only forms cannot publish

// forwardScript is the clusterHandler of the commands that run a script or function.
func forwardScript(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	r, order := c.router, &c.router.view.order
	if !order.publishers.include(r.view, cmd, args) {
		return r.forward(cmd, args, frame)
	}
	switch {
	case !r.barrier():
		return false
	case slotOf(cmd, args) == noSlot && (c.dedicated != nil || r.view.reachableShard() != c.loop.anyShard()): // it would not run at the home shard
		r.send(routedRequest{cmd: cmd, frame: frame, shard: r.keylessShard(), muted: c.muted()})
	case !r.forward(cmd, args, frame):
		return false
	}
	if r.isBusy() {
		p := r.ring.at(r.ring.head)
		p.onReply = order.hold(c, int(p.slot), p.muted, func(reply []byte) []byte { return reply })
	}
	return true
}

// hold returns the callback for the reply to a request that may publish, and that is being sent for slot, which
// may be noSlot. The client gets what finish makes of the reply, by rules 2 and 3.
func (o *messageOrder) hold(c *client, slot int, muted bool, finish func(reply []byte) []byte) func([]byte) []byte {
	v := o.view
	layout, target := v.layout, v.reachableShard()
	if slot != noSlot {
		target = v.ownerOrAny(slot)
	}
	return func(reply []byte) []byte {
		reply = finish(reply)
		if v.home == nil || c.closed || bytes.HasPrefix(reply, []byte("-EXECABORT ")) {
			return reply
		}
		sources := []*shard{target}
		if slot != noSlot && (v.layout != layout || v.isMoving(slot)) { // the request may have been redirected
			sources = v.eventSources()
		}
		var held []byte
		marks := 0
		arrived := func() {
			if marks--; marks == 0 {
				c.router.retain(-len(held))
				c.write(held)
				c.proceed()
			}
		}
		for _, sh := range sources {
			if o.sendMark(sh, arrived) {
				marks++
			}
		}
		if marks == 0 {
			return reply
		}
		c.suspend()
		if muted || c.queues.key.tracker != nil { // an invalidation must not overtake the reply, so only the next request waits
			return reply
		}
		held = bytes.Clone(reply)
		c.router.retain(len(held))
		return nil
	}
}

// sendMark calls arrived later, when the messages that sh has published have reached the home shard. It returns
// false, and does not call it, if there is nothing to wait for.
func (o *messageOrder) sendMark(sh *shard, arrived func()) bool {
	home := o.view.home
	if sh == home || !sh.isReachable() || !home.isReachable() {
		return false
	}
	ends := [2]string{sh.topology.Master.Addr, home.topology.Master.Addr}
	if o.paths == nil {
		o.paths = map[[2]string]*busPath{}
	}
	if o.paths[ends] == nil {
		o.paths[ends] = newBusPath(o.view.loop, ends, func() { delete(o.paths, ends) })
	}
	return o.paths[ends].await(arrived)
}

// busPath sends marks from one master to another, one at a time. The requests that are answered meanwhile share
// the next mark. The event loop owns its fields, and a goroutine (run) its connections.
type busPath struct {
	loop          *loop
	marks         chan struct{} // asks the goroutine for a mark
	sent, waiting []func()      // the callbacks for the mark in flight, and for the next one
	failed        bool
	idle          *netio.Timer
	forget        func()
}

func newBusPath(l *loop, ends [2]string, forget func()) *busPath {
	b, eng := &busPath{loop: l, marks: make(chan struct{}, 1), forget: forget}, l.engine
	eng.tasks.Go(func(ctx context.Context) { b.run(ctx, eng.nodes.To(ends[0], eng.own), eng.nodes.To(ends[1], eng.own)) })
	return b
}

// await has arrived called after the next mark. It returns false if the path has failed.
func (b *busPath) await(arrived func()) bool {
	if b.failed {
		return false
	}
	if b.waiting = append(b.waiting, arrived); b.sent == nil {
		b.sendNext()
	}
	return true
}

func (b *busPath) sendNext() {
	b.idle.Stop()
	b.sent, b.waiting, b.idle = b.waiting, nil, nil
	b.marks <- struct{}{}
}

// markEnded runs on the event loop when a mark has arrived or failed.
func (b *busPath) markEnded(err error) {
	done, keep := b.sent, pathIdle
	if b.sent, b.failed = nil, err != nil; b.failed {
		done, b.waiting, keep = append(done, b.waiting...), nil, markPause
	}
	if b.waiting != nil {
		b.sendNext()
	} else {
		b.idle = b.loop.io.After(keep, func() {
			close(b.marks)
			b.forget()
		})
	}
	for _, arrived := range done {
		arrived()
	}
}

// run sends a mark for each request in b.marks, until that is closed or the proxy stops.
func (b *busPath) run(stop context.Context, from, home *nodeconn.Conn) {
	defer from.Close()
	defer home.Close()
	eng, channel := b.loop.engine, ""
	cross := func(ctx context.Context) error {
		if !home.IsOpen() {
			channel = cluster.MarkPrefix + rand.Text() // a new one, so that a late mark is not taken for the next
			if _, err := home.Do(ctx, "SUBSCRIBE", channel); err != nil {
				return err
			}
		}
		if _, err := from.Do(ctx, "PUBLISH", channel, ""); err != nil {
			return err
		}
		_, err := home.Receive(ctx)
		return err
	}
	for {
		select {
		case <-stop.Done():
			return
		case _, wanted := <-b.marks:
			if !wanted {
				return
			}
		}
		ctx, cancel := context.WithTimeout(stop, markTimeout)
		err := cross(ctx)
		if err != nil && ctx.Err() == nil && !nodeconn.HasCode(err, "NOPERM") { // a node may have closed an idle connection
			home.Close()
			from.Close()
			err = cross(ctx)
		}
		cancel()
		if err != nil && stop.Err() == nil && eng.source.SetError("marks from "+from.Addr, err.Error()) {
			eng.log.Warn("messages from transactions and scripts may lose their order: check the nodes, and that auth-user has +publish +subscribe &*",
				"from", from.Addr, "to", home.Addr, "err", err)
		}
		b.loop.io.Post(func() { b.markEnded(err) })
	}
}
