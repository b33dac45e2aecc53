package election

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
)

// raftCommand is SENTINEL RAFT LIST|ADD|REMOVE. The leader changes the members; any sentinel
// shows them.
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
		c.changeMembers(words, func(raft *consensus.Node) bool { return hasID(raft.Members(), words[1]) })
	case words[0] == "REMOVE" && len(words) == 2:
		c.changeMembers(words, func(raft *consensus.Node) bool {
			return !hasID(slices.Concat(raft.Members(), raft.Joining()), words[1])
		})
	default:
		c.fail("ERR wrong arguments. Try SENTINEL RAFT LIST, ADD <id> <host:port>, or REMOVE <id>.")
	}
}

func checkMember(id, addr string) error {
	if id == "" || strings.ContainsAny(id, "= \t\r\n,") {
		return fmt.Errorf("invalid id %q: it is the new sentinel's raft.id", id)
	}
	if host, port, err := net.SplitHostPort(addr); err != nil || host == "" || !isPort(port) {
		return fmt.Errorf("invalid address %q: host:port of the new sentinel's raft port", addr)
	}
	return nil
}

// changeMembers passes a change on to the leader, and then waits for a short time until this
// sentinel knows of it. If the leader dies meanwhile, the next one gets the same request: a change
// that was made already is not made twice.
func (c *conn) changeMembers(words []string, made func(*consensus.Node) bool) {
	at, again := len(c.out), false
	raft := c.server.s.raft
	args := append([]string{"RAFT"}, words...)
	c.passOn(addWait+leadWait, args, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
		if again && made(raft) {
			return resp.Value{Kind: '+', Text: "OK"}, true
		}
		again = true
		ctx, deposed := whileLeads(ctx, raft, leader.ID)
		v, settled := c.server.s.askLeader(ctx, leader.Addr, args)
		return v, settled && !deposed()
	})
	switch reply := string(c.out[at:]); {
	case strings.HasPrefix(reply, "-ERR unknown request"):
		c.out = c.out[:at]
		c.fail(fmt.Sprintf("ERR the leading sentinel, %s, runs an earlier release, which does not know changes of the sentinels: upgrade all sentinels first", raft.Leader()))
	case reply == "+OK\r\n":
		for deadline := time.Now().Add(changeWait); !made(raft) && time.Now().Before(deadline); {
			time.Sleep(tick / 50)
		}
	}
}

// whileLeads returns a context that ends when another sentinel leads than id, or none. deposed
// reports whether it ended so, and must be called.
func whileLeads(ctx context.Context, raft *consensus.Node, id string) (during context.Context, deposed func() bool) {
	during, cancel := context.WithCancel(ctx)
	ended := make(chan bool, 1)
	go func() {
		for during.Err() == nil && raft.Leader() == id {
			select {
			case <-during.Done():
			case <-time.After(tick / 4):
			}
		}
		ended <- during.Err() == nil
		cancel()
	}()
	return during, func() bool { cancel(); return <-ended }
}

// leadRaft carries out a change of the members at the leader.
func (c *conn) leadRaft(words []string) {
	switch {
	case words[0] == "ADD" && len(words) == 3:
		c.settle(orTryAgain(c.addMember(consensus.Member{ID: words[1], Addr: words[2]})))
	case words[0] == "REMOVE" && len(words) == 2:
		c.settle(orTryAgain(c.removeMember(words[1])))
	default:
		c.fail("ERR unknown request to a leader")
	}
}

// orTryAgain gives the errors of raft, which have no code, one that says what helps: a majority
// did not answer in time.
func orTryAgain(err error) error {
	if err == nil || errors.Is(err, consensus.ErrNotLeader) || coded(err.Error()) == err.Error() {
		return err
	}
	return fmt.Errorf("TRYAGAIN the change may yet be made, see SENTINEL RAFT LIST: %w", err)
}

// listMembers answers SENTINEL RAFT LIST: the members with a vote, and then those that are
// being added.
func (c *conn) listMembers() {
	var all []instance
	c.inLoop(func(l *loop) {
		now, leader := time.Now(), l.raft.Leader()
		for _, m := range slices.Concat(l.members.voters, l.members.joining) {
			role := "follower"
			switch {
			case m.ID == leader:
				role = "leader"
			case hasID(l.members.joining, m.ID):
				role = "joining"
			}
			silence := int64(-1)
			if at := l.lastContact(m.ID, now); !at.IsZero() {
				silence = now.Sub(at).Milliseconds()
			}
			var i instance
			i.text("id", m.ID)
			i.text("address", m.Addr)
			i.text("role", role)
			i.text("heard", map[bool]string{true: "yes", false: "no"}[l.hears(m.ID, now)])
			i.number("last-contact", silence)
			all = append(all, i)
		}
	})
	c.out = resp.AppendArray(c.out, len(all))
	for _, i := range all {
		c.instance(i)
	}
}
