package backend

import (
	"fmt"

	"holdfast/backend/internal/info"
	"holdfast/backend/protocol"
)

// loadProgress says how far the node is with loading its files or with a full resync, "" if it does
// neither. Any goroutine may call it.
func (o *observer) loadProgress() string {
	n := o.n
	switch {
	case n.upstream.resyncing.Load():
		return "receiving a snapshot for a full resync, " + n.loading.amount()
	case !n.loading.Load():
		return ""
	case n.fitness.fit():
		return "loading its files, " + n.loading.amount()
	}
	return "loading the snapshot of a full resync from disk, " + n.loading.amount()
}

// amount says how much was read.
func (p *loadState) amount() string {
	read, total := p.read.Load(), p.total.Load()
	if total == 0 {
		return info.Human(read) + " so far"
	}
	return fmt.Sprintf("%d%% of %s", min(100*read/total, 100), info.Human(total))
}

// reportRejoin reports what keeps the node from following its master, and the progress of a load.
func (o *observer) reportRejoin(cs *protocol.Conditions) {
	n := o.n
	link, fault, progress := n.upstream.status(), n.fitness.fault.Load(), o.loadProgress()
	if progress != "" {
		cs.Noticef("loading", "the node is %s", progress)
	}
	if fault != nil && (!fault.dropped || progress == "") {
		cs.Problemf("unfit", "the node confirms no writes and cannot become the master until a full resync succeeds: %s", fault.reason)
	}
	if link.Refusal != "" && (fault == nil || !link.Stalled) { // otherwise it repeats the fault
		cs.Problemf("cannot-rejoin", "the node cannot follow %s, and tries again with a backoff: %s", link.Master.Addr, link.Refusal)
	}
}
