package backend

import (
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
	"holdfast/backend/protocol"
)

// In a group, a proxy carries a WATCH over to its next link, which may lead to another master. The rules:
//
//  1. The master reports a protocol.WatchMark before the replies on a link that watches keys. The mark is confirmed, so
//     that every later master has it, and follows the last change of the keys before WATCH.
//  2. Once a key has changed, the mark is zero. The client may read the change, and a failover may then lose it.
//  3. The next master watches the keys only if its history contains the mark, and its stream since then changes none.
//  4. It refuses a key that has expired but is not deleted yet, because the stream does not show that.
//  5. Idle links get new marks as the stream grows, and at a drain, because the next master keeps only the stream's end.
//  6. A former master closes these links before it replaces its data, which would count as a change of every key.

// appendWatchMark applies rules 1 and 2.
func appendWatchMark(b []byte, s *session) []byte {
	n := s.node
	switch {
	case s.watch.keys.Len() == 0 || !s.native || !n.Role.Managed:
		return b
	case s.watch.broken, (n.Store.Follows() || n.expiry.grace.active) && s.watchBroken(): // a read may have found a key expired
		return protocol.WatchMark{}.AppendTo(b)
	case n.Role.Kind != role.Master: // the previous mark stays valid
		return b
	case !n.Role.Serving && n.gate.HighestConfirmed() == 0: // if this promotion is given up, nobody else knows its ID
		return b
	}
	history := n.Stream.History()
	// The mark must not move back. The confirmed offset does, when a master that was alone gets holders.
	s.watch.since = min(max(s.watch.since, n.gate.HighestConfirmed()), n.Stream.Offset())
	m := protocol.WatchMark{StreamID: history.ID}
	m.Offset = s.watch.since
	m.Epoch, _ = history.EpochAt(m.Offset)
	return m.AppendTo(b)
}

// markEvery is how many bytes of the stream make a mark worth renewing.
const markEvery = 64 << 10

// renewWatchMarks applies rule 5.
func renewWatchMarks(n *Node) {
	confirmed := min(n.gate.HighestConfirmed(), n.Stream.Offset())
	if n.watchers.Len() == 0 || n.Role.Kind != role.Master || confirmed-n.links.markedAt < markEvery {
		return
	}
	n.links.markedAt = confirmed
	for s := range n.links.conns.Values {
		s.send(appendWatchMark(nil, s), 0, 0)
	}
}

// closeWatchingLinks applies rule 6.
func closeWatchingLinks(n *Node) {
	if !n.Role.Managed || n.Role.Kind == role.Master {
		return
	}
	for s := range n.links.conns.Values {
		if s.watch.keys.Len() > 0 {
			s.closeProxyLink()
		}
	}
}

// nativeRewatch implements HOLDFAST REWATCH replication-id epoch offset db key [db key ...], by rules 3 and 4.
func nativeRewatch(s *session, x *commands.Ctx) {
	n := s.node
	epoch, badEpoch := strconv.ParseUint(string(x.Args[3]), 10, 64)
	offset, badOffset := strconv.ParseUint(string(x.Args[4]), 10, 64)
	if !s.native || badEpoch != nil || badOffset != nil || len(x.Args)%2 == 0 {
		x.Err("ERR HOLDFAST REWATCH replication-id epoch offset db key [db key ...], after HOLDFAST HELLO 1 PROXY")
		return
	}
	s.unwatch()
	proven := n.Role.Managed && n.watchProof.Cover(protocol.WatchMark{StreamID: string(x.Args[2]), Position: protocol.Position{Epoch: epoch, Offset: offset}})
	for rest := x.Args[5:]; proven && len(rest) > 0; rest = rest[2:] {
		db, err := strconv.Atoi(string(rest[0]))
		k := dbKey{db, string(rest[1])}
		allowed := err == nil && db >= 0 && db < n.Store.Databases() && s.user.Check(command.Named("watch"), [][]byte{[]byte("watch"), rest[1]}).OK()
		if proven = allowed && n.watchProof.LastChange(db, rest[1]) <= offset && !awaitsDeletion(n, k); proven {
			s.watchKey(k)
		}
	}
	if s.watch.since = offset; !proven {
		s.unwatch()
		x.Err("UNPROVEN a watched key may have changed")
		return
	}
	x.OK()
}

// awaitsDeletion reports whether a key has expired and is still stored.
func awaitsDeletion(n *Node, k dbKey) bool {
	n.Store.SetExpiry(store.ExpiryIgnore)
	defer n.refreshFlags()
	return n.Store.DB(k.db).Has([]byte(k.key)) && !n.alive(k)
}
