package types

import "unsafe"

// Group is a view of a consumer group of a stream: how far it has read, the entries
// that were delivered and not yet acknowledged, and the consumers these belong to. It
// is valid until the group is removed.
type Group struct {
	sp  *Space
	ref Ref // address of the group's groupHead struct in the arena
}

type groupHead struct {
	name      uint32 // length of the name, whose bytes follow this struct
	_         uint32
	last      StreamID
	read      int64
	pending   idTree // maps each pending ID to its consumer, delivery time and delivery count
	consumers nameTable
}

// Consumer is a view of a consumer of a group. It is valid until the consumer is
// removed.
type Consumer struct {
	sp  *Space
	ref Ref // address of the consumer's consumerHead struct in the arena
}

type consumerHead struct {
	name         uint32 // length of the name, whose bytes follow this struct
	_            uint32
	seen, active int64
	pending      idTree // the consumer's pending IDs; their delivery times and counts are in the group
}

const (
	groupHeadSize    = int(unsafe.Sizeof(groupHead{}))
	consumerHeadSize = int(unsafe.Sizeof(consumerHead{}))
)

// EntriesUnknown is the entries-read value of a group whose count is unknown.
const EntriesUnknown = -1

func (s *Stream) groups() names { return names{s.sp.Arena, &s.head().groups, groupHeadSize} }

// Groups returns the number of groups.
func (s *Stream) Groups() int { return int(s.head().groups.n) }

// Group returns the group of this name.
func (s *Stream) Group(name []byte) (g Group, ok bool) {
	i, ok := s.groups().find(name)
	if !ok {
		return Group{}, false
	}
	return Group{s.sp, s.groups().refs()[i]}, true
}

// AddGroup creates a consumer group with the given last-delivered ID and entries-read counter, which
// may be EntriesUnknown. If the name is taken, it returns false and changes nothing.
func (s *Stream) AddGroup(name []byte, last StreamID, read int64) (g Group, ok bool) {
	i, taken := s.groups().find(name)
	if taken {
		return Group{}, false
	}
	g = Group{s.sp, s.groups().add(i, name)}
	g.head().last, g.head().read = last, read
	return g, true
}

// RemoveGroup removes a group of the stream. Its cost is linear in the number of pending entries.
func (s *Stream) RemoveGroup(g Group) {
	i, _ := s.groups().find(g.Name())
	for before := s.Groups(); s.Groups() == before; {
		s.dropFromGroup(i)
	}
}

// dropFromGroup does one step of freeing consumer group i; the last step removes the group itself. It
// returns the approximate number of items freed.
func (s *Stream) dropFromGroup(i int) int {
	g := Group{s.sp, s.groups().refs()[i]}
	nothing := func(unsafe.Pointer) {}
	if n := g.pending().dropLast(nothing); n > 0 {
		return n
	}
	if last := g.Consumers() - 1; last >= 0 {
		c := g.consumer(last)
		if n := c.pending().dropLast(nothing); n > 0 {
			return n
		}
		g.consumers().remove(last)
		return 1
	}
	s.groups().remove(i)
	return 1
}

// EachGroup calls visit for each group, in the order of their names, until it returns false. visit must
// not add or remove groups.
func (s *Stream) EachGroup(visit func(g Group) bool) {
	if s.Groups() == 0 {
		return
	}
	for _, r := range s.groups().refs() {
		if !visit(Group{s.sp, r}) {
			return
		}
	}
}

func (g Group) head() *groupHead { return (*groupHead)(g.sp.Arena.ptr(g.ref)) }

func (g Group) consumers() names { return names{g.sp.Arena, &g.head().consumers, consumerHeadSize} }

func (g Group) consumer(i int) Consumer { return Consumer{g.sp, g.consumers().refs()[i]} }

// Name returns the group's name.
func (g Group) Name() []byte { return names{a: g.sp.Arena, head: groupHeadSize}.name(g.ref) }

// LastID returns the group's last-delivered ID.
func (g Group) LastID() StreamID { return g.head().last }

// SetLastID sets the group's last-delivered ID.
func (g Group) SetLastID(id StreamID) { g.head().last = id }

// EntriesRead returns the position of the last-delivered entry among all entries ever added to the
// stream, or EntriesUnknown.
func (g Group) EntriesRead() int64 { return g.head().read }

// SetEntriesRead sets what EntriesRead returns.
func (g Group) SetEntriesRead(n int64) { g.head().read = n }

// Consumers returns the number of consumers.
func (g Group) Consumers() int { return int(g.head().consumers.n) }

// Consumer returns the consumer of this name.
func (g Group) Consumer(name []byte) (c Consumer, ok bool) {
	i, ok := g.consumers().find(name)
	if !ok {
		return Consumer{}, false
	}
	return g.consumer(i), true
}

// AddConsumer creates a consumer whose seen time is now (Unix ms) and that has never been active. If
// the name is taken, it returns false and changes nothing.
func (g Group) AddConsumer(name []byte, now int64) (c Consumer, ok bool) {
	i, taken := g.consumers().find(name)
	if taken {
		return Consumer{}, false
	}
	c = Consumer{g.sp, g.consumers().add(i, name)}
	c.head().seen, c.head().active = now, -1
	return c, true
}

// RemoveConsumer removes a consumer and its pending entries.
func (g Group) RemoveConsumer(c Consumer) {
	for at := c.pending().seek(StreamID{}); at.ok(); at.next() {
		g.pending().remove(at.id())
	}
	nothing := func(unsafe.Pointer) {}
	for c.pending().dropLast(nothing) > 0 {
	}
	i, _ := g.consumers().find(c.Name())
	g.consumers().remove(i)
}

// EachConsumer calls visit for each consumer, in the order of their names, until it returns false.
// visit must not add or remove consumers.
func (g Group) EachConsumer(visit func(c Consumer) bool) {
	if g.Consumers() == 0 {
		return
	}
	for _, r := range g.consumers().refs() {
		if !visit(Consumer{g.sp, r}) {
			return
		}
	}
}

func (c Consumer) head() *consumerHead { return (*consumerHead)(c.sp.Arena.ptr(c.ref)) }

// Name returns the consumer's name.
func (c Consumer) Name() []byte { return names{a: c.sp.Arena, head: consumerHeadSize}.name(c.ref) }

// Seen returns when the consumer last tried to read or to claim, Unix ms.
func (c Consumer) Seen() int64 { return c.head().seen }

// SetSeen sets when the consumer last tried to read or to claim.
func (c Consumer) SetSeen(now int64) { c.head().seen = now }

// Active returns when the consumer last read or claimed something, Unix ms; -1 is never.
func (c Consumer) Active() int64 { return c.head().active }

// SetActive sets when the consumer last read or claimed something.
func (c Consumer) SetActive(now int64) { c.head().active = now }

func (g Group) memory(samples int) int {
	pending := g.pending().memory()
	// The consumers list the same IDs in about half the space. A sample would miss the few that own most of them.
	owned := pending / 2
	if samples >= g.Consumers() {
		owned = g.consumers().sum(samples, func(r Ref) int { return Consumer{g.sp, r}.pending().memory() })
	}
	return pending + owned + g.consumers().memory(samples)
}
