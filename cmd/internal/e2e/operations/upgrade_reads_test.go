package operations

import (
	"time"

	"holdfast/cmd/internal/e2e/harness"
)

// checkNewerReads checks that an upgraded proxy and master answer a read that released replicas reject.
func (u *upgrade) checkNewerReads() {
	epoch := u.Epoch()
	if !u.upgraded[u.State().Proxies[0].Addr] || !u.upgraded[u.Master().Addr] {
		return
	}
	for range 10 { // each connection chooses its own replica
		if _, err := harness.Do(u.T, time.Minute, u.Proxy(), "DIGEST", "missing"); err != nil && u.Epoch() == epoch {
			u.T.Errorf("DIGEST through the proxy: %v", err)
			return
		}
	}
}
