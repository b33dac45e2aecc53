package engine

import "slices"

// IsStalled implements monitor.Loops.
func (eng *Engine) IsStalled() bool { return eng.sumLoops((*loop).stalledQueues) > 0 }

// stalledQueues counts this loop's connections to the master on which a request was waiting at the previous call and no
// reply has arrived since.
func (l *loop) stalledQueues() (stalled int) {
	before := l.waitingHeads
	l.waitingHeads = map[*nodeQueue]uint{}
	for nq := range l.waitingForMaster {
		if head, waited := before[nq]; waited && head == nq.fifo.popped() {
			stalled++
		}
		l.waitingHeads[nq] = nq.fifo.popped()
	}
	return stalled
}

// waitingForMaster yields the queues to which the master owes a reply. It skips blocked requests, and a master that is
// known to be busy with a long request, which explains the missing replies.
func (l *loop) waitingForMaster(yield func(*nodeQueue) bool) {
	for s := range l.pools {
		if s.shard.busyMaster() != nil {
			continue
		}
		for _, nq := range slices.Concat([]*nodeQueue{s.master}, s.dedicated) {
			if nq.leadsToMaster() && nq.fifo.len() > 0 && !(nq.fifo.peek().kind == kindBlocking && nq.ready()) && !yield(nq) {
				return
			}
		}
	}
}
