package engine

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// A steady load must open no connections: each costs a login and perhaps a TLS handshake, and keeps a local port for a
// minute after its end. So an unused link stays open for dedicated-idle-timeout, unless its place is needed:
//
//  1. At dedicated-max or the limit of open files, the proxy closes an idle link before it refuses a client.
//  2. A full Holdfast node closes an idle link of any proxy. Other servers cannot, so the proxy keeps more than
//     maxForeignIdle links to them only for seconds, and closes all of them when it finds such a master full.
//  3. The links of logins and databases without a client have a budget of their own (limitUnusedSets).

// linkBudget counts the links of all event loops. With budgets per loop, a larger machine would fill its master sooner.
type linkBudget struct {
	dedicated   atomic.Int64 // links that serve one client at a time, including idle ones
	idle        atomic.Int64
	subscribers atomic.Int64 // dedicated links that carry pub/sub, MONITOR or tracking messages
}

const (
	maxForeignIdle = 128
	maxUnusedSets  = 1024
	// maxUnusedLogins limits the unused sets of one user and database. A nopass user accepts any password, and each
	// password gets its own set.
	maxUnusedLogins = 64
)

// busyLinks returns how many open files the single clients of all loops may need for the links that they use.
func (l *loop) busyLinks() int64 {
	eng := l.engine
	return eng.links.dedicated.Load() - eng.links.idle.Load() + int64(eng.hubs.Load())*int64(l.linksPerHub())
}

// linksPerHub returns how many links the hub of a single subscriber may need. Only a cluster has such hubs.
func (l *loop) linksPerHub() int {
	if l.cluster == nil {
		return 0
	}
	return max(1, len(l.cluster.active))
}

func (l *loop) countDedicated(more int) {
	l.dedicated += more
	l.engine.links.dedicated.Add(int64(more))
}

// makeRoomForDedicated applies rule 1. It returns the name of the limit that still forbids another link, or "".
func (l *loop) makeRoomForDedicated() (limit string) {
	eng := l.engine
	for eng.cfg.DedicatedMax > 0 && l.dedicated >= eng.cfg.DedicatedMax {
		if !l.closeOldestIdle() {
			return "dedicated-max"
		}
	}
	switch most, busy := eng.settings.Current().DedicatedLimit, l.busyLinks(); {
	case most == 0 || busy+eng.links.idle.Load() < most:
	case busy >= most:
		return "ulimit -n"
	case !l.closeOldestIdle():
		eng.eachLoop(func(l *loop) { l.closeOldestIdle() })
	}
	return ""
}

// closeOldestIdle closes the link that has been idle longest. It returns false if there is none.
func (l *loop) closeOldestIdle() bool {
	var oldest *queuePool
	for p := range l.pools {
		if len(p.idle) > 0 && (oldest == nil || p.idle[0].idleSince < oldest.idle[0].idleSince) {
			oldest = p
		}
	}
	if oldest != nil {
		oldest.closeIdle(1)
	}
	return oldest != nil
}

// makeRoomAtMaster applies rule 2 when a server has refused nq because it is full. It reports whether nq should try again.
func (nq *nodeQueue) makeRoomAtMaster() bool {
	eng, index := nq.loop.engine, nq.shard.index
	const retries = 5 // the server may see the next connection before the ends of the others
	if tried := nq.attempts.madeRoom; !nq.leadsToMaster() || tried == retries || tried == 0 && eng.links.idle.Load() == 0 {
		return false
	}
	nq.attempts.noteRoomMade()
	eng.eachLoop(func(l *loop) {
		for p := range l.pools {
			if p.shard.index == index {
				p.closeIdle(len(p.idle))
			}
		}
	})
	return true
}

// idleTimeout returns for how long nq may stay idle.
func (nq *nodeQueue) idleTimeout() time.Duration {
	eng := nq.loop.engine
	if foreign := nq.conn == nil || !nq.conn.release050; foreign && eng.cfg.DedicatedIdle < 0 && eng.links.idle.Load() > maxForeignIdle {
		return min(closeIdleEvery, eng.cfg.DedicatedIdleTimeout)
	}
	return eng.cfg.DedicatedIdleTimeout
}

// isFull reports whether dedicated-idle forbids another idle link.
func (s *queuePool) isFull() bool {
	most := s.loop.engine.cfg.DedicatedIdle
	return most >= 0 && len(s.idle) >= most
}

func (s *queuePool) addIdle(nq *nodeQueue) {
	nq.idleSince = s.loop.engine.clock.coarse()
	s.idle = append(s.idle, nq)
	s.loop.engine.links.idle.Add(1)
}

// takeIdle returns the working link that was used last, so that the others can age. It returns nil without one.
func (s *queuePool) takeIdle() *nodeQueue {
	for len(s.idle) > 0 {
		nq := s.idle[len(s.idle)-1]
		s.idle = s.idle[:len(s.idle)-1]
		if s.loop.engine.links.idle.Add(-1); nq.ready() {
			return nq
		}
		nq.discard()
	}
	return nil
}

// closeIdle closes the n links that have been idle longest.
func (s *queuePool) closeIdle(n int) {
	for _, nq := range s.idle[:n] {
		nq.discard()
	}
	clear(s.idle[:n])
	s.idle = s.idle[n:]
	s.loop.engine.links.idle.Add(-int64(n))
}

// limitUnusedSets applies rule 3. Clients that connect for a few requests leave such sets behind for each other.
func (l *loop) limitUnusedSets() {
	const filesPerSet = 8 // twice what a set has in a group of three, so that half is left for dedicated links
	room := int64(maxUnusedSets)
	if files := l.engine.settings.Current().DedicatedLimit; files > 0 {
		room = min(room, files/int64(filesPerSet*len(l.shards)))
	}
	room = max(room/int64(l.engine.LoopsInUse()), maxUnusedLogins)
	type account struct {
		user string
		db   int
	}
	logins := map[account]int{}
	sets := slices.Collect(l.queueSets.Values)
	// Without the random order, the oldest sets would keep the room, though their passwords may have expired.
	rand.Shuffle(len(sets), func(i, j int) { sets[i], sets[j] = sets[j], sets[i] })
	for _, s := range sets {
		switch a := (account{s.key.cred.UserName(), s.key.DB}); {
		case s.sessions > 0 || s.key.cred == l.engine.own:
		case room == 0 || logins[a] == maxUnusedLogins:
			s.forgetUnused()
		default:
			room--
			logins[a]++
		}
	}
}
