package backend

import (
	"holdfast/backend/internal/vitals"
	"holdfast/backend/protocol"
)

// observer reports the state of the node to the sentinels and to operators. It never waits for the engine.
type observer struct {
	n      *Node
	vitals vitals.Monitor
}

// conditions collects what `holdfast status` must say about this node. Any goroutine may call it, with
// or without the engine lock: the control port answers INFO while a command holds that lock.
func (o *observer) conditions() (cs protocol.Conditions) {
	n := o.n
	reportVitals(&cs, o.readVitals(), n.roleSnapshot.Load())
	n.upstream.reportStranger(&cs)
	o.reportRejoin(&cs)
	return cs
}
