package backend

import "holdfast/backend/protocol"

// conditions collects what `holdfast status` must say about this node. Any goroutine may call it, with
// or without the engine lock: the control port answers INFO while a command holds that lock.
func (n *Node) conditions() (cs protocol.Conditions) {
	reportVitals(&cs, n.readVitals(), n.roleSnapshot.Load())
	n.upstream.reportStranger(&cs)
	n.reportRejoin(&cs)
	return cs
}
