// Package memlimit tells a process that keeps all its data on the Go heap how much memory it may use.
// As for a Holdfast node, the cgroup limit, the address space limit and the machine's memory all
// apply.
package memlimit

import (
	"sync"
	"time"

	"holdfast/backend/internal/memory"
)

// Limit is the memory limit of the process. It is safe for concurrent use.
type Limit struct {
	guard *memory.Guard

	mu     sync.Mutex
	readAt time.Time
}

// Open reads the limit and keeps the garbage collector within it until Close.
func Open() *Limit {
	return &Limit{guard: memory.NewGuard(memory.OpenSystem("/"), func() int64 { return 0 }), readAt: time.Now()}
}

// Bytes returns how much memory this process may use: the limit minus the usage of other processes
// that share the limit. It queries the kernel at most once a second.
func (l *Limit) Bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.readAt) >= time.Second {
		l.guard.Refresh()
		l.readAt = time.Now()
	}
	return l.guard.Limits().Budget
}

// MakeRoom collects garbage if n more bytes would not fit otherwise. The concurrent collector alone
// reacts too late to large allocations.
func (l *Limit) MakeRoom(n int64) {
	if n > l.guard.Room() {
		_ = l.guard.Demand(n) // called only to collect garbage; the error is ignored because the caller enforces its own memory limit
	}
}

// Close restores the garbage collector's original limit.
func (l *Limit) Close() { l.guard.Close() }
