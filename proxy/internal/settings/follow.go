package settings

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/nodeconn"
)

const (
	retryFailed  = time.Second      // delay before resubscribing after a transient failure
	retryRefused = time.Minute      // delay before resubscribing if the master rejects the proxy's user or cannot report its settings
	renewEvery   = 10 * time.Minute // how often the subscription is renewed
	minDialWait  = 3 * time.Second  // replaces a shorter connect-timeout
)

// Run subscribes to the current master's reports of CONFIG SET values, and subscribes again whenever
// the master changes, until ctx is done.
func (s *Settings) Run(ctx context.Context, group *topology.Watch, nodes *nodeconn.Dialer) {
	for ctx.Err() == nil {
		term, cancel := context.WithTimeout(ctx, renewEvery)
		s.mu.Lock()
		s.restart = cancel
		s.mu.Unlock()
		var following sync.WaitGroup
		t := group.Current()
		if t != nil && t.Serves() {
			following.Go(func() { s.follow(term, nodes.To(t.Master.Addr, nodes.Own)) })
		}
		discovery.AwaitOtherMaster(term, group, t)
		cancel()
		following.Wait()
	}
}

// follow stays subscribed to the settings of the master, reconnecting as needed, until ctx is done.
func (s *Settings) follow(ctx context.Context, master *nodeconn.Conn) {
	for {
		select {
		case <-time.After(s.subscribe(ctx, master)):
		case <-ctx.Done():
			return
		}
	}
}

// subscribe connects to the master and applies the settings that it reports until the connection ends.
// It returns the delay before the next attempt.
func (s *Settings) subscribe(ctx context.Context, master *nodeconn.Conn) (retry time.Duration) {
	defer master.Close()
	connecting, cancel := context.WithTimeout(ctx, max(s.startup.ConnectTimeout, minDialWait))
	defer cancel()
	switch _, refused := errors.AsType[resp.Error](master.Connect(connecting)); {
	case refused:
		return retryRefused
	case !master.IsOpen():
		return retryFailed
	case !master.Hello.Can(protocol.CapSettings):
		s.OnPause(protocol.Pause{})
		return retryRefused
	}
	for report, err := master.Do(ctx, protocol.SettingsArgs()...); err == nil; report, err = master.Receive(ctx) {
		s.mu.Lock()
		if ctx.Err() == nil { // skip settings that may predate a client's CONFIG SET; Add cancels ctx in that case
			s.apply(protocol.ParseEndpointSettings(report))
			s.OnPause(protocol.ParsePause(report))
		}
		s.mu.Unlock()
	}
	return retryFailed
}
