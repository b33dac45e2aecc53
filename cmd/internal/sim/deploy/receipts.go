package deploy

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/protocol"
)

// keepingNode is what the overlay adds to backend.Node.
type keepingNode interface {
	KeptReplies() map[string][]uint64
	MayHaveMissedReceipt(link string, seq uint64) bool
}

// KeptReply is a reply in the cache of a machine's node.
type KeptReply struct {
	machine *Machine
	link    string
	seq     uint64
}

// KeptReplies returns the newest reply of each link on each node.
func (g *Group) KeptReplies() (kept []KeptReply) {
	for _, m := range g.servers() {
		for link, numbers := range m.keptReplies() {
			kept = append(kept, KeptReply{m, link, slices.Max(numbers)})
		}
	}
	return kept
}

func (m *Machine) keptReplies() map[string][]uint64 {
	if m.Backend() == nil {
		return nil
	}
	return any(m.Backend()).(keepingNode).KeptReplies()
}

// Abandoned reports whether the reply may never get a receipt: its proxy has ended, has told an earlier master, or took
// the node for a replica.
func (k KeptReply) Abandoned() bool {
	g := k.machine.group
	pid, _ := strconv.ParseInt(protocol.ProxyOfLink(k.link), 16, 0)
	if !slices.ContainsFunc(g.servers(), func(m *Machine) bool { return m.Proxy.Running() && m.Proxy.Process().ID() == int(pid) }) {
		return true
	}
	master := g.Master()
	return master != nil && master.Backend() != nil && any(master.Backend()).(keepingNode).MayHaveMissedReceipt(k.link, k.seq)
}

// Dropped reports whether the node no longer has the reply.
func (k KeptReply) Dropped() bool { return !slices.Contains(k.machine.keptReplies()[k.link], k.seq) }

// AwaitDropped returns an error unless the nodes drop all the replies within limit.
func AwaitDropped(kept []KeptReply, limit time.Duration) error {
	deadline := time.Now().Add(limit)
	for _, k := range kept {
		for ; !k.Dropped(); time.Sleep(time.Second / 4) {
			if time.Now().After(deadline) {
				return fmt.Errorf("the node of %s keeps the reply to request %d of link %s", k.machine.Name, k.seq, k.link)
			}
		}
	}
	return nil
}
