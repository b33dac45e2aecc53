package settings

import (
	"context"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
)

const renewEvery = 10 * time.Minute // how often the subscription is renewed

// Run subscribes to the current master's reports of CONFIG SET values, and subscribes again whenever
// the master changes, until ctx is done.
func (s *Settings) Run(ctx context.Context, group *topology.Watch, nodes *nodeconn.Dialer) {
	for ctx.Err() == nil {
		term, cancel := context.WithTimeout(ctx, renewEvery)
		s.mu.Lock()
		s.restart = cancel
		s.mu.Unlock()
		nodeconn.Follower{Nodes: nodes, Timeout: s.startup.ConnectTimeout, Retry: time.Second, Use: s.subscribe}.Run(term, group)
		cancel()
	}
}

// subscribe applies the settings that the master reports until the connection ends.
func (s *Settings) subscribe(ctx context.Context, master *nodeconn.Conn) (capable bool) {
	if !master.Hello.Can(protocol.CapSettings) {
		s.OnPause(protocol.Pause{})
		return false
	}
	defer s.OnUnsubscribed()
	defer s.Site.loseReports()
	for report, err := master.Do(ctx, protocol.SettingsArgs()...); err == nil; report, err = master.Receive(ctx) {
		s.mu.Lock()
		if ctx.Err() == nil { // skip settings that may predate a client's CONFIG SET; Add cancels ctx in that case
			s.apply(protocol.ParseEndpointSettings(report))
			s.OnPause(protocol.ParsePause(report))
			s.DefaultUserOff.Store(report.Pairs()[protocol.DefaultUserField].Text == "off")
			s.Site.report(protocol.SiteState(report.Pairs()[protocol.SiteField].Text))
			s.OnMonitor(report.Pairs()[protocol.MonitoredField].Text != "")
		}
		s.mu.Unlock()
	}
	return true
}
