package consensus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/protocol"
)

// Two sentinels may disagree on whether one of them is a member. Either list may be the outdated one, so a
// missing name proves nothing. The handshake decides:
//
//  1. A sentinel was removed if a sentinel with the same log has applied an entry that says so, and has
//     the later list, or the same list without the removed one.
//  2. A sentinel that is its log's only member takes no raft request from an outsider. It commits alone,
//     so it may have other entries under the same indexes and terms.
//  3. If that outsider has the same log and a later list that includes this sentinel, this sentinel's
//     disk was rolled back.
//  4. A sentinel with another log that lists this one changes nothing here.
//
// The outsiders of rules 3 and 4 are reported as claims, on which `holdfast serve` acts.

func (a Identity) lists(m Member) bool { return slices.Contains(a.Members, m) }

// knowsRemovalOf reports whether rule 1 holds for b. departed tells whether a has applied b's removal.
func (a Identity) knowsRemovalOf(b Identity, departed bool) bool {
	replaced := slices.ContainsFunc(a.Members, func(m Member) bool { return m.ID == b.Self.ID })
	current := a.ListedAt > b.ListedAt || a.ListedAt == b.ListedAt && slices.Equal(a.Members, b.Members) // b may have stored its removal before it stopped
	return overlap(a.Foundings, b.Foundings) && !a.lists(b.Self) && current && (departed || replaced)
}

// shuns reports whether a refuses the raft requests of b by rule 2.
func (a Identity) shuns(b Identity) bool {
	return len(a.Members) == 1 && a.lists(a.Self) && len(a.Foundings) > 0 && len(b.Foundings) > 0 && b.Self != a.Self
}

// claimBy returns the kind of claim that b has on a by rules 3 and 4, or "".
func (a Identity) claimBy(b Identity) protocol.ClaimKind {
	switch {
	case !b.lists(a.Self) || len(a.Foundings) == 0 || len(b.Foundings) == 0:
		return ""
	case !overlap(a.Foundings, b.Foundings):
		return protocol.OtherLog
	case !a.shuns(b):
		return ""
	case b.ListedAt == 0:
		return protocol.SameLog
	case b.ListedAt > a.ListedAt:
		return protocol.LaterLog
	}
	return ""
}

// reply returns the identity with which this member answers a caller, and records the caller's claim. The
// error says why raft must not get the connection.
func (n *Node) reply(peer Identity) (Identity, error) {
	own := n.Identity()
	own.Removed = own.knowsRemovalOf(peer, n.cfg.Departed != nil && n.cfg.Departed(peer.Self.ID))
	err := n.Admit(peer.Self.Addr, peer)
	if err == nil && n.Leader() != "" && !n.IsLeader() { // a founder that copies the log passes through the list with only itself
		return own, nil
	}
	if n.claims.note(peer.Self.Addr, own.claimBy(peer), time.Now()) == protocol.LaterLog {
		n.log.Warn(rolledBackText(peer.Self.Addr))
	}
	if err == nil && own.shuns(peer) {
		err = fmt.Errorf("the sentinel at %s is not a member", peer.Self.Addr)
	}
	return own, err
}

func rolledBackText(addr string) string {
	return "this sentinel acts as the only member, but the sentinel at " + addr + " has a later list of members: this one's dir is an old copy. " +
		"holdfast serve returns to the group by itself; otherwise stop this sentinel and its nodes, move their dirs aside, and start it with --join"
}

