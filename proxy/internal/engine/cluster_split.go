package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/route"
)

func init() {
	command.Each(func(cmd *command.Command) {
		if cluster.Splits(cmd) {
			handleInCluster(splitBySlot, cmd.Full)
		}
	})
}

// splitBySlot serves MGET, MSET, DEL and their like with one request for each slot. Each part is ordered,
// held and redirected like any other request. No part is sent until all of them can be.
func splitBySlot(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	r, k := c.router, specOf(cmd).class
	if !c.loop.engine.cfg.ClusterSplit || slotOf(cmd, args) != crossSlot {
		return r.forward(cmd, args, frame)
	}
	split, parts := cluster.SplitBySlot(cmd, args)
	if parts == nil {
		return c.reply(wrongArity(cmd))
	}
	requests, targets := make([]routedRequest, len(parts)), make([]*nodeQueue, len(parts))
	for i, part := range parts {
		if !r.admits(part.Slot) {
			return false
		}
		requests[i] = routedRequest{cmd: cmd, slot: part.Slot, read: k != route.Write}
		var noReplica *queuePool
		if targets[i], noReplica = r.queueFor(&requests[i], k, part.Args); noReplica != nil {
			return c.loop.waitingReads.add(noReplica, c)
		}
	}
	muted, collect := c.muted(), collectParts(r, split, len(parts))
	var buffer []byte
	for i, part := range parts {
		q := &requests[i]
		buffer = resp.AppendRequest(buffer[:0], part.Args)
		q.frame, q.muted, q.onReply = buffer, muted, collect
		r.sendThrough(targets[i], q, k)
	}
	return true
}

// collectParts returns the callback for the n parts of a request. Its last call returns the merged reply.
func collectParts(r *router, split cluster.Split, n int) func(reply []byte) []byte {
	got := partialReplies{router: r, replies: make([]cluster.Reply, 0, n)}
	return func(reply []byte) []byte {
		if got.add("", reply); len(got.replies) < n {
			return nil
		}
		return split.Merge(got.take())
	}
}

// partialReplies keeps the replies to the parts of one request, and counts them toward the client's limits.
type partialReplies struct {
	router  *router
	replies []cluster.Reply
	bytes   int
}

// add copies a reply. node is as in cluster.Reply.
func (p *partialReplies) add(node string, reply []byte) {
	p.replies = append(p.replies, cluster.Reply{Node: node, Frame: bytes.Clone(reply)})
	p.bytes += len(reply)
	p.router.retain(len(reply))
}

// take returns the replies, which then no longer count.
func (p *partialReplies) take() []cluster.Reply {
	p.router.retain(-p.bytes)
	p.bytes = 0
	return p.replies
}
