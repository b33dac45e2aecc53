package cluster

import (
	"cmp"
	"maps"
	"net"
	"reflect"
	"slices"

	"holdfast/election/topology"
	"holdfast/proxy/internal/address"
)

// NewLayout returns a layout without shards, from which Update derives the first real one.
func NewLayout(m address.Map) *Layout {
	return &Layout{owner: *unowned(), view: &View{}, addressMap: m}
}

// Update returns the layout that follows l, given the latest views of the nodes that answer, by the
// address at which each was dialed. The Version stays the same if requests are routed as before.
func (l *Layout) Update(views map[string]*View) *Layout {
	if len(views) == 0 {
		return l
	}
	staying := maps.Clone(views) // after a start or a reload, a node that has left may have answered before the others
	if maps.DeleteFunc(staying, func(_ string, v *View) bool { return v.HasLeft(views) }); len(staying) > 0 {
		views = staying
	}
	s := newSurvey(l, views)
	next := &Layout{Version: l.Version, view: s.merged(), addressMap: l.addressMap, addresses: map[string]string{}}
	for i, id := range next.assignShards(s) {
		was := &topology.Topology{}
		if i < len(l.Shards) {
			was = l.Shards[i]
		}
		next.Shards = append(next.Shards, next.describeShard(id, was))
	}
	for _, slot := range next.view.Moving {
		next.moving[slot/64] |= 1 << (slot % 64)
	}
	next.listAddresses(s)
	if next.owner != l.owner || next.moving != l.moving || !slices.Equal(next.Shards, l.Shards) ||
		!slices.Equal(next.masters, l.masters) || !maps.Equal(next.addresses, l.addresses) {
		next.Version++
	}
	return next
}

func (l *Layout) listAddresses(s *survey) {
	for id, m := range l.view.Members {
		addr := l.addrOf(id)
		l.addresses[net.JoinHostPort(m.IP, m.Port)] = addr
		l.addresses[net.JoinHostPort(cmp.Or(m.Hostname, m.IP), m.Port)] = addr
		if addr != "" && l.view.hasOwnPort(id) {
			l.addresses[":"+m.Port] = addr
		}
		if addr != "" && (m.Master == "" || s.isDisputed(id, m.Master)) {
			l.toPoll = append(l.toPoll, addr)
		}
	}
	for _, v := range s.views { // a node that was alone at first is dialed at its seed's name, but redirects name its IP address
		for id, m := range v.Members {
			if announced := net.JoinHostPort(m.IP, m.Port); m.IP != "" && l.addresses[announced] == "" && l.addrOf(id) != "" {
				l.addresses[announced] = l.addrOf(id)
			}
		}
	}
}

// ToPoll returns the addresses of the nodes whose views the next Update needs: the masters, and the
// replicas whose role not all of them have learned yet.
func (l *Layout) ToPoll() []string { return l.toPoll }

// assignShards fills in the owners of the slots and the lists of shards. It returns the ID of each shard's
// master, or "" for a removed shard. A master keeps its shard, unless it has lost all of its slots to a
// node that was not a master before: that is a failover.
func (l *Layout) assignShards(s *survey) (ids []string) {
	masters, owner := s.owners(l.view)
	masters = s.keepDemoted(l.view, masters, owner)
	for _, t := range s.last.Shards {
		if slices.Contains(masters, t.Master.RunID) {
			ids = append(ids, t.Master.RunID)
		} else {
			ids = append(ids, "")
		}
	}
	ownsSlots := func(id string) bool { return id != "" && slices.Contains(owner[:], int16(slices.Index(masters, id))) }
	shardOf := map[int16]int{NoShard: NoShard}
	for slot, m := range owner {
		shard, known := shardOf[m]
		if !known {
			switch was := s.last.Owner(slot); {
			case slices.Contains(ids, masters[m]):
			case was != NoShard && !ownsSlots(ids[was]):
				ids[was] = masters[m]
			default:
				ids = append(ids, masters[m])
			}
			shard = slices.Index(ids, masters[m])
			shardOf[m], l.active = shard, append(l.active, shard)
		}
		l.owner[slot] = int16(shard)
	}
	l.masters = slices.Clone(l.active)
	for _, id := range slices.Sorted(slices.Values(masters)) {
		if s.isEmptyMaster(id) && !ownsSlots(id) && !l.view.Members[id].Failed {
			if !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
			l.masters = append(l.masters, slices.Index(ids, id))
		}
	}
	return ids
}

// keepDemoted leaves unclaimed slots with their last owner if that now replicates a node without slots.
// The views then show half of a failover, and the shard must not be removed. It returns the new list of
// masters.
func (s *survey) keepDemoted(merged *View, masters []string, owner *[Slots]int16) []string {
	for slot := range Slots {
		was := s.last.Owner(slot)
		if owner[slot] != NoShard || was == NoShard {
			continue
		}
		id := s.last.Shards[was].Master.RunID
		if successor, ok := merged.Members[merged.Members[id].Master]; ok && len(successor.Slots) == 0 {
			if !slices.Contains(masters, id) {
				masters = append(masters, id)
			}
			owner[slot] = int16(slices.Index(masters, id))
		}
	}
	return masters
}

// describeShard returns the topology of the shard with the given master, or was if that is still right.
// The Epoch counts the shard's masters. The config epoch would not do, since resharding changes it too.
func (l *Layout) describeShard(master string, was *topology.Topology) *topology.Topology {
	t := &topology.Topology{Epoch: was.Epoch, Version: was.Version, Phase: topology.Stable, Master: l.describeNode(master)}
	switch {
	case master == "":
		t.Phase, t.Reason = topology.Failover, "the shard has left the cluster"
	case !t.Master.Up:
		t.Phase, t.Reason = topology.Failover, "the master "+cmp.Or(t.Master.Addr, master)+" has failed, and the cluster has not replaced it"
	}
	for id, m := range l.view.Members {
		if master != "" && m.Master == master && m.IP != "" {
			t.Replicas = append(t.Replicas, l.describeNode(id))
		}
	}
	slices.SortFunc(t.Replicas, func(a, b topology.Node) int { return cmp.Compare(a.RunID, b.RunID) })
	if reflect.DeepEqual(t, was) {
		return was
	}
	t.Version++
	if master != was.Master.RunID {
		t.Epoch++
	}
	return t
}

func (l *Layout) describeNode(id string) topology.Node {
	addr := l.addrOf(id)
	return topology.Node{Addr: addr, RunID: id, Up: addr != "" && !l.view.Members[id].Failed}
}

// View returns the reconciled view from which the layout was derived.
func (l *Layout) View() *View { return l.view }

// Nodes iterates over the members whose address is known, with that address.
func (l *Layout) Nodes(yield func(addr string, m Member) bool) {
	for id, m := range l.view.Members {
		if addr := l.addrOf(id); addr != "" && !yield(addr, m) {
			return
		}
	}
}

// SlotCount returns the number of slots that a shard owns or, for NoShard, that have no owner.
func (l *Layout) SlotCount(shard int) (n int) {
	for _, owner := range &l.owner {
		if int(owner) == shard {
			n++
		}
	}
	return n
}
