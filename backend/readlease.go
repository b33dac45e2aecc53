package backend

import (
	"cmp"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/info"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// While one proxy is the only user of the data, it sees all that any client sees. Its fresh reads then need not ask
// the master for a position. Only the master can know that, and says so with a read lease. The rules:
//
//  1. The master grants the lease if nobody else has used the data for protocol.LeaseQuiet, or is listening for changes,
//     and if every replica allows it. The grant has the end of the stream, which covers all that others have seen.
//  2. Anybody else's use of the data waits until the lease has been returned, or has run out. That includes reads, which
//     could show a write whose reply has yet to reach the proxy, and reads at replicas (readlease_replica.go).
//  3. The proxy learns the position of all output, also of messages and of replies to blocked clients.
//  4. A master that drains or seals recalls the lease, and answers the sentinels only when it has ended.
//  5. A grant needs the master's read time, like a fresh read (readtime.go).
//
// Package proxy/internal/readlease has the proxy's rules.

// readLease is the master's record of the read lease. The engine lock guards the fields that are not atomic. Times are
// those of State.Uptime.
type readLease struct {
	*engine.State
	clients *clientTable
	cursors *cursors
	gate    *ackGate

	lastUse map[string]int64 // by protocol.ProxyOfLink; "" stands for all direct clients
	epoch   uint64           // in which the node has last served

	owner   *session // the connection that has got the lease; nil if there is no lease
	proxies []string // the links of these proxies are the owner's
	until   int64
	timer   *time.Timer
	stalled stalledSessions

	recalled        atomic.Pointer[chan struct{}] // closed when the lease has ended; nil unless it is being recalled
	length          atomic.Int64
	isOut           atomic.Bool
	grants, recalls atomic.Int64
}

// nativeLease implements HOLDFAST LEASE [proxy …].
func nativeLease(s *session, x *commands.Ctx) {
	l, proxies := &s.node.readLease, texts(x.Args[2:])
	switch {
	case !s.native || len(proxies) > protocol.MaxLeaseProxies || slices.Contains(proxies, ""):
		x.Err("ERR HOLDFAST LEASE [proxy ...], after HOLDFAST HELLO 1 PROXY")
	case len(proxies) == 0:
		if l.owner == s {
			l.end()
		}
		x.OK()
	case l.mayGrant(s, proxies):
		x.Out = l.grant(s, proxies).AppendTo(x.Out)
		s.batch.needsReadTime = true
	default:
		x.Null()
	}
}

// isPossible reports whether the node may have a lease out. The data of a standby changes without any proxy, and a
// replica cannot raise the keyspace events of a read.
func (l *readLease) isPossible() bool {
	return l.Role.Managed && l.Role.Serving && l.Unit.Leads && !l.gate.lease.over && l.IsPrimary() && l.cursors.events != protocol.EventsAtRead
}

// mayGrant applies rule 1. The stream lacks the writes of a script that is still running.
func (l *readLease) mayGrant(s *session, proxies []string) bool {
	if !l.isPossible() || l.Mu.Yielded() || !l.Feeds.AllowLease() {
		return false
	}
	if l.owner != nil {
		return l.owner == s && l.recalled.Load() == nil
	}
	l.forgetOldUses()
	for proxy := range l.lastUse {
		if !slices.Contains(proxies, proxy) {
			return false
		}
	}
	return !l.clients.anyListens(func(c *session) bool { return !slices.Contains(proxies, c.linkProxy) })
}

func (l *readLease) grant(s *session, proxies []string) protocol.ReadLease {
	length := l.duration()
	if l.owner == nil {
		l.grants.Add(1)
		l.isOut.Store(true)
	} else {
		l.timer.Stop()
	}
	l.owner, l.proxies, l.until = s, proxies, l.Uptime()+int64(length)
	l.lastUse[proxies[0]] = l.Uptime() // its reads may be under way at a replica after the lease has ended
	l.timer = time.AfterFunc(length, l.expire)
	return protocol.ReadLease{Head: l.Stream.Position(), Length: length}
}

// duration returns the length of a read lease, which is also that of the read time.
func (l *readLease) duration() time.Duration {
	return cmp.Or(time.Duration(l.length.Load()), protocol.MaxReadLease)
}

// setDownAfter keeps the lease so short that it has ended before the sentinels replace a silent master. It needs no lock.
func (l *readLease) setDownAfter(d time.Duration) {
	l.length.Store(int64(min(d/3, protocol.MaxReadLease)))
}

func (l *readLease) forgetOldUses() {
	old := l.Uptime() - int64(protocol.LeaseQuiet)
	maps.DeleteFunc(l.lastUse, func(_ string, at int64) bool { return at < old })
}

// covers reports whether s is a link of the proxy that has the lease.
func (l *readLease) covers(s *session) bool { return slices.Contains(l.proxies, s.linkProxy) }

// admit applies rule 2 to a session that is about to use the data. If it returns false, the session is resumed later.
func (l *readLease) admit(s *session, now int64) bool {
	l.lastUse[s.linkProxy] = now
	if l.owner == nil || l.covers(s) {
		return true
	}
	l.recall()
	l.stalled.add(s)
	return false
}

// recall asks the proxy to return the lease. A closed connection is no answer, because the proxy may not know of that.
func (l *readLease) recall() {
	if l.owner != nil && l.recalled.Load() == nil {
		ended := make(chan struct{})
		l.recalled.Store(&ended)
		l.recalls.Add(1)
		l.owner.send(resp.AppendSimple(nil, protocol.LeaseRecall), 0, 0)
	}
}

// followRole runs whenever the result of isPossible may have changed. A new master does not know the users of the previous
// one yet, and a recall would lengthen their pause.
func (l *readLease) followRole() {
	if l.Role.Serving && l.Role.ActedEpoch > max(l.epoch, 1) {
		l.epoch, l.lastUse[""] = l.Role.ActedEpoch, l.Uptime()
	}
	if l.owner != nil && !l.isPossible() {
		l.recall()
	}
}

// awaitRecall applies rule 4. The engine lock is not held.
func (l *readLease) awaitRecall() {
	if ended := l.recalled.Load(); ended != nil {
		select {
		case <-*ended:
		case <-time.After(protocol.MaxReadLease): // a long command keeps the lock from expire
		}
	}
}

func (l *readLease) expire() {
	l.Mu.LockDuringScript()
	defer l.Mu.Unlock()
	if l.owner != nil && l.Uptime() >= l.until {
		l.end()
	}
}

func (l *readLease) end() {
	l.timer.Stop()
	l.owner, l.proxies = nil, nil
	l.isOut.Store(false)
	if ended := l.recalled.Swap(nil); ended != nil {
		close(*ended)
	}
	l.stalled.resume()
}

// beforeOutput applies rule 3 to output outside a batch, whose unit has ended.
func (l *readLease) beforeOutput(s *session, gate uint64) {
	if l.covers(s) {
		s.deliver(protocol.AppendNodePosition(nil, l.Stream.Position()), gate, 0)
	}
}

var noPosition = protocol.AppendReplicaConfirmed(nil, protocol.NoPosition, protocol.Position{})

// beforePush applies rule 3 to a push message, such as an invalidation, whose cause may not be in the stream yet.
func (l *readLease) beforePush(s *session) {
	if l.covers(s) {
		s.send(noPosition, 0, 0)
	}
}

// info needs no lock.
func (l *readLease) info() info.ReadLease {
	return info.ReadLease{IsOut: l.isOut.Load(), Grants: l.grants.Load(), Recalls: l.recalls.Load()}
}
