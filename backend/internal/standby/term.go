package standby

import (
	"context"
	"errors"
	"net"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/internal/standby/sourcelink"
	"holdfast/backend/peer"
	"holdfast/backend/protocol"
)

const (
	pollInterval = time.Second
	lagInterval  = 50 * time.Millisecond // how often a standby that is behind looks at its offset
	askTimeout   = 10 * time.Second      // after this time a standby gives up a switch, so that its source takes writes again
	silenceLimit = 5 * time.Second       // a source that sends nothing for this long counts as lost
	restartPause = 3 * time.Second       // the longest that a restarted primary waits for its peer
)

// term is the time for which a node is the serving master, and its group has the same peer. It has two goroutines, so
// that an unreachable peer delays no local step: supervise, and that of a poller.
type term struct {
	*Coordinator
	peer protocol.SitePeer
	ctx  context.Context
	end  context.CancelFunc

	superviseNow, pollNow engine.Signal

	state   protocol.Site // as of the last stateChanged
	askedAt time.Time     // when state.Pending was set

	link     *sourcelink.Link // only supervise changes it
	linkConn net.Conn         // the link's latest connection
	seen     observation
}

func beginTerm(c *Coordinator) *term {
	t := &term{Coordinator: c, peer: c.Site.Peer, state: c.Site, askedAt: time.Now()}
	t.superviseNow, t.pollNow = engine.NewSignal(), engine.NewSignal()
	t.ctx, t.end = context.WithCancel(c.Tasks.Context())
	t.seen.lag.current = time.Now()
	if c.Site.State.HasCopy() {
		t.seen.last = c.FollowedAt
	}
	p := &poller{term: t, began: time.Now()}
	if !c.hadRole && c.IsPrimary() && !t.peer.IsServer() { // rule 4
		p.resumeWrites = c.PauseWrites(restartPause)
	}
	c.Tasks.Go(t.supervise)
	c.Tasks.Go(p.run)
	return t
}

func (t *term) stateChanged() {
	if t.Site.Pending != t.state.Pending {
		t.askedAt, t.seen.halted = time.Now(), true
	}
	if t.Site.State != t.state.State {
		t.seen.lag.ahead, t.seen.conflict, t.seen.upstream = nil, false, "" // the offsets may be those of another stream
	}
	t.state = t.Site
	t.superviseNow.Send()
	t.pollNow.Send()
}

// locked takes the engine lock, and calls f unless the term has ended.
func (t *term) locked(f func()) {
	t.Mu.Lock()
	defer t.PublishAndUnlock()
	if t.ctx.Err() == nil && t.leads() && !t.Loading.Load() {
		f()
	}
}

// supervise keeps the link in line with the group's state, and takes the steps that time calls for.
func (t *term) supervise() {
	t.linking.Lock()
	defer t.linking.Unlock()
	for t.ctx.Err() == nil {
		var outdated *sourcelink.Link
		pause := pollInterval
		t.locked(func() {
			t.expireAsk()
			if behind := t.observeLink(); behind {
				pause = lagInterval
			}
			if t.link != nil && !t.link.Current() {
				outdated, t.link = t.link, nil
			} else if t.link == nil && follows(t.Site) && t.seen.addr != "" {
				t.link = t.StartLink(t.dialSource)
			}
		})
		if outdated != nil {
			outdated.Stop()
			pause = time.Millisecond
		}
		t.superviseNow.Wait(t.ctx, pause)
	}
	if t.link != nil {
		t.link.Stop()
	}
}

// expireAsk gives up a switch that makes no progress. One with a server stays for as long as that may have this
// group's fence, which only a command lifts.
func (t *term) expireAsk() {
	stays := t.peer.IsServer() && (t.seen.err != "" || t.seen.upstream == peer.Fence(t.Role.Group))
	if !stays && t.Site.State.IsStandby() && t.Site.Pending != 0 && time.Since(t.askedAt) > askTimeout {
		t.Log.Warn("Canceling the planned switch, because the source has not handed over in time", "timeout", askTimeout)
		t.change(site.Cancel(t.Site, t.Site.Pending))
	}
}

// dialSource connects the link to the master that the poller has found. The engine lock is not held.
func (t *term) dialSource(ctx context.Context) (net.Conn, error) {
	var addr string
	t.locked(func() { addr = t.seen.addr })
	if addr == "" {
		return nil, errors.New("the source's master is not known")
	}
	conn, err := peer.Dial(ctx, t.Config(), addr)
	t.locked(func() { t.linkConn = conn })
	return conn, err
}
