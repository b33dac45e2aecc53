package consensus

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
)

var errStandsBack = errors.New("raft: this sentinel leaves the election to the others")

// StandBack keeps this member from starting an election, or allows that again. It still votes.
func (n *Node) StandBack(on bool) { n.gate.standsBack.Store(on) }

// CouldWin reports whether this member is a voter with a working disk, and connects to a majority before ctx ends.
func (n *Node) CouldWin(ctx context.Context) bool {
	voters, others := n.Members(), n.otherVoters()
	if len(others) == len(voters) || n.diskFails(0) {
		return false
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var missing atomic.Int64
	var dials sync.WaitGroup
	missing.Store(int64(len(voters) / 2))
	for _, m := range others {
		dials.Go(func() {
			if conn, err := n.dialMember(ctx, m.Addr); err == nil {
				if conn.Close(); missing.Add(-1) == 0 {
					cancel()
				}
			}
		})
	}
	dials.Wait()
	return missing.Load() <= 0
}
