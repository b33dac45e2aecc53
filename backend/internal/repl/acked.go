package repl

import (
	"slices"
	"strconv"
)

// Every node retains the part of the replication stream that other nodes of its group may still need,
// and the sentinels periodically report each node's offset. Under heavy load the stream grows by
// hundreds of megabytes between two reports. The master knows much earlier which offset all nodes have
// reached, and announces that offset in the stream so that they can trim their backlogs. Under light
// load it announces nothing, because no memory would be freed.

const (
	// ackedStep is the number of bytes by which the stream grows before the master again checks which
	// offset all replicas have acknowledged.
	ackedStep = 512 << 10
	// ackedMargin is the number of bytes that the backlog retains before the offset that all replicas
	// have acknowledged. A replica acknowledges before it writes its append-only file, so after a
	// crash it resumes from an earlier offset.
	ackedMargin = 4 << 20
)

// announceAcked writes into the stream the offset that all nodes of the group have acknowledged, if
// that lets them free part of their backlogs.
func (s *Stream) announceAcked() {
	s.ackedChecked = s.log.Written()
	members, oldest := s.log.retained()
	if len(members) == 0 || s.log.End() <= oldest+ackedMargin {
		return
	}
	if acked := s.ackedByAll(members); acked > oldest+ackedMargin {
		var payload [64]byte
		s.appendRecord(strconv.AppendUint(append(payload[:0], ackedPrefix...), acked, 10))
		s.log.allAcked(acked)
	}
}

// retained returns the stream offsets of the group's nodes as the sentinels last reported them, and
// the oldest offset that the backlog retains for those nodes. The caller must not modify the map.
func (b *Backlog) retained() (members map[string]memberPlace, oldest uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.retention.members, b.retention.oldest(b.first.start, b.End())
}

// allAcked records that all nodes of the group have the stream up to pos, so that the backlog may be
// trimmed.
func (b *Backlog) allAcked(pos uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.retention.floor = pos - min(pos, ackedMargin)
}

// ackedByAll returns the offset that all other nodes of the group have acknowledged. It returns 0 if
// one of them is not connected, or if a Holdfast replica does not support the record that announces
// this offset (protocol.CapAcked). A replica counts as a node of the group if its announced address is
// a key of the members map, or if its acknowledgements count toward the write-acks setting.
func (m *Feeds) ackedByAll(members map[string]memberPlace) uint64 {
	pairs, _ := m.cfg.Confirm.Pairs()
	m.mu.Lock()
	defer m.mu.Unlock()
	acked, connected := m.cfg.Stream.Published(), map[string]bool{}
	for _, f := range m.feeds {
		if f.hello.Native && !f.hello.KnowsAcked {
			return 0
		}
		_, listed := members[f.holder.Addr]
		holds := len(pairs) > 0 && slices.Contains(pairs[0].Members, f.hello.Incarnation)
		if f.member && (listed || holds) {
			acked, connected[f.hello.NodeID] = min(acked, f.holder.Acked()), true
		}
	}
	if len(connected) == 0 || len(connected) < len(members)-1 {
		return 0
	}
	return acked
}