// WasRemoved asks the other members whether this one was removed. Any of them can tell, also without a
// leader, and this member need not have applied its own log, which it cannot do without a leader.
func (n *Node) WasRemoved(ctx context.Context) bool {
	own := n.Identity()
	if n.cfg.Network != nil || len(own.Foundings) == 0 || slices.Contains(n.Joining(), own.Self) {
		return false
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	others := slices.DeleteFunc(n.Members(), func(m Member) bool { return m == own.Self })
	answers := make(chan Identity, len(others))
	for _, m := range others {
		asking.Go(func() { answers <- n.askMember(ctx, m, own) })
	}
	var peers []Identity
	for range others {
		if peers = append(peers, <-answers); own.isRemovedBy(peers) {
			return true
		}
	}
	return false
}

// isRemovedBy reports whether the replies of other members prove the removal of a. Earlier releases send
// only their lists. No majority of them can lack a voter unless they have stored its removal.
func (a Identity) isRemovedBy(peers []Identity) bool {
	stored := 0
	for _, p := range peers {
		switch {
		case !overlap(a.Foundings, p.Foundings):
		case p.Removed:
			return true
		case p.ListedAt == 0 && !p.lists(a.Self):
			stored++
		}
	}
	return stored > len(a.Members)/2
}

// BeganToJoin reports whether m has copied this log after an addition that a change of leader has undone.
func (n *Node) BeganToJoin(ctx context.Context, m Member) bool {
	own, departed := n.Identity(), n.cfg.Departed != nil && n.cfg.Departed(m.ID)
	return n.cfg.Network == nil && !departed && own.lostAdditionOf(n.askMember(ctx, m, own))
}

func (a Identity) lostAdditionOf(b Identity) bool {
	return b.Joins && overlap(a.Foundings, b.Foundings) && !a.shuns(b) && !a.knowsRemovalOf(b, false)
}

// askMember returns the identity of a member, or the zero value if there is no reply from it.
func (n *Node) askMember(ctx context.Context, m Member, own Identity) Identity {
	return n.askMemberWith(ctx, m, own, func() terms { return n.termsFor(m.Addr) })
}

func (n *Node) askMemberWith(ctx context.Context, m Member, own Identity, current func() terms) Identity {
	conn, err := n.dialWith(ctx, m.Addr, current)
	if err != nil {
		return Identity{}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	peer, err := askIdentity(conn, own)
	if err != nil || peer.Self.ID != m.ID && !peer.Removed { // any sentinel can prove a removal, but no list may count twice
		return Identity{}
	}
	return peer
}

// listIndex finds the index of the log entry with the current list of members, which raft does not tell.
type listIndex struct {
	mu         sync.Mutex
	from       uint64 // the first index that was searched when inSnapshot was read
	inSnapshot uint64
}

func (x *listIndex) of(s *store) uint64 {
	first, _ := s.FirstIndex() // the log is in memory
	last, _ := s.LastIndex()
	from := max(first, s.base.position().index+1)
	for i := last; i >= from; i-- {
		var e raft.Log
		if s.GetLog(i, &e) == nil && e.Type == raft.LogConfiguration {
			return i
		}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.from != from || x.inSnapshot == 0 {
		if taken, err := s.snapshots.List(); err == nil && len(taken) > 0 {
			x.from, x.inSnapshot = from, taken[0].ConfigurationIndex
		}
	}
	return x.inSnapshot
}

// claims remembers the sentinels that have recently claimed this one. The zero value is ready to use.
type claims struct {
	mu     sync.Mutex
	byAddr map[string]claim
}

type claim struct {
	kind protocol.ClaimKind
	at   time.Time
}

const (
	claimMemory = 15 * time.Second // longer than the pause between a caller's attempts
	maxClaims   = 16
)

// note records the claim of the sentinel at addr, or that it has none. It returns kind if that is news.
func (c *claims) note(addr string, kind protocol.ClaimKind, now time.Time) (news protocol.ClaimKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	before := c.byAddr[addr].kind
	if delete(c.byAddr, addr); kind == "" || len(c.byAddr) == maxClaims {
		return ""
	}
	if c.byAddr == nil {
		c.byAddr = map[string]claim{}
	}
	if c.byAddr[addr] = (claim{kind, now}); kind == before {
		return ""
	}
	return kind
}

func (c *claims) expire(now time.Time) {
	maps.DeleteFunc(c.byAddr, func(_ string, cl claim) bool { return now.Sub(cl.at) > claimMemory })
}

// Claims returns the sentinels that have recently called this one as a member of a group that it does not
// know.
func (n *Node) Claims() (all []protocol.Claim) {
	c := &n.claims
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(time.Now())
	for _, addr := range slices.Sorted(maps.Keys(c.byAddr)) {
		all = append(all, protocol.Claim{Addr: addr, Kind: c.byAddr[addr].kind})
	}
	return all
}
