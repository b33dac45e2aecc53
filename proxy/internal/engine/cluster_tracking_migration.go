package engine

import (
	"bytes"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

// migrationFilter keeps a tracking client from being told that a key has changed when it has only migrated. To
// the nodes, MIGRATE is a DEL at one and a RESTORE at the other, and both invalidate the key. Such an invalidation
// cannot be dropped, because the new node does not track the key. It becomes one of all keys, as after any other
// change of the cluster. An invalidation passes unchanged only if:
//
//  1. The layout names the sender as the owner of its keys. That excludes a node that imports them.
//  2. The sender sent it after the event loop got that layout, so not during an import that has ended since.
//  3. The sender does not redirect an EXISTS of the keys, as it would if they had left. The layout cannot tell,
//     because a slot may move between two polls.
type migrationFilter struct {
	view   *clusterView
	queue  *invalidationQueue
	behind map[*nodeQueue]int // for each feed, the number of layouts that are newer than what it delivers
	denied bool               // the user may not run EXISTS, so rule 3 is skipped to spare the node's ACL LOG
}

// noteLayout marks the point in a feed's stream at which the event loop got a new layout.
func (f *migrationFilter) noteLayout(feed *nodeQueue) {
	if feed.ready() {
		f.behind[feed]++
		reached := func() { f.behind[feed]-- }
		feed.pushOwn(pingRequest, 1, func([]byte) { reached() }, reached)
	}
}

// take passes an invalidation from a feed to the queue, or one of all keys in its place.
func (f *migrationFilter) take(feed *nodeQueue, frame []byte) {
	list, _ := resp.Parse(frame[len(invalidation):])
	keys := list.Strings()
	suspect := f.behind[feed] > 0 || feed.fifo.bytes() > maxQueuedInvalidations
	for _, key := range keys {
		suspect = suspect || f.view.owner(cluster.Slot([]byte(key))) != feed.shard
	}
	switch {
	case suspect:
		f.queue.add(invalidateAll)
	case len(keys) == 0, f.denied:
		f.queue.add(frame)
	default:
		f.verify(feed, keys, bytes.Clone(frame))
	}
	f.queue.release()
}

// verify applies rule 3. If the node does not answer within queryTimeout, all keys are invalidated.
func (f *migrationFilter) verify(feed *nodeQueue, keys []string, frame []byte) {
	left, fill := len(keys), f.queue.reserve()
	end := func(result []byte) {
		if fill != nil {
			fill(result)
			fill = nil
		}
	}
	giveUp := func() { end(invalidateAll) }
	deadline := f.view.loop.io.After(queryTimeout, giveUp)
	for _, key := range keys {
		feed.pushOwn(resp.AppendCommand(nil, "EXISTS", key), 1, func(reply []byte) {
			f.denied = f.denied || refusesUser(reply)
			if isRedirect(reply) {
				giveUp()
			}
			if left--; left == 0 {
				deadline.Stop()
				end(frame)
				f.queue.release()
			}
		}, giveUp)
	}
}
