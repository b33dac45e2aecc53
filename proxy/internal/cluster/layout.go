package cluster

import (
	"net"
	"slices"
	"strings"

	"holdfast/election/topology"
	"holdfast/proxy/internal/address"
)

// NoShard stands for a shard index where there is no such shard.
const NoShard = -1

// Layout lists the shards of a cluster and assigns the slots to them. It is immutable, and so are the
// slices that its methods return.
type Layout struct {
	// Version rises with every change. Versions of different processes do not compare.
	Version uint64

	// Shards describes each shard. A shard keeps its index through failovers, and keeps its pointer while
	// its nodes do not change. The list never shrinks: a removed shard has no master address. The RunID of
	// a node is its cluster node ID.
	Shards []*topology.Topology

	owner           [Slots]int16
	moving          [Slots / 64]uint64 // one bit for each slot
	active, masters []int
	addresses       map[string]string // the address to dial, by each address that a redirect may name
	addressMap      address.Map
	toPoll          []string
	view            *View
}

// Owner returns the index of the shard that owns a slot, or NoShard.
func (l *Layout) Owner(slot int) int { return int(l.owner[slot]) }

// Moving reports whether a master was migrating or importing the slot when it was last polled.
func (l *Layout) Moving(slot int) bool { return l.moving[slot/64]&(1<<(slot%64)) != 0 }

// Active returns the indexes of the shards that own slots, in the order of their lowest slots. All
// proxies of a cluster therefore list the shards in the same order.
func (l *Layout) Active() []int { return l.active }

// Masters returns the indexes of the active shards, followed by those of working masters without slots.
func (l *Layout) Masters() []int { return l.masters }

// ShardAt returns the index of the shard whose master is dialed at addr, or NoShard.
func (l *Layout) ShardAt(addr string) int {
	return slices.IndexFunc(l.Shards, func(t *topology.Topology) bool { return addr != "" && t.Master.Addr == addr })
}

// Resolve returns the address to dial for the address in a redirect from the node dialed at from. A
// redirect has no brackets around an IPv6 address, and has no host if the node does not know one.
func (l *Layout) Resolve(announced, from string) string {
	host, port := splitAnnounced(announced)
	if host == "" || host == "?" {
		if only := l.addresses[":"+port]; only != "" {
			return only
		}
		host = l.announcedHost(from, port)
	}
	addr := net.JoinHostPort(host, port)
	if known, ok := l.addresses[addr]; ok {
		return known
	}
	return l.addressMap.ToDial(addr)
}

// announcedHost returns a host under which the cluster knows both the node dialed at from and a node with
// the given port. If there is none, it returns the host in from.
func (l *Layout) announcedHost(from, port string) string {
	for announced, dialed := range l.addresses {
		if host, _ := splitAnnounced(announced); dialed == from && l.addresses[net.JoinHostPort(host, port)] != "" {
			return host
		}
	}
	host, _, _ := net.SplitHostPort(from)
	return host
}

func splitAnnounced(addr string) (host, port string) {
	colon := strings.LastIndexByte(addr, ':')
	return strings.Trim(addr[:max(colon, 0)], "[]"), addr[colon+1:]
}
