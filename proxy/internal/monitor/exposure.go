package monitor

import (
	"context"
	"time"

	"holdfast/proxy/internal/nodeconn"
)

// ExposureAdvice describes a proxy for which Exposed is true.
const ExposureAdvice = "the proxy serves any host that reaches its port without a password: set password or password-file without password-optional, " +
	"unless the port is published only on loopback or in a trusted network"

// Exposed reports whether WatchExposure has found that other hosts need no password. It does not block.
func (m *Monitor) Exposed() bool { return m.exposed.Load() }

// WatchExposure is for a proxy that admits other hosts and leaves their login to the nodes. Until ctx is done, it
// tests whether a master serves a connection that has not logged in, which ACL SETUSER can change at any time.
func (m *Monitor) WatchExposure(ctx context.Context) {
	for retry := confirmRetry; ctx.Err() == nil; retry = min(2*retry, time.Second) {
		pause := retry
		for t := range m.source.Current().Active {
			limited, cancel := context.WithTimeout(ctx, probeTimeout)
			link := m.nodes.To(t.Master.Addr, nodeconn.Credentials{})
			_, err := link.Do(limited, "PING")
			link.Close()
			cancel()
			if open := err == nil || nodeconn.HasCode(err, "NOPERM"); open || nodeconn.RefusesLogin(err) {
				if was := m.exposed.Swap(open); open && !was {
					m.log.Warn("WARNING: " + ExposureAdvice)
				}
				pause = idlePollInterval
				break
			}
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
