package election

import (
	"context"
	"slices"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
)

// removal is how a sentinel learns that it was removed. The others have stopped to talk to it
// by then, and it may have been down: all it notices is that nobody leads any more. So it asks
// those that it knows. Only the leader knows the answer, and may have come later: the others pass
// the question on. Once it knows, it ends, since clients would get masters of the past from it.
type removal struct {
	askedAt time.Time
}

const askRemovedPace = time.Second

// askWhetherRemoved asks the other sentinels whether this one is still a member, while it hears
// no leader. A proof shows that both mean the same group: another one may live at an old
// address.
func (l *loop) askWhetherRemoved(state *group.State, now time.Time) {
	names := state.Names()
	if l.waitTimes.leaderlessFor(now) < 1 || now.Sub(l.removal.askedAt) < askRemovedPace || len(names) == 0 || hasID(l.members.joining, l.id) {
		return
	}
	l.removal.askedAt = now
	name, self := names[0], l.s.asMember()
	for _, p := range l.peers {
		p.call([]string{"HOLDFAST", "LEAD", "MEMBER", self, name, memberProof(state.Groups[name], self)}, func(v resp.Value, err error) {
			if err == nil && v.Kind == ':' && v.Int == 0 {
				l.s.endWith(l.s.raft.NoteRemoved())
			}
		})
	}
}

func memberProof(g *group.Group, member string) string { return acl.Proof(g.ID, "", "member", member) }

// asMember is this sentinel as the list of members had it when it joined, id=host:port. Its log may
// give the id to another address: to that of a sentinel which has replaced this one or, while it
// copies the log, of the one that it replaces. The leader knows which it is.
func (s *Sentinel) asMember() string { return membersText([]consensus.Member{s.raft.Self()}) }

// passedOn marks a question that comes from another sentinel than the one that it is about. It is not
// passed on again: two sentinels may take each other for the leader.
const passedOn = "PASSED-ON"

// leadMember answers the question of askWhetherRemoved: 1 for a member, 0 for one that was removed.
// While the members are being changed there is no answer.
func (c *conn) leadMember(question []string) {
	asked, name, proof := question[1], question[2], question[3]
	err := consensus.ErrNotLeader
	member := false
	c.inLoop(func(l *loop) {
		g := l.machine.state.Load().Groups[name]
		switch {
		case !l.leads():
		case g == nil || proof != memberProof(g, asked):
			err = errUnknownGroup
		case l.changingMembers:
			err = errChanging
		default:
			all := slices.Concat(l.s.raft.Members(), l.s.raft.Joining())
			member, err = slices.Contains(strings.Fields(membersText(all)), asked), nil
		}
	})
	switch {
	case err == nil:
		c.out = resp.AppendInt(c.out, int64(bit(member)))
	case err == consensus.ErrNotLeader && len(question) == 4:
		c.askLeaderOnce(append(question, passedOn))
	default:
		c.settle(err)
	}
}

func (c *conn) askLeaderOnce(question []string) {
	s := c.server.s
	ctx, cancel := context.WithTimeout(context.Background(), peerWait)
	defer cancel()
	if leader, known := s.machine.state.Load().Sentinels[s.raft.Leader()]; known {
		if v, settled := s.askLeader(ctx, leader.Addr, question); settled {
			c.relay(v)
			return
		}
	}
	c.fail(notLeader)
}
