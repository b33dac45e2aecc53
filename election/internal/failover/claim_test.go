package failover

import (
	"testing"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// A cluster that loses the master to another cluster must not take the replicas.
func TestTheMasterDecidesBetweenTwoClusters(t *testing.T) {
	for refusal, want := range map[error]string{nil: "abc", errWrongGroup: "a", resp.Error("OTHERSENTINELS"): "a"} {
		g, a, now := newborn(group.KnownLevel)
		g.Phase, g.Epoch, g.Attempt.Cause, g.Attempt.Prefer = group.Sealing, 1, group.ForBirth, "a"
		for _, addr := range g.Addrs() {
			a.Connected(addr, addr, &protocol.HelloReply{RunID: addr})
		}
		sealed := ""
		for range 2 {
			a.Committing = false
			for _, action := range Step(g, a, now).Actions {
				if c, ok := action.(Call); ok && c.Command == protocol.Seal {
					sealed += c.Addr
					a.Answered(c, protocol.SealReply{RunID: c.Addr, Promised: 1}, 0, refusal, now)
				}
			}
		}
		if sealed != want {
			t.Errorf("the master answers %v: SEAL went to %q, want %q", refusal, sealed, want)
		}
	}
}
