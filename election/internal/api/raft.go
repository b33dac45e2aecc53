package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
	"holdfast/election/internal/membership"
)

// raftCommand handles SENTINEL RAFT LIST|ADD|REMOVE. The leader changes the members; any sentinel shows
// them.
func raftCommand(c *conn, args [][]byte) {
	words := stringsOf(args)
	words[0] = strings.ToUpper(words[0])
	switch {
	case words[0] == "LIST" && len(words) == 1:
		c.listMembers()
	case words[0] == "ADD" && len(words) == 3:
		if err := checkMember(words[1], words[2]); err != nil {
			c.fail("ERR " + err.Error())
			return
		}
		c.changeMembers(words, func(raft Raft) bool { return membership.Contains(raft.Members(), words[1]) })
	case words[0] == "REMOVE" && len(words) == 2:
		c.changeMembers(words, func(raft Raft) bool {
			return !membership.Contains(slices.Concat(raft.Members(), raft.Joining()), words[1])
		})
	default:
		c.fail("ERR wrong arguments. Try SENTINEL RAFT LIST, ADD <id> <host:port>, or REMOVE <id>.")
	}
}

func checkMember(id, addr string) error {
	if id == "" || strings.ContainsAny(id, `=,"'`) || strings.ContainsFunc(id, unicode.IsSpace) || !utf8.ValidString(id) {
		return fmt.Errorf("invalid id %q: expected the new sentinel's raft.id", id)
	}
	if host, port, err := net.SplitHostPort(addr); err != nil || !conf.IsHost(host) || !isPort(port) {
		return fmt.Errorf("invalid address %q: expected host:port of the new sentinel's raft port", addr)
	}
	return nil
}

// changeMembers forwards a request to add or remove a sentinel to the raft leader. It then waits
// briefly until this sentinel sees the change, which the callback "made" reports. If the leader fails,
// the request is sent to the next leader, unless the change has already taken effect.
func (c *conn) changeMembers(words []string, made func(Raft) bool) {
	at, again := len(c.out), false
	raft := c.server.Raft
	wasDue := !made(raft)
	args := append([]string{"RAFT"}, words...)
	c.forwardWith(membership.AddWait+LeaderWait, args, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
		if again && made(raft) {
			return resp.Value{Kind: '+', Text: "OK"}, true
		}
		again = true
		ctx, deposed := whileLeads(ctx, raft, leader.ID)
		v, settled := c.server.askLeader(ctx, leader.Addr, args)
		return v, settled && !deposed()
	})
	switch reply := string(c.out[at:]); {
	case strings.HasPrefix(reply, "-"+protocol.PhraseUnknownRequest):
		c.out = c.out[:at]
		c.fail(fmt.Sprintf("ERR the leading sentinel, %s, runs an earlier release, which does not support membership changes: upgrade all sentinels first", raft.Leader()))
	case wasDue && strings.HasPrefix(reply, "-"+protocol.PhraseNoSuchMember): // an earlier attempt has removed it, and then lost its leader
		c.out = resp.AppendSimple(c.out[:at], "OK")
		fallthrough
	case reply == "+OK\r\n":
		for deadline := time.Now().Add(applyWait); !made(raft) && time.Now().Before(deadline); {
			time.Sleep(health.Tick / 50)
		}
	}
}

// whileLeads returns a context that is canceled when the sentinel id stops being the leader. The
// caller must call the returned function, which releases the context and reports whether id lost the
// leadership.
func whileLeads(ctx context.Context, raft Raft, id string) (during context.Context, deposed func() bool) {
	during, cancel := context.WithCancel(ctx)
	ended := make(chan bool, 1)
	go func() {
		for during.Err() == nil && raft.Leader() == id {
			select {
			case <-during.Done():
			case <-time.After(health.Tick / 4):
			}
		}
		ended <- during.Err() == nil
		cancel()
	}()
	return during, func() bool { cancel(); return <-ended }
}

// leadRaft executes SENTINEL RAFT ADD or REMOVE on the raft leader.
func (c *conn) leadRaft(words []string) {
	switch {
	case words[0] == "ADD" && len(words) == 3:
		c.replyStatus(orTryAgain(c.server.Leader.AddMember(consensus.Member{ID: words[1], Addr: words[2]})))
	case words[0] == "REMOVE" && len(words) == 2:
		c.replyStatus(orTryAgain(c.server.Leader.RemoveMember(words[1])))
	default:
		c.fail(protocol.PhraseUnknownRequest + " to a leader")
	}
}

// orTryAgain prefixes raft errors with TRYAGAIN. They mean that a majority did not respond in time.
func orTryAgain(err error) error {
	if err == nil || errors.Is(err, consensus.ErrNotLeader) || withErrorCode(err.Error()) == err.Error() {
		return err
	}
	return fmt.Errorf("TRYAGAIN the change may still be committed, see SENTINEL RAFT LIST: %w", err)
}

// listMembers answers SENTINEL RAFT LIST: the members with a vote, and then those that are
// being added.
func (c *conn) listMembers() {
	var all []instance
	snap := c.server.Local.Snapshot()
	for _, m := range snap.Members {
		role := "follower"
		switch {
		case m.ID == snap.Leader:
			role = "leader"
		case !m.Voter:
			role = "joining"
		}
		silence := int64(-1)
		if !m.LastContact.IsZero() {
			silence = ms(m.LastContact, snap.At)
		}
		var i instance
		i.text("id", m.ID)
		i.text("address", m.Addr)
		i.text("role", role)
		i.text("heard", map[bool]string{true: "yes", false: "no"}[m.Heard])
		i.number("last-contact", silence)
		all = append(all, i)
	}
	c.instances(all)
}

// passedOn marks a membership query that was already forwarded once. This prevents a loop between two
// sentinels that each consider the other the leader.
const passedOn = "PASSED-ON"

// leadMember handles HOLDFAST LEAD MEMBER, with which a sentinel asks whether it was removed. The reply is
// 1 for a member, 0 otherwise, or an error during a membership change.
func (c *conn) leadMember(question []string) {
	member, err := c.server.Leader.IsMember(question[1], question[2], question[3])
	switch {
	case err == nil:
		c.out = resp.AppendInt(c.out, int64(bit(member)))
	case err == consensus.ErrNotLeader && len(question) == 4:
		c.askLeaderOnce(append(question, passedOn))
	default:
		c.replyStatus(err)
	}
}

func (c *conn) askLeaderOnce(question []string) {
	s := c.server
	ctx, cancel := context.WithTimeout(context.Background(), PeerWait)
	defer cancel()
	if leader, known := s.Machine.State().Sentinels[s.Raft.Leader()]; known {
		if v, settled := s.askLeader(ctx, leader.Addr, question); settled {
			c.relay(v)
			return
		}
	}
	c.fail(notLeader)
}
