package clustertest

import (
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/netio/testkit"
)

// Slot returns the slot of a key, as a server computes it.
func (c *Cluster) Slot(key string) int { return int(c.Running()[0].Do("CLUSTER", "KEYSLOT", key).Int) }

// Owner returns the running master that owns a slot, or nil.
func (c *Cluster) Owner(slot int) *Node {
	for _, n := range c.Running() {
		if n.members()[n.ID].owns(slot) {
			return n
		}
	}
	return nil
}

// Key returns a key that begins with prefix and belongs to a running master with slots.
func (c *Cluster) Key(master *Node, prefix string) string {
	c.t.Helper()
	m := master.members()[master.ID]
	for i := range 20 * slots {
		if key := prefix + strconv.Itoa(i); m.owns(c.Slot(key)) {
			return key
		}
	}
	c.t.Fatalf("no key with the prefix %q belongs to %s", prefix, master.Addr)
	return ""
}

// Unassign makes all running nodes forget the owner of a slot. One DELSLOTS for each is not enough: a node that has
// forgotten the owner learns it again from a message that the owner sent before its own turn.
func (c *Cluster) Unassign(slot int) {
	c.t.Helper()
	const drained = 3 // rounds in which such a message is sent, is read, and shows
	clean := 0
	testkit.Eventually(c.t, "no node knows an owner of the slot", func() bool {
		clean++
		for _, n := range c.Running() {
			if _, err := n.Try("CLUSTER", "DELSLOTS", strconv.Itoa(slot)); err == nil {
				clean = 0
			} else if !strings.Contains(err.Error(), "already unassigned") {
				c.t.Fatal(err)
			}
		}
		return clean == drained
	})
}

// Move is the migration of one slot.
type Move struct {
	From, To *Node

	cluster *Cluster
	slot    string
}

// BeginMove marks a slot as migrating. Its owner then answers -ASK for keys that it does not have.
func (c *Cluster) BeginMove(slot int, to *Node) *Move {
	m := &Move{From: c.Owner(slot), To: to, cluster: c, slot: strconv.Itoa(slot)}
	to.Do("CLUSTER", "SETSLOT", m.slot, "IMPORTING", m.From.ID)
	m.From.Do("CLUSTER", "SETSLOT", m.slot, "MIGRATING", to.ID)
	return m
}

// Keys moves some keys of the slot.
func (m *Move) Keys(keys ...string) {
	args := []string{"MIGRATE", m.To.Host, m.To.Port, "", "0", "60000"}
	if password := m.cluster.password; password != "" {
		args = append(args, "AUTH", password)
	}
	m.From.Do(slices.Concat(args, []string{"KEYS"}, keys)...)
}

// Finish moves the remaining keys, assigns the slot to its new owner, and waits until all nodes know.
func (m *Move) Finish() {
	m.finish(m.cluster.Masters())
	m.cluster.awaitAgreement()
}

func (m *Move) finish(masters []*Node) {
	for {
		var keys []string
		for _, key := range m.From.Do("CLUSTER", "GETKEYSINSLOT", m.slot, "100").Elems {
			keys = append(keys, key.Text)
		}
		if len(keys) == 0 {
			break
		}
		m.Keys(keys...)
	}
	m.To.Do("CLUSTER", "SETSLOT", m.slot, "NODE", m.To.ID)
	for _, n := range masters {
		if n == m.To {
			continue
		}
		// A master that has lost its last slot may have become a replica.
		if _, err := n.Try("CLUSTER", "SETSLOT", m.slot, "NODE", m.To.ID); err != nil && n.IsMaster() {
			m.cluster.t.Fatal(err)
		}
	}
}

// MoveSlots moves the slots from first to last, inclusive, one at a time, and waits until all nodes know.
func (c *Cluster) MoveSlots(first, last int, to *Node) {
	masters, target := c.Masters(), to.members()[to.ID]
	for slot := first; slot <= last; slot++ {
		if !target.owns(slot) {
			c.BeginMove(slot, to).finish(masters)
		}
	}
	c.awaitAgreement()
}
