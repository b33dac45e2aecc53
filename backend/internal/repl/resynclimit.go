package repl

import (
	"context"
	"slices"
	"sync"
	"time"
)

// resyncLimit implements parallel-syncs, the maximum number of the group's replicas in a full resync.
// A full resync lasts until the replica has loaded the snapshot. The other replicas wait in order of
// arrival, and keep their old data meanwhile. A holder waits only for other holders, because
// writes may be waiting for it.
type resyncLimit struct {
	mu    sync.Mutex
	limit int     // 0 means no limit
	queue []*feed // replicas that are in a full resync or wait for one, in order of arrival
}

const (
	resyncPoll = 20 * time.Millisecond // interval at which a waiting replica's turn is checked

	// resyncSilence is the time after which a replica that has stopped sending keepalives no longer
	// counts. A frozen replica would otherwise delay the others until repl-timeout.
	resyncSilence = 5 * keepalivePeriod
)

// LimitResyncs sets how many replicas of the group may be in a full resync at a time; 0 means all.
func (m *Feeds) LimitResyncs(limit int) {
	m.resyncs.mu.Lock()
	defer m.resyncs.mu.Unlock()
	m.resyncs.limit = limit
}

// admits adds f to the queue if it is new, and reports whether its full resync may begin.
func (l *resyncLimit) admits(f *feed, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Contains(l.queue, f) {
		l.queue = append(l.queue, f)
	}
	ahead, urgent := 0, f.holder.inQuorum()
	for _, other := range l.queue[:slices.Index(l.queue, f)] {
		if urgent && !other.holder.inQuorum() {
			continue
		}
		state, silence := *other.state.Load(), now.Sub(time.Unix(0, other.heard.Load()))
		if state == FeedWait || state == FeedSnapshot && silence < resyncSilence {
			ahead++
		}
	}
	return l.limit == 0 || ahead < l.limit
}

// inQuorum reports whether the replica is a member of the current or the proposed write quorum.
func (h *Holder) inQuorum() bool {
	h.c.mu.Lock()
	defer h.c.mu.Unlock()
	t := &h.c.tally
	return t.current != nil && t.current.has(h.incarnation) || t.pending != nil && t.pending.has(h.incarnation)
}

func (l *resyncLimit) leave(f *feed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue = slices.DeleteFunc(l.queue, func(other *feed) bool { return other == f })
}

// awaitResyncTurn keeps the connection alive until the replica's full resync may begin. Backup tools
// and Redis replicas are not members of the group, and never wait.
func (f *feed) awaitResyncTurn() error {
	if !f.member || f.m.resyncs.admits(f, time.Now()) {
		return nil
	}
	f.m.cfg.Log.Info("The full resync of replica " + f.name() + " waits for those of other replicas (parallel-syncs)")
	for alive := time.Now(); !f.m.resyncs.admits(f, time.Now()); wait(f.ctx, resyncPoll) {
		if f.ctx.Err() != nil {
			f.m.resyncs.leave(f)
			return context.Cause(f.ctx)
		}
		if time.Since(alive) >= keepalivePeriod {
			f.keepalive()
			alive = time.Now()
		}
	}
	f.heard.Store(time.Now().UnixNano()) // a replica sends nothing while it waits, so its silence counts from here
	return nil
}
