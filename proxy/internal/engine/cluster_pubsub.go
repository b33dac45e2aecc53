package engine

import (
	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
)

// Publish/subscribe in a cluster follows these rules:
//
//  1. Subscribers and PUBLISH all use one master, that of the home shard (loop.anyShard). Any master would
//     deliver the messages, but only a single one keeps their order and counts their recipients.
//  2. A shard channel is subscribed at the owner of its slot. When the slot moves, the old owner ends the
//     subscription. The proxy hides that from the client and subscribes at the new owner.
//  3. Keyspace events stay in their shard, so what may match them is subscribed at every master. From
//     masters other than the home shard's, only keyspace events are forwarded.
//  4. While a subscription moves to another master, this proxy's publishers wait for it.
//
// A subscriber may thus need several connections. A hub (pubsub_hub.go) manages them, and the
// proxy writes the confirmations itself (pubsub_subscribe.go).

func init() {
	handleInCluster(subscribeInCluster, "subscribe", "psubscribe", "ssubscribe", "unsubscribe", "punsubscribe", "sunsubscribe")
	handleInCluster(publishToShard, "spublish")
	handleInCluster(sendToHomeShard, "publish", "pubsub|numsub", "pubsub|numpat")
	handleInCluster(routePubSub, "pubsub|channels")
}

// subscribeInCluster serves the SUBSCRIBE family. A new subscriber first waits to learn whether it gets its own hub.
func subscribeInCluster(c *client, cmd *command.Command, args [][]byte, _ []byte) bool {
	if v := c.loop.cluster; c.shared == nil {
		for _, sh := range v.active {
			sh.room.refresh()
		}
		if ready, answered := mainShard(firstTopic(cmd, args), c.loop.anyShard()).room.await(c); !ready {
			return answered
		}
	}
	return c.shared.orNew(c).change(cmd, args)
}

// sendToHomeShard sends a request to the master that has the subscriptions. The request waits for the
// client's requests to other shards, so a message never overtakes the write that it announces.
func sendToHomeShard(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	if cmd.Name == "publish" && cluster.IsEventChannel(args[1]) {
		c.loop.engine.publishedEvents.Add(args[1], args[2])
	}
	if c.dedicated != nil { // direct would use the connection of the WATCH, which may lead to any shard
		return routePubSub(c, cmd, args, frame)
	}
	return c.router.direct(c.loop.anyShard(), cmd, args, frame)
}

// routePubSub sends a request to the owner of its shard channel, or else to the home shard. Unlike
// sendToHomeShard, it also serves a transaction that has just subscribed.
func routePubSub(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	if !c.router.barrier() {
		return false
	}
	q := routedRequest{cmd: cmd, frame: frame, slot: slotOf(cmd, args), read: specOf(cmd).class.Repeatable(), muted: c.muted()}
	if q.slot == noSlot {
		q.shard = c.loop.anyShard()
	}
	if cmd.Full == "pubsub|channels" {
		q.onReply = cluster.WithoutMarks
	}
	c.router.send(q)
	return true
}

// publishToShard forwards SPUBLISH once the client's other commands are answered. A node may redirect a write
// and still publish the message that announces it. Consecutive messages do not wait for each other.
func publishToShard(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	r := c.router
	if r.isBusy() && r.ring.tail != r.published || !r.forward(cmd, args, frame) {
		return false
	}
	r.published = r.ring.tail
	return true
}

// eventSources returns the shards that may execute commands on keys, or the home shard if none is known.
// That includes masters without slots, which get keys as soon as a migration begins.
func (v *clusterView) eventSources() (all []*shard) {
	if len(v.active) == 0 {
		return []*shard{v.loop.anyShard()}
	}
	for _, i := range v.layout.Masters() {
		all = append(all, v.shard(i))
	}
	return all
}

// moveListeners moves the monitors and tracking clients to the masters of the current layout.
func (v *clusterView) moveListeners() {
	for t := range v.trackers.All {
		t.followLayout()
	}
	for m := range v.monitors.Values {
		m.followLayout()
	}
}
