package consensus

import "sync"

// ballot tracks a raft candidate's outstanding vote requests, and suspends its election timeout while
// reachable members are writing their votes to disk. No fixed timeout would do: a short one aborts
// every election on slow disks, and a long one delays the retry of a failed election on fast disks.
type ballot struct {
	suspend func(bool) // suspends the election timeout (true) or restarts it (false)

	mu      sync.Mutex
	term    uint64
	waiting int // outstanding vote requests in this term
}

// await registers an outstanding vote request of the given term. The election timeout stays suspended
// until the caller calls done.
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

// decided records that the given term has a leader. It restores the election timeout even if vote
// requests are still outstanding.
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
