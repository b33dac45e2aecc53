package backend

import (
	"bytes"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
)

// expiry is the state of the deletion of expired keys in the background. The engine lock guards it.
type expiry struct {
	behind    bool          // the last step has left expired keys
	lateTicks int64         // number of cron ticks that found it so
	spent     time.Duration // total time of the steps

	grace     expiryGrace
	own       ownKeys
	reporting bool     // the next call of keyChanged is for an expired key or expired hash fields
	hdel      [][]byte // reused for the command that replicates the expiry of hash fields
}

// expireSlice is the number of keys that one step of expiry examines.
const expireSlice = 400

// expireSome does one step of deleting expired keys and hash fields, and reports whether more may be left. The engine
// lock is held.
func (n *Node) expireSome() (more bool) {
	began := n.Uptime()
	more = n.expireOwn() || n.mayExpire() && n.Store.ActiveExpire(expireSlice)
	took := time.Duration(n.Uptime() - began)
	n.expiry.behind = more
	n.expiry.spent += took
	n.NoteLatency("expire-cycle", took)
	return more
}

// expiresSoon reports whether the node may have to delete an expired key before an idle node's next cron tick. The engine
// lock is held.
func (n *Node) expiresSoon() bool {
	soon := n.DataNow + 2*idlePeriod.Milliseconds()
	if n.Role.Kind == role.Replica {
		return n.expiry.own.dueBefore(soon)
	}
	return n.Store.NextExpiry() < soon
}

// mayExpire reports whether the node may delete expired keys in the background. The engine lock is held.
func (n *Node) mayExpire() bool {
	return n.Unit.Leads && n.IsPrimary() && !n.expiry.grace.active && n.PausedUntil == 0 && !n.debug.noActiveExpiry && !n.Stopped && !n.CronPaused
}

// expiryGrace postpones the deletion of expired keys at a new master that publishes expiry events. Only
// the master that deletes a key publishes its event, and the subscribers need time to move there.
//
// During this grace period, the background deletion of expired keys pauses, and reads treat expired
// keys as missing without deleting them. A write still deletes an expired key that it touches, but
// proxies delay writes until their subscribers have reconnected to the new master. The engine lock
// guards all fields.
type expiryGrace struct {
	active bool
	began  time.Time
	ends   time.Time
}

// A new master postpones deleting expired keys until expiryGracePeriod after the last subscriber has
// arrived, for at most maxExpiryGrace in total. It waits longer for the first subscriber
// (firstSubscriberWait), because a proxy connects all its subscribers at once.
const (
	firstSubscriberWait = 5 * time.Second
	expiryGracePeriod   = time.Second
	maxExpiryGrace      = 10 * time.Second
)

// begin starts or restarts the grace period, in which a new master postpones deleting expired keys so
// that subscribers can reconnect first. The period is needed only if keyspace events for expired keys
// or hash fields are enabled. The first master of a group (epoch 1) skips it, because no subscribers
// have to move from an earlier master.
func (g *expiryGrace) begin(events *eventMask, epoch uint64, data *store.Store) {
	wanted := events.class[commands.Expired] || events.class[commands.Hash] && data.ExpiringHashes() > 0
	g.active = epoch > 1 && (events.keyspace || events.keyevent) && wanted
	g.began = time.Now()
	g.ends = g.began.Add(firstSubscriberWait)
}

// noteSubscriber is called when a client subscribes. It extends the time for which a new master
// postpones deleting expired keys, because more subscribers may follow. Only a subscription to
// keyspace events can also shorten the initial wait (firstSubscriberWait).
func (g *expiryGrace) noteSubscriber(name []byte) {
	if !g.active {
		return
	}
	ends := g.began.Add(min(time.Since(g.began)+expiryGracePeriod, maxExpiryGrace))
	if ends.After(g.ends) || bytes.HasPrefix(name, []byte("__key")) {
		g.ends = ends
	}
}

// endIfDue ends the period in which a new master postpones deleting expired keys, if the time is up or
// the node is no longer the master. It reports whether it ended the period.
func (g *expiryGrace) endIfDue(st *role.State) bool {
	if !g.active || st.Kind == role.Master && (!st.Serving || time.Now().Before(g.ends)) {
		return false
	}
	g.active = false
	return true
}

// covers reports whether command c must not delete the expired keys that it finds. This applies to
// read-only commands while a new master waits for the subscribers of expiry events to reconnect.
func (g *expiryGrace) covers(c *command.Command) bool { return g.active && c.Has(command.ReadOnly) }

// callHidingExpired runs a read that treats expired keys as missing without deleting them.
func (s *session) callHidingExpired(x *commands.Ctx, h *handler, args [][]byte) {
	s.node.Store.SetExpiry(store.ExpiryHide)
	s.node.call(s, x, h, args)
	s.node.refreshFlags()
}
