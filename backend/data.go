package backend

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/conf"
)

// The store knows nothing about clients or replication. It calls the hooks in this file to report
// changes to keys, including those that no command names, such as expiry and eviction.

// newStore creates an empty store with this node's settings.
func (n *Node) newStore() (*store.Store, error) {
	cfg := n.Config()
	s, err := store.New(cfg.Databases)
	if err != nil {
		return nil, err
	}
	s.SetLimits(limits(cfg))
	s.SetEviction(eviction(cfg))
	s.SetAccessTime(n.clock.followedTime())
	if o := n.scanOrder.Load(); o != nil { // reuse the hash seed that determines the SCAN order; a snapshot loaded later may replace it
		s.SetScanOrder(*o)
	}
	return s, nil
}

// connectStore installs the node's hooks in its current store.
func (n *Node) connectStore(s *store.Store) {
	n.useScanOrder(s.ScanOrder())
	s.Hooks = store.Hooks{
		Changed:  n.keyChanged,
		Added:    n.hub.eventHook(commands.NewKey, "new"),
		Missed:   n.hub.eventHook(commands.KeyMiss, "keymiss"),
		Accessed: n.accesses.record,
		Expired:  n.expired,
		Evicted:  n.evicted,
		Flushed:  n.flushed,
		Swapped:  n.touchedAll,

		FieldsExpired: n.fieldsExpired,
	}
}

var delWord, unlinkWord, hdelWord = []byte(store.AutoDel), []byte(store.AutoUnlink), []byte(store.AutoHDel)

// deletionWord returns the command that represents an expiry or eviction in the replication stream.
func deletionWord(lazy bool) []byte {
	if lazy {
		return unlinkWord
	}
	return delWord
}

// looksAtAny reports whether a command reads keys that it does not name.
func looksAtAny(c *command.Command) bool { return c.Name == "scan" || c.Name == "randomkey" }

// expired replicates the deletion of an expired key and publishes its keyspace event. The store calls
// keyChanged for the same key right afterward.
func (n *Node) expired(db int, key []byte) {
	n.expiry.reporting = true
	n.Unit.AddAlone(db, [][]byte{deletionWord(n.ctx.options.LazyExpire), key})
	if s := n.current.client; s != nil && s.last != nil && looksAtAny(s.last.cmd) {
		n.Unit.Cut() // replicate each expired key that SCAN or RANDOMKEY finds separately, not as one transaction
	}
	if n.hub.events.keyspace || n.hub.events.keyevent {
		n.hub.notify(commands.Expired, "expired", db, key)
	}
}

// fieldsExpired replicates the deletion of expired hash fields and publishes its keyspace events. last
// is true if no field is left. The store calls keyChanged for the same key right afterward.
func (n *Node) fieldsExpired(db int, key []byte, fields [][]byte, last bool) {
	x := &n.expiry
	x.reporting = true
	x.hdel = append(append(x.hdel[:0], hdelWord, key), fields...)
	n.Unit.AddAlone(db, x.hdel)
	if clear(x.hdel); len(fields) > expireSlice {
		x.hdel = nil
	}
	if n.hub.events.keyspace || n.hub.events.keyevent {
		n.hub.notify(commands.Hash, "hexpired", db, key)
		if last {
			n.hub.notify(commands.Generic, "del", db, key)
		}
	}
}

// flushed is called when a database was emptied; a negative db means all.
func (n *Node) flushed(db int) {
	n.backup.NoteFlush()
	n.touchedAll(db)
	n.tracker.invalidateAll()
	n.expiry.own.changedAll()
	if db < 0 {
		n.saves.Abort()
	}
}

// limits returns the sizes up to which values keep their compact encodings.
func limits(cfg *conf.NodeConfig) types.Limits {
	l := types.DefaultLimits()
	l.HashMaxListpackEntries, l.HashMaxListpackValue = cfg.HashMaxListpackCount, int(cfg.HashMaxListpackValue)
	l.SetMaxIntsetEntries = cfg.SetMaxIntsetCount
	l.SetMaxListpackEntries, l.SetMaxListpackValue = cfg.SetMaxListpackCount, cfg.SetMaxListpackValue
	l.ZSetMaxListpackEntries, l.ZSetMaxListpackValue = cfg.ZsetMaxListpackCount, int(cfg.ZsetMaxListpackValue)
	l.ListMaxListpackSize = cfg.ListMaxListpackSize
	l.StreamNodeMaxBytes, l.StreamNodeMaxEntries = int(cfg.StreamNodeMaxBytes), cfg.StreamNodeMaxEntries
	return l
}

// keyChanged is called by the store after a key has changed. Clients blocked on the key are served
// later, because the current command must be written to the replication stream first.
func (n *Node) keyChanged(db int, key []byte) {
	if n.tracker.table != nil {
		n.tracker.invalidate(key, n.expiry.reporting)
	}
	if n.watchers.Len() > 0 {
		n.touched(db, key, n.expiry.reporting)
	}
	n.expiry.reporting = false
	n.blocking.keyChanged(db, key)
	switch {
	case n.applying: // the change comes from the master; its replication offset is recorded when the command ends
		n.Unit.Keys.Touch(db, key)
	case n.Unit.Leads: // a change that this node makes as the master
		n.Unit.Keys.Touch(db, key)
		n.Unit.EndWithout()
	default: // a replica's own client has written, or it has evicted the key
		n.watchProof.NoteUnrecorded()
		n.copy.NoteChange()
	}
	if n.Role.Kind == role.Replica {
		n.expiry.own.changed(db, key, !n.applying)
	}
}

// replaceStore replaces the current store by fresh and returns the old one. The engine lock is held.
func (n *Node) replaceStore(fresh *store.Store) (old *store.Store) {
	closeWatchingLinks(n)
	old = n.Store
	n.Store, fresh.Stats = fresh, old.Stats
	n.expiry.own = ownKeys{}
	n.links.replies.Forget()
	n.connectStore(fresh)
	n.refreshFeatures()
	n.memory.LimitTables()
	fresh.SetNow(n.DataNow)
	n.refreshFlags()
	n.flushed(-1)
	return old
}

// useScanOrder records the order in which SCAN visits the keys of a newly installed store. Proxies
// learn this order when they connect, and route SCAN commands by it. If the order has changed, as when
// a new replica has loaded its master's data, the proxies are disconnected so that they learn the new
// order. The engine lock is held.
func (n *Node) useScanOrder(o store.ScanOrder) {
	if was := n.scanOrder.Swap(&o); was == nil || *was == o {
		return
	}
	n.clients.kill(n.current.client, func(c *session) bool { return c.native })
}

// eviction returns how the store chooses the keys to evict.
func eviction(cfg *conf.NodeConfig) store.Eviction {
	scope, order, _ := strings.Cut(cfg.MaxMemoryPolicy, "-")
	orders := map[string]store.Order{"lru": store.LRU, "lfu": store.LFU, "ttl": store.TTL, "random": store.Random}
	return store.Eviction{
		Order: orders[order], Volatile: scope == "volatile", Samples: cfg.MaxMemorySamples,
		LogFactor: cfg.LFULogFactor, DecayTime: cfg.LFUDecayTime,
	}
}

// evicted replicates the eviction of a key as a separate DEL or UNLINK, and publishes its keyspace
// event. The store calls keyChanged for the same key right afterward.
func (n *Node) evicted(db int, key []byte) {
	n.Unit.AddAlone(db, [][]byte{deletionWord(n.Config().LazyEviction), key})
	if n.hub.events.keyspace || n.hub.events.keyevent {
		n.hub.notify(commands.Evicted, "evicted", db, key)
	}
}
