package main_test

import (
	"testing"

	"holdfast/cmd/internal/load"
)

// Packets are dropped while the sentinels still reach every control port. Writes continue during each
// cut, no client gets an error, and the group is whole afterwards.
func TestWritesContinueDuringSilentCuts(t *testing.T) {
	t.Parallel()
	sandboxed(t, func(t *testing.T) {
		f := newFirewall(t)
		c := startTaggedCluster(t, t.TempDir(), fast)
		f.track(c.components())
		s := newScene(c.cluster, load.VerifiedOptions{Clients: 2, Reads: 0.3})
		for _, cut := range []func(){
			func() {
				master, replicas := c.master(), c.replicas()
				f.drop(direction{master, replicas[0]})
				f.drop(direction{replicas[1], master})
				c.awaitProblem("gets no acknowledgements")
			},
			func() {
				f.drop(direction{c.state().Proxies[0], c.master()})
				c.awaitFailoverFor("unreachable")
			},
			func() {
				epoch := c.epoch()
				f.closePort(c.master())
				c.awaitEpochPast(epoch)
			},
		} {
			c.awaitWhole()
			cut()
			s.awaitWrites(50)
			f.mend()
		}
		s.verify()
	})
}
