package redissentinel

import (
	"errors"
	"time"

	"holdfast/election/topology"
)

// ErrRetired is the answer to any report once the proxy follows a Holdfast group.
var ErrRetired = errors.New("it is a Redis Sentinel, and the proxy follows a Holdfast group: " +
	`to return to Redis Sentinel, set sentinel-kind to "redis" and reload the proxy`)

// Retire stops f permanently, because the proxy now follows a Holdfast group. A Redis Sentinel that someone
// starts again later would name a master from the past.
func (f *Follower) Retire() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.active() {
		f.log.Info("Holdfast sentinels now manage the group: the proxy no longer follows Redis Sentinel")
	}
	f.retired = true
}

// ignore records that a Redis Sentinel has answered after Retire, and logs the first such answer in a series.
func (f *Follower) ignore(sentinel string, now time.Time) {
	if now.Sub(f.ignoredAt) >= ignoredNoticeFor {
		f.log.Warn("ignoring a Redis Sentinel", "sentinel", sentinel, "err", ErrRetired)
	}
	f.ignoredAt = now
}

// Contradicts reports whether f follows a group that has no node in common with t.
func (f *Follower) Contradicts(t *topology.Topology) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.active() && !f.state.Chosen.sameGroup(&Report{Master: t.Master, Replicas: t.Replicas})
}

// OfferIfIdle publishes t, the topology of a Holdfast group that has no master yet, unless f has a master.
func (f *Follower) OfferIfIdle(t *topology.Topology) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.active() {
		f.watch.Offer(t)
	}
}
