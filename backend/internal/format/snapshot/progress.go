package snapshot

import "sync/atomic"

// progress holds the counters of the running snapshot. They are updated under the engine lock, and are
// atomic because INFO reads them without the lock.
type progress struct {
	keys  atomic.Int64 // number of keys when the snapshot began; 0 if no snapshot is running
	done  atomic.Int64 // keys encoded so far
	early atomic.Int64 // bytes of keys saved ahead of their turn, because a command was about to change them

	lastBase, lastOther atomic.Int64 // final value of the early field for the last AOF rewrite, and for the last snapshot of any other kind
}

func (p *progress) begin(keys int) {
	p.done.Store(0)
	p.early.Store(0)
	p.keys.Store(int64(keys))
}

func (p *progress) end(base bool) {
	last := &p.lastOther
	if base {
		last = &p.lastBase
	}
	last.Store(p.early.Load())
	p.begin(0)
}

// Progress describes the running snapshot. The field Early counts the bytes that had to be encoded
// early because a command was about to change the key. INFO reports that number in place of Redis's
// copy-on-write size.
type Progress struct {
	Keys, Done int64 // total keys and keys encoded so far; 0 if no snapshot is running
	Early      int64
	// LastBase is the final value of Early for the last AOF rewrite, and LastOther for the last
	// snapshot taken for any other purpose.
	LastBase, LastOther int64
}

// Progress returns the progress of the running snapshot. It does not need the engine lock.
func (s *Snapshotter) Progress() Progress {
	p := &s.progress
	return Progress{Keys: p.keys.Load(), Done: p.done.Load(), Early: p.early.Load(), LastBase: p.lastBase.Load(), LastOther: p.lastOther.Load()}
}
