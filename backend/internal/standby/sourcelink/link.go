// Package sourcelink makes the master of a standby follow its source. The master executes the source's snapshot
// (copy.go) and stream (stream.go) as its own writes, so its replicas, files and backup need nothing new. The rules:
//
//  1. Only the serving master writes, and only while nobody else has changed the group's source, state or position.
//  2. A position is in the same unit as the writes that it covers, so the next master continues by PSYNC.
//  3. The source is acknowledged only what this group's holders have confirmed.
//  4. A complete copy is never replaced. If it cannot be continued, the group becomes stuck.
//
// A Redis source also sends writes that its own failover may lose. A standby that has such a write becomes stuck.
package sourcelink

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/protocol"
)

// Deps is what a Link needs from its node.
type Deps struct {
	*engine.State
	Setup  *groupsetup.Setup
	Memory *maxmemory.Governor
	Disk   *persist.Disk
	AOF    *persist.AOF
	Limits types.Limits

	Confirmed func() uint64               // returns the confirmed offset of the node's own stream
	Keep      func(context.Context) error // saves what a copy is about to replace

	// These functions need the engine lock.
	InUnit       func(func())              // makes one unit of the function's changes; nothing expires meanwhile
	Check        func(*repl.Command) error // refuses an unknown command or database
	Execute      func(*repl.Command) error // the arguments must not change until the unit ends
	SkipMessages func()                    // tells the group that it lacks some of the source's messages; called between units
}

// Dialer connects to the source's current master, and logs in.
type Dialer func(context.Context) (net.Conn, error)

var errOutdated = fmt.Errorf("this node's role or its group's state has changed: %w", repl.ErrAskAgain)

// Link follows a source for as long as it is Current.
type Link struct {
	Deps
	ctx    context.Context
	cancel context.CancelFunc
	link   *repl.Link
	epoch  uint64 // of this master
	acks   acks

	// Only the goroutine of link changes these fields, and the first two only with the engine lock.
	site      protocol.Site        // the state for which the Link works
	at        protocol.StreamPoint // engine.State.Followed as the Link has left it
	recorded  protocol.StreamPoint // the position that the replicas know
	lastWrite protocol.StreamPoint // only heartbeats lie between this position and at
	rewound   bool                 // PSYNC asks for lastWrite

	mu      sync.Mutex
	contact protocol.SiteContact
}

// Start begins to follow the source of a group that is copying or following. The engine lock is held.
func Start(deps Deps, dial Dialer) *Link {
	l := &Link{Deps: deps, epoch: deps.Role.ActedEpoch, site: deps.Site, at: deps.Followed, lastWrite: deps.Followed}
	psync := func() string { return l.Config().SourcePSYNCCommand }
	l.ctx, l.cancel = context.WithCancel(deps.Tasks.Context())
	l.link = repl.StartLink(repl.LinkConfig{
		Addr: l.site.Peer.String(), Group: l.site.Peer.Group, RunID: l.RunID, Follower: follower{l},
		Standby:  &repl.StandbyConfig{Group: l.Role.GroupID(), PSYNC: psync, AcceptResync: follower{l}.acceptResync},
		Timeout:  func() time.Duration { return l.Config().ReplTimeout },
		RetryMin: 20 * time.Millisecond, RetryMax: 500 * time.Millisecond, Memory: l.Memory.Demand, Log: l.Log.With("link", "source"),
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			if err := l.write(func() error { return nil }); err != nil { // do not cost the source a snapshot in vain
				return nil, err
			}
			return dial(ctx)
		},
	})
	return l
}

// Current reports whether rule 1 lets the Link write. If not, its owner stops it. The engine lock is held.
func (l *Link) Current() bool {
	was, is := &l.site, &l.Site
	leads := l.Unit.Leads && l.Role.Serving && l.Role.ActedEpoch == l.epoch && !l.Stopped
	return leads && is.Peer.SameName(was.Peer) && is.State == was.State && is.Turn == was.Turn && l.Followed == l.at
}

// Stop ends the Link, and waits for its goroutines. The engine lock is not held.
func (l *Link) Stop() {
	l.cancel()
	_ = l.link.Stop(context.Background()) // it fails only if the context ends
	<-l.link.Done()
}

// RetryNow ends the pause after a failed copy, because the operator may have removed the cause. It needs no lock.
func (l *Link) RetryNow() { l.link.RetryNow() }

// Status returns what the Link knows of its source: Connected, Last, Error and Copy. It needs no lock.
func (l *Link) Status() protocol.SiteContact {
	s := l.link.Status()
	l.mu.Lock()
	defer l.mu.Unlock()
	c := &l.contact
	c.Connected, c.Error = s.State == repl.LinkConnected || s.State == repl.LinkSync, s.LastError
	if c.Connected && !s.Stalled {
		c.Last, c.Error = s.LastIO, ""
	}
	return *c
}

const (
	maxUnconfirmed = 8 << 20  // bytes of the own stream that may wait for the replicas
	maxUnwritten   = 64 << 20 // and for the append-only file
	pacePeriod     = 2 * time.Millisecond
)

var errWait = errors.New("the group takes no more writes now")

// write calls f with the engine lock, as soon as the group can take more writes.
func (l *Link) write(f func() error) error {
	for pause := pacePeriod; l.ctx.Err() == nil; pause = min(pause+pacePeriod, 50*pacePeriod) {
		if err := l.tryWrite(f); err != errWait {
			return err
		}
		_ = engine.Sleep(l.ctx, pause)
	}
	return errOutdated
}

func (l *Link) tryWrite(f func() error) error {
	l.Mu.Lock()
	defer l.PublishAndUnlock()
	switch {
	case !l.Current():
		return errOutdated
	case l.PausedUntil != 0 || l.lags():
		return errWait
	}
	return f()
}

// lags reports whether the holders or the append-only file must catch up first. A copy waits for all replicas that
// respond, because it would leave them so far behind that they need a full resync.
func (l *Link) lags() bool {
	end := l.Stream.Offset()
	if log := l.AOF.Writer(); log != nil {
		log.Prompt(end)
		if end > log.Pos()+maxUnwritten {
			return true
		}
	}
	reached := min(l.Confirmed(), end)
	if l.copying() {
		for _, r := range l.Feeds.Replicas() {
			if r.Native && r.State == repl.FeedOnline && r.Lag < 3*time.Second {
				reached = min(reached, r.Offset)
			}
		}
	}
	return end > reached+maxUnconfirmed
}

func (l *Link) copying() bool { return l.site.State == protocol.SiteCopying }

// record adds a position to the open unit, or makes a unit of it.
func (l *Link) record(p protocol.StreamPoint) {
	l.at, l.recorded = p, p
	l.Setup.SetFollowed(p)
}
