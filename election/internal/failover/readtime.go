package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// The old master answers fresh reads until its read time ends: at most protocol.MaxReadLease after it appended a record
// that its holders have confirmed. The next master must not serve before then. The rules:
//
//  1. One of the sealed holders has each confirmed record, as it has each write. So the leader waits until all of them
//     have had no input for that long. It counts from the arrival of their replies, and so compares no clocks.
//  2. A lease for reads counts like such a record (lease.go).
//  3. The leader waits twice as long while another replica has not sealed. That one may answer under a read lease which
//     the master has granted at the end of its read time.
//  4. It does not wait for a master that has answered DRAIN or SEAL. After an exit, only the read lease is left.
//
// A short down-after-milliseconds shortens the read time, but not the wait: the master may not know the setting.

// oldReadsLeft returns how long a fresh read may still be answered with the old master's data.
func (s *step) oldReadsLeft() time.Duration {
	if s.g.Opened.Epoch == 0 || s.a.drained.epoch == s.g.Opened.Epoch || s.oldMasterSealed() {
		return 0
	}
	return max(s.readTimeLeft(), s.readLeaseLeft())
}

// oldMasterSealed reports whether the process that served last has answered this epoch's SEAL.
func (s *step) oldMasterSealed() bool {
	return slices.ContainsFunc(s.g.Addrs(), func(addr string) bool {
		n := s.a.node(addr)
		return n.sealedEpoch == s.g.Epoch && n.sealed.RunID == s.g.Opened.RunID
	})
}

// readTimeLeft returns how long the old master's read time, or a read lease granted in it, may still last.
func (s *step) readTimeLeft() time.Duration {
	exited := s.a.lease.hasExited(s.g.Opened.RunID)
	if s.g.Holders.N == 0 || exited && !s.mayAnswerLeasedReads() {
		return 0
	}
	end := s.latestProof().Add(protocol.MaxReadLease)
	if slices.ContainsFunc(s.g.Addrs(), s.isUnsealedReplica) {
		if exited && s.a.lease.exitedAt.Before(end) {
			end = s.a.lease.exitedAt
		}
		end = end.Add(protocol.MaxReadLease)
	}
	return max(0, end.Sub(s.now))
}

// latestProof returns the latest moment from which the old master's read time can count.
func (s *step) latestProof() time.Time {
	proofs := []time.Time{s.a.lease.forReadsAt}
	if s.g.Settings.Strict {
		proofs = append(proofs, s.a.lease.since) // an earlier leader may have granted a lease for reads
	}
	for _, n := range sealedNodes(s.g, s.a) {
		if s.g.Holders.Has(n.Incarnation) {
			proofs = append(proofs, s.a.node(n.addr).sealedAt.Add(-n.Quiet))
		}
	}
	return slices.MaxFunc(proofs, time.Time.Compare)
}
