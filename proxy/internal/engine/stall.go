package engine

import "slices"

// IsStalled implements monitor.Loops.
func (eng *Engine) IsStalled() bool { return eng.sumLoops((*loop).stalledUpstreams) > 0 }

// stalledUpstreams counts this loop's connections to the master on which a request was waiting at the
// previous call and no reply has arrived since. It skips a master that is known to be busy with a long
// request, which explains the missing replies.
func (l *loop) stalledUpstreams() (stalled int) {
	before := l.waitingHeads
	l.waitingHeads = map[*upstream]uint{}
	for s := range l.pools {
		if s.shard.busyMaster() != nil {
			continue
		}
		for _, u := range slices.Concat([]*upstream{s.master}, s.dedicated) {
			if !u.leadsToMaster() || u.queue.len() == 0 || u.queue.peek().kind == kindBlocking && u.ready() {
				continue
			}
			if head, waited := before[u]; waited && head == u.queue.popped() {
				stalled++
			}
			l.waitingHeads[u] = u.queue.popped()
		}
	}
	return stalled
}
