package api

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// Timeouts of requests between sentinels.
const (
	LeaderWait = 5 * time.Second // to find the leader and get its reply to a forwarded request
	PeerWait   = time.Second     // for the reply to any other request
	applyWait  = time.Second     // for this sentinel to apply a change that the leader has committed
)

const notLeader = protocol.PhraseNotLeader

// lead handles HOLDFAST LEAD, which wraps the requests that only the leader can execute.
func (c *conn) lead(args [][]byte) {
	switch what := strings.ToUpper(string(args[0])); {
	case what == "FAILOVER" && len(args) == 3:
		c.replyStatus(c.server.Leader.Failover(string(args[1]), string(args[2]) == "FORCE"))
	case what == "FAILOVER" && len(args) > 3:
		c.leadSwitch(string(args[1]), stringsOf(args[2:]))
	case what == "TRANSFER" && len(args) == 2:
		c.replyStatus(c.server.Leader.Transfer(string(args[1])))
	case what == "READY" && len(args) == 1:
		c.replyStatus(c.server.Local.ReadyToLead())
	case what == "STOPPED" && len(args) == 2:
		c.server.Local.PeerStopped(string(args[1]))
		c.ok()
	case what == "RESET" && len(args) == 2:
		c.leadReset(string(args[1]), "")
	case what == "RESET" && len(args) == 3:
		c.leadReset(string(args[1]), string(args[2]))
	case what == "SET" && len(args) >= 4:
		c.leadSet(string(args[1]), args[2:])
	case what == "RAFT" && len(args) > 1:
		c.leadRaft(stringsOf(args[1:]))
	case what == "MONITOR" && len(args) == 5:
		c.leadMonitor(stringsOf(args[1:]))
	case what == "REMOVE" && len(args) == 2:
		c.replyStatus(c.server.Leader.RemoveGroup(string(args[1])))
	case what == "MEMBER" && (len(args) == 4 || len(args) == 5 && string(args[4]) == passedOn):
		c.leadMember(stringsOf(args))
	case what == "OUTAGE" && len(args) == 5:
		c.leadOutage(stringsOf(args[1:]))
	case what == "TOKEN" && len(args) == 4:
		c.replyStatus(c.server.leadToken(string(args[1]), string(args[2]), args[3]))
	case what == "INTRODUCE" && len(args) > 2:
		c.leadIntroduce(string(args[1]), stringsOf(args[2:]))
	default:
		c.fail(protocol.PhraseUnknownRequest + " to a leader")
	}
}

// forward executes a request on the leader, which may be this sentinel, and relays the reply. It waits up
// to LeaderWait for a leader. It never retries a request that may have been executed, since that could
// cause a second failover.
func (c *conn) forward(args ...string) {
	c.forwardWith(LeaderWait, args, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
		return c.server.askLeader(ctx, leader.Addr, args)
	})
}

// forwardIfKnown is like forward, for a request that only a leader with the given capability knows. It
// asks the leader itself, because the log's format does not show that a sentinel was downgraded.
func (c *conn) forwardIfKnown(capability string, args ...string) {
	c.forwardWith(LeaderWait, args, func(ctx context.Context, leader group.Sentinel) (resp.Value, bool) {
		switch known, err := c.server.peerCan(ctx, leader.Addr, capability); {
		case err != nil:
			return resp.Value{}, false
		case !known:
			release := protocol.CapRelease030 // it has all capabilities that have a name
			if capability == protocol.CapRelease040 {
				release = capability
			}
			return resp.Value{Kind: '-', Text: "ERR the leading sentinel, " + leader.Addr + ", runs an earlier release of Holdfast; upgrade it to " + release + " or later"}, true
		}
		return c.server.askLeader(ctx, leader.Addr, args)
	})
}

// peerCan reports whether the sentinel at addr has a capability.
func (s *Server) peerCan(ctx context.Context, addr, capability string) (bool, error) {
	conn, err := s.Local.DialPeer(ctx, addr)
	if err != nil {
		return false, err
	}
	defer conn.Close()
	hello, err := conn.Do(ctx, protocol.DeclareArgs()...)
	return slices.Contains(strings.Fields(hello.Pairs()["capa"].Text), capability), err
}

// forwardWith executes a request on the leader and relays the reply, giving up after the duration
// wait. If another sentinel leads, the ask function sends it the request; ask returns false to have
// the request retried.
func (c *conn) forwardWith(wait time.Duration, args []string, ask func(ctx context.Context, leader group.Sentinel) (resp.Value, bool)) {
	s := c.server
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	for {
		leader := s.Raft.Leader()
		to, known := s.Machine.State().Sentinels[leader]
		switch {
		case leader == s.ID:
			at := len(c.out)
			if c.lead(bytesOf(args)); string(c.out[at:]) != "-"+notLeader+"\r\n" {
				return
			}
			c.out = c.out[:at]
		case known:
			if v, settled := ask(ctx, to); settled {
				c.relay(v)
				return
			}
		}
		select {
		case <-ctx.Done():
			c.fail("NOQUORUM no sentinel leads: a majority of the sentinels must be reachable")
			return
		case <-s.Stopped:
			cancel()
		case <-time.After(health.Tick / 4):
		}
	}
}

// askLeader sends a request to the leader. settled is false if the request was certainly not executed,
// because the connection could not be opened or the peer is not the leader.
func (s *Server) askLeader(ctx context.Context, addr string, args []string) (v resp.Value, settled bool) {
	conn, err := s.Local.DialPeer(ctx, addr)
	if err != nil {
		return v, false
	}
	defer conn.Close()
	v, err = conn.Do(ctx, append([]string{"HOLDFAST", "LEAD"}, args...)...)
	switch {
	case v.Kind == '-':
		return v, v.Text != notLeader
	case err != nil:
		v = resp.Value{Kind: '-', Text: "ERR lost the connection to the leader at " + addr + "; the request " + protocol.PhraseMaybeDone + ": " + err.Error()}
	}
	return v, true
}

// relay passes on the reply of another sentinel: a status, an error, or a number.
func (c *conn) relay(v resp.Value) {
	switch v.Kind {
	case ':':
		c.out = resp.AppendInt(c.out, v.Int)
	case '-':
		c.fail(v.Text)
	default:
		c.out = resp.AppendSimple(c.out, v.Text)
	}
}

// replyStatus replies with OK or with the error of a Leader operation.
func (c *conn) replyStatus(err error) {
	switch {
	case err == nil:
		c.ok()
	case errors.Is(err, consensus.ErrNotLeader):
		c.fail(notLeader)
	default:
		c.fail(withErrorCode(err.Error()))
	}
}

// withErrorCode puts ERR in front of an error text without a code.
func withErrorCode(text string) string {
	code, _, _ := strings.Cut(text, " ")
	if code == "" || code != strings.ToUpper(code) {
		return "ERR " + text
	}
	return text
}

// await waits up to applyWait until the applied function returns true for this sentinel's state. A
// client that made a change through the leader then sees the change in its next read from this
// sentinel.
func (c *conn) await(applied func(*group.State) bool) {
	for deadline := time.Now().Add(applyWait); !applied(c.server.Machine.State()) && time.Now().Before(deadline); {
		time.Sleep(health.Tick / 50)
	}
}
