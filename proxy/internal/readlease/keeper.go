package readlease

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/tasks"
)

const (
	idleAfter    = 10 * time.Second       // without reads, after which the proxy returns the lease
	askAgain     = 250 * time.Millisecond // after a recall, a refusal or a failure
	retryDenied  = time.Minute            // after the master has rejected the proxy's user, or lacks the command
	replyTimeout = 3 * time.Second
)

// Keeper asks for the lease and renews it while clients read. It has a connection of its own, so that a recall waits
// behind no client's request. It is safe for concurrent use.
type Keeper struct {
	nodes  *nodeconn.Dialer
	lease  atomic.Pointer[Lease]
	wanted chan struct{}

	mu      sync.Mutex
	proxies []string // see AddLink; the first is this process
}

// NewKeeper returns a Keeper for the process whose links have IDs like the given one.
func NewKeeper(nodes *nodeconn.Dialer, link string) *Keeper {
	return &Keeper{nodes: nodes, wanted: make(chan struct{}, 1), proxies: []string{protocol.ProxyOfLink(link)}}
}

// Lease returns the current lease, which may be nil.
func (k *Keeper) Lease() *Lease { return k.lease.Load() }

// Want tells the Keeper that clients read. A call every second is enough.
func (k *Keeper) Want() { tasks.TrySend(k.wanted, struct{}{}) }

// AddLink records the ID of a link that this process has taken over in a reload. The master would otherwise take its
// subscriber or blocked client for that of another proxy.
func (k *Keeper) AddLink(id string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if p := protocol.ProxyOfLink(id); p != "" && !slices.Contains(k.proxies, p) && len(k.proxies) < protocol.MaxLeaseProxies {
		k.proxies = append(k.proxies, p)
	}
}

func (k *Keeper) request() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return protocol.LeaseArgs(k.proxies...)
}

// Run keeps the lease from the group's masters until ctx is done, and then returns it.
func (k *Keeper) Run(ctx context.Context, group *topology.Watch) {
	for {
		select {
		case <-k.wanted:
		case <-ctx.Done():
			return
		}
		pause := askAgain
		t, changed := group.Next()
		if t != nil && t.Serves() {
			pause = k.connect(ctx, t, changed)
		}
		select {
		case <-time.After(pause):
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// connect makes and uses one connection to the master. It returns the delay before the next.
func (k *Keeper) connect(ctx context.Context, t *topology.Topology, changed <-chan struct{}) time.Duration {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	helpers.Go(func() {
		select {
		case <-changed:
			k.Want()
			cancel()
		case <-ctx.Done():
		}
	})
	master := k.nodes.To(t.Master.Addr, k.nodes.Own)
	defer master.Close()
	connecting, connected := context.WithTimeout(ctx, replyTimeout)
	defer connected()
	err := master.Connect(connecting)
	if _, denied := errors.AsType[resp.Error](err); denied || err == nil && !master.Hello.Can(protocol.CapRelease040) {
		return retryDenied
	}
	if err == nil {
		conn, replies := master.Client(), make(chan resp.Value)
		helpers.Go(func() { defer cancel(); receive(ctx, conn, replies) })
		k.lease.Store(&Lease{epoch: t.Epoch})
		k.renew(ctx, conn, replies)
		k.lease.Swap(nil).Doubt()
		conn.Interject(protocol.LeaseArgs()...)
	}
	return askAgain
}

// receive passes on the master's replies until it recalls the lease, or the connection fails. The end of ctx must not
// close the connection, because the lease has yet to be returned on it.
func receive(ctx context.Context, conn *client.Conn, replies chan<- resp.Value) {
	for {
		waiting, cancel := context.WithTimeout(context.Background(), replyTimeout)
		v, err := conn.Receive(waiting)
		if cancel(); err != nil || v.Text == protocol.LeaseRecall {
			return
		}
		select {
		case replies <- v:
		case <-ctx.Done():
			return
		}
	}
}

// renew asks for the lease again and again, until ctx is done or clients have stopped reading.
func (k *Keeper) renew(ctx context.Context, conn *client.Conn, replies <-chan resp.Value) {
	for wantedAt := time.Now(); time.Since(wantedAt) < idleAfter && ctx.Err() == nil; {
		asked, pause := time.Now(), askAgain
		take := k.Lease().beginRenewal(asked)
		conn.Interject(k.request()...)
		select {
		case v := <-replies:
			if g, granted := protocol.ParseReadLease(v); granted {
				take(g)
				pause = g.Length / 3
			}
		case <-ctx.Done():
		}
		select {
		case <-time.After(pause - time.Since(asked)):
		case <-ctx.Done():
		}
		if len(k.wanted) > 0 && ctx.Err() == nil {
			<-k.wanted
			wantedAt = asked
		}
	}
}
