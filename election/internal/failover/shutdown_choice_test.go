package failover

import (
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// A new group waits for its configured master while that node is stopping, although the others report the
// same offset. It chooses that node if the shutdown is aborted.
func TestTheFirstMasterStopsAndResumes(t *testing.T) {
	g, a, now := newborn(group.KnownLevel)
	g.Phase, g.Epoch, g.Attempt.Cause, g.Attempt.Prefer = group.Sealing, 1, group.ForBirth, "a"
	for _, addr := range g.Addrs() {
		a.Connected(addr, addr, &protocol.HelloReply{RunID: addr})
	}
	chosen := func(stopping string) string {
		reply := func(addr string) protocol.SealReply {
			return protocol.SealReply{RunID: addr, Incarnation: addr, Promised: 1, Stopping: addr == stopping}
		}
		for _, addr := range g.Addrs() {
			a.Probed(addr, &protocol.ProbeReply{SealReply: reply(addr), Priority: 100}, nil, now)
		}
		a.Committing = false
		for _, action := range Step(g, a, now).Actions {
			if c, ok := action.(Call); ok && c.Command == protocol.Seal {
				a.Answered(c, reply(c.Addr), 0, nil, now)
			}
		}
		if c, _ := choose(g, a, 0); c != nil {
			return c.Addr
		}
		return ""
	}
	if got := chosen("a"); got != "" {
		t.Errorf("%q was chosen while the configured master was stopping", got)
	}
	if got := chosen(""); got != "a" {
		t.Errorf("%q was chosen after the shutdown was aborted, want a", got)
	}
}
