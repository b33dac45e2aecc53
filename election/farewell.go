package election

import (
	"context"
	"sync"
	"time"

	"holdfast/election/internal/api"
)

// sendFarewell tells the other sentinels that this one has stopped on purpose, so that they do not report a failure.
// It follows Close, so any later reply comes from the next process. No failover depends on it.
func (s *Sentinel) sendFarewell() {
	ctx, cancel := context.WithTimeout(context.Background(), api.PeerWait)
	defer cancel()
	var sent sync.WaitGroup
	for _, p := range s.loop.peers { // the loop has ended
		if p.down || !p.stoppedAt.IsZero() {
			continue
		}
		sent.Go(func() {
			if conn, err := s.dialPeer(ctx, p.id, p.addr, s.peerOptions()); err == nil {
				_, _ = conn.Do(ctx, "HOLDFAST", "LEAD", "STOPPED", s.loop.id) // 0.4.0 refuses it
				conn.Close()
			}
		})
	}
	sent.Wait()
}

// PeerStopped implements api.Local.
func (lc local) PeerStopped(id string) {
	lc.s.loop.do(func(l *loop) {
		if p := l.peers[id]; p != nil {
			p.stoppedAt = time.Now()
		}
	})
}
