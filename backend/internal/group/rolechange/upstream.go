package rolechange

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// Upstream manages the replication link to this node's master. It is safe for concurrent use.
type Upstream struct {
	LinkConfig func() repl.LinkConfig
	Log        *slog.Logger

	Joined atomic.Bool // this process has replicated from a master, or has been one
	Asked  atomic.Bool // REPLICAOF has named the master, and the node has not replicated from it yet

	// Results of earlier full resync attempts.
	Crowded  atomic.Bool // a snapshot did not fit in memory beside the old data
	DiskFull atomic.Bool // a snapshot fit neither in memory nor on disk, so the old data was dropped
	MayDrop  atomic.Bool // an operator has allowed dropping the data (HOLDFAST DROPDATA)

	lastInput atomic.Pointer[time.Time] // repl.LinkStatus.LastInput of the latest stopped link that had any

	link  atomic.Pointer[repl.Link]
	ended <-chan struct{} // closed when the latest connection to a master has ended; nil if there was none. Guarded by Manager.Changing.
}

// start begins replicating from the master at addr. For the FAILOVER command, the answered callback is
// not nil: the server at addr is then first asked to become the master, and the callback receives its
// decision. The caller holds Manager.Changing.
func (u *Upstream) start(addr string, answered func(accepted bool)) {
	cfg := u.LinkConfig()
	cfg.Addr, cfg.After, cfg.TakeOver = addr, u.ended, answered
	link := repl.StartLink(cfg)
	u.link.Store(link)
	u.ended = link.Done()
}

// AwaitEnd waits until the latest connection to a master has ended completely. It may still be loading
// a snapshot after Upstream.Stop has returned. The caller holds Manager.Changing.
func (u *Upstream) AwaitEnd() {
	if u.ended != nil {
		<-u.ended
	}
}

// Rejoined clears the state left by failed full resyncs. It is called when the node replicates from
// its master again, or becomes a master.
func (u *Upstream) Rejoined() {
	u.Joined.Store(true)
	u.Crowded.Store(false)
	u.DiskFull.Store(false)
	u.MayDrop.Store(false)
	u.Asked.Store(false)
}

// Stop disconnects from the master. When it returns, nothing more is applied or acknowledged.
// The caller holds Manager.Changing, but not the engine lock.
func (u *Upstream) Stop() {
	link := u.link.Swap(nil)
	if link == nil {
		return
	}
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err := link.Stop(ctx)
		cancel()
		if err == nil {
			break
		}
		u.Log.Warn("Still waiting for the replication link to end: this replica has not finished applying data from its master", "err", err)
	}
	if at := link.Status().LastInput; !at.IsZero() {
		u.lastInput.Store(&at)
	}
}

// Quiet returns how long a node that has left its master has had no input from it. An earlier process may have had
// some until this one started.
func (u *Upstream) Quiet(started time.Time) time.Duration {
	if u.Link() != nil {
		return 0
	}
	return time.Since(*cmp.Or(u.lastInput.Load(), &started))
}

// Link returns the connection to the master, or nil if the node has no master.
func (u *Upstream) Link() *repl.Link { return u.link.Load() }

// Status describes the connection to the master. It returns the zero value if there is none.
func (u *Upstream) Status() repl.LinkStatus {
	if l := u.link.Load(); l != nil {
		return l.Status()
	}
	return repl.LinkStatus{}
}

// Connected reports whether the resync has finished and the master's writes arrive.
func (u *Upstream) Connected() bool { return u.Status().State == repl.LinkConnected }

// Report adds a problem if the configured master belongs to another group.
func (u *Upstream) Report(cs *protocol.Conditions) {
	if s := u.Status(); s.Stranger {
		cs.Problemf(protocol.KindStranger, "cannot replicate: %s", s.LastError)
	}
}
