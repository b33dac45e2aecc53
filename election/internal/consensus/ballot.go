package consensus

import (
	"sync"
	"time"
)

// ballot suspends a candidate's election timeout while live members are writing their votes. A fixed
// timeout either ends every election on slow disks, or delays the second attempt on fast ones.
type ballot struct {
	suspend func(bool) // suspends the timeout, or starts it again

	mu      sync.Mutex
	term    uint64
	waiting int // requests for votes in that term
}

// await keeps the ballot of a term open until done is called.
func (b *ballot) await(term uint64) (done func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term > b.term {
		b.term = term
		b.setWaiting(1)
	} else if term == b.term {
		b.setWaiting(b.waiting + 1)
	}
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if term == b.term {
			b.setWaiting(b.waiting - 1)
		}
	}
}

// decided ends the ballot of a term that has a leader, whichever votes are still missing.
func (b *ballot) decided(term uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term >= b.term {
		b.term = term + 1
		b.setWaiting(0)
	}
}

func (b *ballot) setWaiting(n int) {
	if (n > 0) != (b.waiting > 0) {
		b.suspend(n > 0)
	}
	b.waiting = n
}

func (b *ballot) isOpen() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.waiting > 0
}

// suspendElectionTimeout is called by the ballot. A candidate applies a new election timeout only when
// the heartbeat timeout has fallen, so that is raised by a nanosecond first.
func (n *Node) suspendElectionTimeout(suspend bool) {
	if !n.opened.Load() {
		return
	}
	c := n.raft.ReloadableConfig()
	for _, extra := range []time.Duration{time.Nanosecond, 0} {
		c.HeartbeatTimeout, c.ElectionTimeout = n.cfg.Timeout+extra, n.cfg.Timeout+extra
		if suspend {
			c.ElectionTimeout += rpcTimeout
		}
		if err := n.raft.ReloadConfig(c); err != nil {
			n.log.Warn("Cannot change raft's election timeout", "error", err.Error())
		}
	}
}
