package nodeconn

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
)

const (
	retryRefused = time.Minute     // after the master has rejected the proxy's user, or lacks the capability
	minDialWait  = 3 * time.Second // replaces a shorter connect-timeout
)

// Follower keeps a connection of the proxy's own user to whichever node is the master.
type Follower struct {
	Nodes   *Dialer
	Timeout time.Duration // for connecting
	Retry   time.Duration // after a transient failure
	// Use returns when the connection or ctx has ended, or at once with false if the master lacks what it needs.
	Use func(ctx context.Context, master *Conn) (capable bool)
}

// Run follows the group's masters until ctx is done.
func (f Follower) Run(ctx context.Context, group *topology.Watch) {
	for ctx.Err() == nil {
		term, cancel := context.WithCancel(ctx)
		t := group.Current()
		var using sync.WaitGroup
		using.Go(func() {
			for t != nil && t.Serves() && term.Err() == nil {
				select {
				case <-time.After(f.connect(term, t.Master.Addr)):
				case <-term.Done():
				}
			}
		})
		awaitOtherMaster(term, group, t)
		cancel()
		using.Wait()
	}
}

// connect makes and uses one connection. It returns the delay before the next.
func (f Follower) connect(ctx context.Context, addr string) time.Duration {
	master := f.Nodes.To(addr, f.Nodes.Own)
	defer master.Close()
	connecting, cancel := context.WithTimeout(ctx, max(f.Timeout, minDialWait))
	defer cancel()
	if _, refused := errors.AsType[resp.Error](master.Connect(connecting)); refused || master.IsOpen() && !f.Use(ctx, master) {
		return retryRefused
	}
	return f.Retry
}

// awaitOtherMaster waits until a master is serving that was not serving in the topology last, or ctx is done.
func awaitOtherMaster(ctx context.Context, group *topology.Watch, last *topology.Topology) {
	for {
		t, changed := group.Next()
		if t != nil && t.Serves() && (last == nil || !last.Serves() || !discovery.SameMaster(t, last)) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}
