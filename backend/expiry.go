package backend

import (
	"bytes"
	"math/rand/v2"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
)

// effort holds the parameters that belong to a value of active-expire-effort (expire.c, activeExpireCycle).
type effort struct {
	sample     int           // number of keys examined before the cycle decides whether to move on to the next database
	acceptable int           // percentage of expired keys in a sample that is tolerated without further work
	share      int           // percentage of the time that cycles in cron ticks may take
	slow       time.Duration // how long a cycle in a cron tick may take
	fast       time.Duration // time limit of a fast cycle, which runs between two cron ticks
}

// effortOf returns the parameters for an active-expire-effort of 1 to 10 and a cron frequency.
func effortOf(setting, hz int) effort {
	more := setting - 1
	share := 25 + 2*more // percent of the processor's time
	return effort{
		sample:     20 + 5*more,
		acceptable: 10 - more,
		share:      share,
		slow:       time.Second / time.Duration(hz) * time.Duration(share) / 100,
		fast:       time.Millisecond + time.Duration(more)*250*time.Microsecond,
	}
}

func (e effort) cycle() *store.ExpireCycle {
	return &store.ExpireCycle{Sample: e.sample, Acceptable: e.acceptable}
}

// expiry is the state of the active expire cycle. The engine lock guards it.
type expiry struct {
	stale   float64       // running average of the share of examined keys that had expired
	capped  bool          // the last cycle in a cron tick ended for lack of time
	behind  int           // number of such cycles in a row
	reached int64         // number of cycles that hit the time limit
	spent   time.Duration // total time spent in expire cycles
	fast    time.Time     // when the last fast cycle began

	grace     expiryGrace
	ownKeys   volatileKeys
	reporting bool     // the next call of keyChanged is for an expired key or expired hash fields
	hdel      [][]byte // reused for the command that replicates the expiry of hash fields
}

// looked adds the share of expired keys that a cycle found to the running average x.stale.
func (x *expiry) looked(c *store.ExpireCycle) {
	now := 0.0
	if c.Looked > 0 {
		now = float64(c.Expired) / float64(c.Looked)
	}
	x.stale = now*0.05 + x.stale*0.95
}

// patientTicks is how many cron ticks in a row may leave expired keys before the effort rises.
const patientTicks = 10

// adapted returns e with twice the time if keys keep expiring faster than they are deleted. Fast cycles cannot make up
// for that, because a tick and its rests fill most of the period.
func (x *expiry) adapted(e effort) effort {
	if x.behind >= patientTicks {
		e.share, e.slow = 2*e.share, 2*e.slow
	}
	return e
}

// eager reports whether cycles between two cron ticks are needed, because too many expired keys are left.
func (x *expiry) eager(e effort) bool {
	return x.capped || x.stale*100 > float64(e.acceptable)
}

// expireSlice is the number of keys that one step of an expire cycle examines under the engine lock.
const expireSlice = 400

// expireSome continues an active expire cycle for expireSlice keys. It returns false when the cycle is
// over. The engine lock is held.
func (n *Node) expireSome(c *store.ExpireCycle) (more bool) {
	began := n.Uptime()
	more = n.Store.ActiveExpire(c, expireSlice)
	took := time.Duration(n.Uptime() - began)
	n.expiry.spent += took
	n.NoteLatency("expire-cycle", took)
	return more
}

// expireSlowly runs one step of the expire cycle of a cron tick. took is the time that the tick has used so
// far.
func (n *Node) expireSlowly(c *store.ExpireCycle, took time.Duration, e effort) (more bool) {
	more = n.mayExpire() && n.expireSome(c)
	x := &n.expiry
	x.capped = more && took >= e.slow
	if x.capped {
		x.reached++
		x.behind++
	} else if !more {
		x.behind = 0
	}
	if more = more && !x.capped; !more {
		x.looked(c)
	}
	return more
}

// mayExpire reports whether the active expire cycle may run. The engine lock is held.
func (n *Node) mayExpire() bool {
	return n.Unit.Leads && n.IsPrimary() && !n.expiry.grace.active && n.PausedUntil == 0 && !n.debug.noActiveExpiry && !n.Stopped && !n.CronPaused
}

// expireFast runs a short active expire cycle between two cron ticks if too many expired keys remain.
func (n *Node) expireFast(e effort) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	began := time.Now()
	if !n.expiry.eager(e) || began.Sub(n.expiry.fast) < 2*e.fast {
		return
	}
	n.expiry.fast = began
	c := e.cycle()
	for n.mayExpire() && time.Since(began) < e.fast {
		n.tick()
		if !n.expireSome(c) {
			break
		}
	}
	n.expiry.looked(c)
	n.Publish()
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

// A replica does not delete expired keys but waits for its master's DEL. The master knows nothing
// of keys that the replica's own clients have written (replica-read-only no), so nobody would ever
// delete these. The replica therefore remembers them and deletes them itself (expire.c,
// expireSlaveKeys).

// volatileKeys is the set of keys with a TTL that clients have written directly to a writable replica.
// The engine lock guards it.
type volatileKeys = dense.Set[dbKey]

// rememberOwn records a key that a client has written directly to a writable replica. The master does
// not know about that write, so the replica must expire the key itself.
func (n *Node) rememberOwn(db int, key []byte) {
	if n.applying || n.Role.Kind != role.Replica {
		return
	}
	n.expiry.ownKeys.Add(dbKey{db, string(key)})
}

// expireOwn examines some of the keys written locally on a replica. It deletes expired keys and hash
// fields, and stops tracking the keys in which nothing has a TTL.
func (n *Node) expireOwn() {
	if n.expiry.ownKeys.Len() == 0 || n.debug.noActiveExpiry {
		return
	}
	if n.Role.Kind != role.Replica {
		n.expiry.ownKeys.Clear() // tracking is no longer needed, because a master deletes all expired keys itself
		return
	}
	n.Store.SetExpiry(store.ExpiryDelete)
	defer n.refreshFlags()
	keys := n.expiry.ownKeys
	// The random start gives every key its turn.
	for left, at, looked := keys.Len(), rand.IntN(keys.Len()), 0; left > 0 && looked < expireSlice; left-- {
		at = (at + keys.Len() - 1) % keys.Len()
		k, _ := keys.At(at)
		db, key := n.Store.DB(k.db), []byte(k.key)
		looked += 1 + db.ExpireDueFields(key)
		if o, ok := db.Inspect(key); !ok || o.Expire == store.NoExpire && !o.ExpiringFields {
			keys.Delete(k)
		}
	}
}
