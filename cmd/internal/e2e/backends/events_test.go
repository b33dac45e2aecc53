package backends

import (
	"os"
	"path/filepath"
	"time"

	"holdfast/cmd/internal/testonly/sessions"
)

// event is something that happens to a back end or its proxies.
type event struct {
	name   string
	traits trait
	kind   sessions.Event // what sessions take it for; empty if they cannot be compared across it
	// before, if not nil, runs before the clients build their state.
	before func()
	// run must call start, which lets the clients send their requests for the event. It may then call wait, which
	// returns when they have finished.
	run func(start, wait func())
}

func (ev event) is(t trait) bool { return ev.traits&t != 0 }

// trait is a set of facts about an event. The rows of the table select their events by them.
type trait uint

// An event of the table has exactly one of the traits from steady to emptied.
const (
	steady  trait = 1 << iota // the master stays
	planned                   // the master changes places with its replica
	moved                     // the slot moves to another master
	crashed                   // the master fails when all its writes are safe
	lossy                     // the master fails with writes that its replica and its disk lack
	emptied                   // the master restarts without its data before anyone replaces it

	down    // the master is dead when the clients start
	frozen  // the master is frozen when the clients start
	hung    // the master is frozen when the clients start, and is then replaced
	quiet   // the clients start after the change, and none is blocked
	crowded // TestFeatures has added a proxy with so many subscribers that they share connections
	extra   // TestFeatures causes the event only with -backends.all

	intact = steady | planned | moved | crashed // no data is lost
)

// inFlight lets the clients start, so that a kill that follows finds requests in flight.
func inFlight(start func()) {
	start()
	time.Sleep(3 * time.Millisecond)
}

// commonEvents returns the events that can happen to every back end.
func (e *endpoint) commonEvents() []event {
	return []event{
		{name: "reload", traits: steady, kind: sessions.Reload, run: func(start, _ func()) {
			start()
			e.reload()
		}},
		{name: "freeze", traits: crashed | frozen | hung, kind: sessions.KillMaster, run: func(start, _ func()) {
			master, _ := e.shard()
			e.secure()
			master.freeze()
			inFlight(start)
			e.replace(master, func() {
				// A plain master that continues too early acknowledges writes that are then lost. In a cluster, the
				// proxy still reads its replies for a while, since it cannot tell TAKEOVER from a planned failover.
				// Redis Sentinel lists a replaced master as a working replica at first, which has the same effect.
				e.awaitNotice("master=" + master.addr + ",")
				if e.column == clusterColumn || e.column == sentinelColumn {
					e.do(e.proxies[0].addr, "DEL", "{"+e.tags[0]+"}recovery") // the proxy leaves the frozen master by itself
					master.restart()
				} else {
					master.thaw()
				}
			})
		}},
		{name: "stall", traits: steady | frozen | extra, kind: sessions.Stall, run: func(start, _ func()) {
			master, _ := e.shard()
			master.freeze()
			start()
			time.Sleep(300 * time.Millisecond) // the length of the event
			master.thaw()
		}},
		e.killWithLoss(),
	}
}

// killWithLoss kills a master whose replica has not received the latest writes.
func (e *endpoint) killWithLoss() event {
	var master, replica node
	return event{name: "kill-with-loss", traits: lossy,
		before: func() {
			master, replica = e.shard()
			replica.freeze()
			if e.kind != sessions.Group { // otherwise the replica would find the writes in its socket
				e.do(master.addr, "CLIENT", "KILL", "TYPE", "replica")
			}
		},
		run: func(start, _ func()) {
			master.kill()
			replica.thaw()
			start()
			e.replace(master, master.restart)
		}}
}

// plainEvents returns the events that can happen to every back end of Redis or Valkey servers. The master dies before
// the clients start, because sessions cannot be compared after a lost write.
func (e *endpoint) plainEvents() []event {
	return append(e.commonEvents(),
		event{name: "kill", traits: crashed | down, kind: sessions.NoMaster, run: func(start, wait func()) {
			master := e.killMaster()
			start()
			time.Sleep(100 * time.Millisecond) // the length of the event
			e.replace(master, func() { wait(); master.restart() })
		}},
		event{name: "kill-replica", traits: steady | extra, kind: sessions.KillReplica, run: func(start, wait func()) {
			_, replica := e.shard()
			start()
			replica.kill()
			wait()
			replica.restart()
		}},
		event{name: "restart", traits: crashed | down | extra, kind: sessions.NoMaster, run: func(start, _ func()) {
			master, _ := e.shard()
			e.do(master.addr, "SAVE")
			master.kill()
			start()
			master.restart()
		}},
		event{name: "restart-empty", traits: emptied | extra, run: func(start, _ func()) {
			master, _ := e.shard()
			dir := e.do(master.addr, "CONFIG", "GET", "dir").Elems[1].Text
			e.killMaster()
			e.must(os.RemoveAll(filepath.Join(dir, "dump.rdb")))
			start()
			master.restart()
		}})
}

// plainOutage keeps a single plain master away until the requests have timed out.
func (e *endpoint) plainOutage() event {
	return event{name: "outage", kind: sessions.Outage, run: func(start, wait func()) {
		master := e.killMaster()
		start()
		wait()
		e.replace(master, master.restart)
	}}
}

// killMaster kills the master when all its writes are safe.
func (e *endpoint) killMaster() node {
	master, _ := e.shard()
	e.secure()
	master.kill()
	time.Sleep(100 * time.Millisecond) // the proxy closes its connections to the dead master
	return master
}
