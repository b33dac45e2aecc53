package backend

import (
	"errors"
	"sync/atomic"

	"holdfast/backend/internal/health"
	"holdfast/backend/internal/repl"
)

// readyState holds what /readyz must know without waiting for the engine lock.
type readyState struct {
	catchUp  health.CatchUp
	holderIn atomic.Uint64 // the epoch in which this replica's acknowledgements count; 0 if they do not
	spare    atomic.Bool   // the last PROBE said that only its zone keeps this replica from being a holder
}

// noteHolder records whether the replication stream names this node as a holder. The engine lock is held.
func (r *readyState) noteHolder(stream *repl.Stream) {
	var epoch uint64
	if stream.CommitInfo().IsHolder() {
		epoch = stream.History().DataEpoch()
	}
	r.holderIn.Store(epoch)
}

// checkReady returns nil if the group can rely on this node while another one restarts. The rules
// are in health.Readiness.Check.
func (o *observer) checkReady() error {
	n := o.n
	if err := n.health(); err != nil {
		return err
	}
	if n.shutdown.signalled.Load() || n.shutdown.attempt.Load() != nil {
		return errEnding
	}
	if fault := n.Fitness.Fault(); fault != nil {
		return errors.New("this node needs a full resync: " + fault.Reason)
	}
	if n.Mu.TryLock() { // otherwise the value that the cron recorded in the last second is used
		o.ready.noteHolder(n.Stream)
		n.Mu.Unlock()
	}
	st, link := n.SharedRole.Load(), n.upstream.Status()
	return health.Readiness{
		Role: *st, Monitored: n.joiner.InContact(), WaitsFor: n.joiner.WaitsFor(),
		Linked: link.State == repl.LinkConnected, LinkError: link.LastError,
		Behind:     o.ready.catchUp.Behind(st.Master, int64(n.Stream.Published())),
		Promotable: n.Config().ReplicaPriority > 0, Holder: o.ready.holderIn.Load() == st.Epoch, Spare: o.ready.spare.Load(),
	}.Check()
}
