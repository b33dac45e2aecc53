package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
)

// masters records which masters the event loops have been told of.
type masters struct {
	// mu is held while a new map, or a wait for subscribers to reach a new master, is announced to the
	// event loops. All loops therefore see the announcements in the same order.
	mu      sync.Mutex
	serving map[int]*topology.Topology // by shard index: the latest topology with a serving master
	changed map[int]bool               // by shard index: this process has seen the master change or restart
	newest  sync.Map                   // *newMaster by shard index; it does not need mu

	group *topology.Topology // the latest topology of a back end with one shard; only Install uses it
}

// newMaster returns the latest change of a shard's master, or nil.
func (known *masters) newMaster(shard int) *newMaster {
	stored, _ := known.newest.Load(shard)
	m, _ := stored.(*newMaster)
	return m
}

// Install passes a new map to every event loop. Where a master has changed, requests such as PUBLISH wait until
// the subscribers have resubscribed on the new one. Calls must not overlap.
func (eng *Engine) Install(m discovery.Map) {
	known := &eng.masters
	if m.Layout == nil {
		last, t := known.group, m.Shards[0]
		if known.group = t; last != nil && (t.Epoch < last.Epoch || last.GroupID != "" && t.GroupID != last.GroupID) {
			eng.changeGroup(t)
		}
	}
	known.mu.Lock()
	defer known.mu.Unlock()
	var changed []int
	for i, t := range m.Shards {
		if !t.Serves() {
			continue
		}
		if was := known.serving[i]; was != nil && !discovery.SameMaster(t, was) {
			changed, known.changed[i] = append(changed, i), true
			if eng.source.LastError(t.Master.Addr) != "" { // from an earlier outage; an idle proxy would report it forever
				eng.source.SetError(t.Master.Addr, "")
			}
		}
		known.serving[i] = t
	}
	eng.announce(m, changed)
}

// announce makes every loop install m, and wait for the subscribers of the shards with the given indexes. It returns
// the waits. The caller must hold masters.mu.
func (eng *Engine) announce(m discovery.Map, shards []int) (waits []*resubscription) {
	loops := eng.allLoops()
	for _, i := range shards {
		waits = append(waits, newResubscription(eng, i, len(loops)))
		eng.masters.newest.Store(i, newMasterOf(eng, i, eng.masters.serving[i]))
	}
	eng.mu.Lock() // as in eachLoop
	defer eng.mu.Unlock()
	for _, l := range loops {
		l.io.Post(func() {
			l.install(m)
			for _, r := range waits {
				r.count(l)
			}
		})
	}
	return waits
}

// awaitSubscribers runs when a plain master may have restarted, which no topology reports. The subscribers are
// between two connection attempts then, and would miss a message that is sent on the first new connection.
func (sh *shard) awaitSubscribers() {
	eng := sh.loop.engine
	eng.masters.mu.Lock()
	defer eng.masters.mu.Unlock()
	if eng.masters.serving[sh.index] == nil { // a new loop may know a shard before Install has told the others
		return
	}
	eng.masters.changed[sh.index] = true
	sh.resubscription = eng.announce(discovery.Map{}, []int{sh.index})[0] // this loop sends before the announcement reaches it
	sh.followNewMaster()
}

// awaitAdoptedSubscribers runs at the end of a reload. If a master changed during the reload, subscribers taken
// over from the previous process may not be connected to the new one yet, and Install has waited only for those
// that it knew. So PUBLISH requests are delayed again, until the later arrivals have resubscribed too.
func (eng *Engine) awaitAdoptedSubscribers() {
	eng.masters.mu.Lock()
	defer eng.masters.mu.Unlock()
	eng.announce(discovery.Map{}, slices.Collect(maps.Keys(eng.masters.changed)))
}

// changeGroup switches the proxy to the group of t, after it had picked another one before a majority of the
// sentinels answered. It closes all clients and discards the recorded replication positions, since positions,
// client-side caches and transactions are not valid in another group.
func (eng *Engine) changeGroup(t *topology.Topology) {
	eng.masterOnly.otherProcess.Store(true) // send all reads to the master until resumeReplicaReads has learned the new master's replication position
	closed := eng.sumLoops(func(l *loop) int {
		n := l.clients.Len()
		for c := range l.clients.Values {
			c.conn.Close()
		}
		l.shards[0].setTopology(t)
		return n
	})
	if eng.fresh != nil {
		eng.fresh.Reset()
	}
	eng.resumeReplicaReads()
	eng.log.Warn("a majority of the sentinels reports a different group than the provisional one, which the proxy chose before a majority answered: switching to that group", "id", t.GroupID, "closed-clients", closed)
}

// checkGroup returns an error unless the reply to HOLDFAST HELLO comes from a node of the proxy's
// group. A server that belongs to no group is rejected too, since it does not have the group's data.
// An authentication error is tolerated, because it says nothing about the server's group.
func (qc *queueConn) checkGroup(v resp.Value, hello protocol.HelloReply) error {
	eng := qc.nodeQueue.loop.engine
	switch {
	case eng.source.GroupID() == "" || isAuthError(v):
		return nil
	case v.Err() != nil:
		return fmt.Errorf("the server does not identify itself as a node of the group: %w", v.Err())
	case hello.Group == "":
		return errors.New("the server does not belong to any group that sentinels manage")
	}
	return eng.source.CheckNode(qc.addr, hello)
}

// logUnreachable logs, once, that a node cannot be reached.
func (eng *Engine) logUnreachable(addr string, f discovery.Failure) {
	if eng.source.SetFailure(addr, f) {
		eng.log.Warn("cannot connect to node", "node", addr, "err", f.Why)
	}
}

func (eng *Engine) logReached(addr string) {
	if eng.source.SetError(addr, "") {
		eng.log.Info("connected to node", "node", addr)
	}
}

// logLogin logs, once, that a node refuses the proxy's own user.
func (eng *Engine) logLogin(addr, why string) {
	if eng.source.SetError("login at "+addr, why) && why != "" {
		eng.log.Warn("node refuses the proxy's login: check auth-user and auth-pass", "node", addr, "err", why)
	}
}
