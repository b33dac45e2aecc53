package sessions

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Target is a server or an endpoint that sessions run against. [Round.Play] calls it on the caller's goroutine.
type Target interface {
	// Addrs returns the addresses that clients connect to: one, or those of [Proxies] proxies.
	Addrs() []string
	// AwaitBlocked returns when at least n clients are waiting in blocking commands at the server or, if the
	// target is a proxy, at the master behind it.
	AwaitBlocked(n int)
	// Disturb causes event e, and returns when the group has recovered. It must call start(), which
	// lets the sessions run their steps for the event. It may then call wait(), which returns when the
	// sessions have finished those steps.
	Disturb(e Event, start, wait func())
}

// Round is a set of client sessions that run concurrently during one sequence of events, such as
// failovers and reloads.
type Round struct {
	Events   []Event
	Scripts  []*Script     // one script per session, generated for the Events above
	Shared   bool          // the first proxy has so many subscribers that new ones share a connection to the node
	Patience time.Duration // limit of each wait for a reply or message
}

// Play runs the sessions against both targets and compares what they received.
func (r *Round) Play(ctx context.Context, reference, endpoint Target) []Result {
	want := r.playAt(ctx, reference, make([]transcript, len(r.Scripts)))
	got := r.playAt(ctx, endpoint, want)
	results := make([]Result, len(r.Scripts))
	for i, s := range r.Scripts {
		results[i] = compare(s, r.Shared, want[i], got[i])
	}
	return results
}

func (r *Round) playAt(ctx context.Context, target Target, want []transcript) []transcript {
	barriers := make([]*barrier, 2*len(r.Events))
	for i := range barriers {
		barriers[i] = newBarrier(len(r.Scripts))
	}
	got := make([]transcript, len(r.Scripts))
	var players sync.WaitGroup
	for i, s := range r.Scripts {
		p := &player{script: s, addrs: target.Addrs(), patience: r.Patience, want: want[i], seat: barriers}
		players.Go(func() { got[i] = p.play(ctx) })
	}
	for i, e := range r.Events {
		begin, end := barriers[2*i], barriers[2*i+1]
		begin.arrivals.Wait()
		target.AwaitBlocked(int(begin.blocked.Load()))
		target.Disturb(e, begin.open, end.arrivals.Wait)
		end.open()
	}
	players.Wait()
	return got
}

// barrier makes all sessions wait for each other at the beginning or the end of an event.
type barrier struct {
	arrivals sync.WaitGroup
	blocked  atomic.Int32 // number of arrived sessions whose main connection is in a blocking command
	opened   chan struct{}
}

func newBarrier(sessions int) *barrier {
	b := &barrier{opened: make(chan struct{})}
	b.arrivals.Add(sessions)
	return b
}

func (b *barrier) open() { close(b.opened) }

// seat lists the barriers that one session has yet to reach, in order.
type seat []*barrier

// meet waits at the session's next synchronization point until all sessions have arrived and are
// allowed to continue.
func (s *seat) meet(ctx context.Context, blocked bool) {
	b := (*s)[0]
	*s = (*s)[1:]
	if blocked {
		b.blocked.Add(1)
	}
	b.arrivals.Done()
	select {
	case <-b.opened:
	case <-ctx.Done():
	}
}

// leave counts the session as arrived at all its remaining barriers, so that the other sessions do not
// wait for it.
func (s *seat) leave() {
	for _, b := range *s {
		b.arrivals.Done()
	}
}
