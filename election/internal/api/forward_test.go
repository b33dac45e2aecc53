package api

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/election/internal/consensus"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
)

// remoteLeader is the surroundings of a follower that is to crash in a failover.
type remoteLeader struct {
	Local
	Raft
	hello    []string    // the leader's reply to HELLO
	requests chan string // what else it was sent
	refusal  string      // its reply to those, if not OK
}

func (*remoteLeader) Leader() string { return "leader" }

func (*remoteLeader) Joining() []consensus.Member { return nil }

// Members has s1 until the leader has been asked.
func (l *remoteLeader) Members() []consensus.Member {
	if len(l.requests) > 0 {
		return nil
	}
	return []consensus.Member{{ID: "s1"}}
}

func (*remoteLeader) Snapshot(...string) *Snapshot {
	return &Snapshot{SimulatedFailures: CrashAfterElection}
}

func (l *remoteLeader) DialPeer(context.Context, string) (*client.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		for buf := make([]byte, 1024); ; {
			n, err := far.Read(buf)
			if err != nil {
				return
			}
			reply := resp.AppendCommand(nil, l.hello...)
			if request := string(buf[:n]); !strings.Contains(request, "HELLO") {
				l.requests <- request
				if reply = resp.AppendSimple(nil, "OK"); l.refusal != "" {
					reply = resp.AppendError(nil, l.refusal)
				}
			}
			_, _ = far.Write(reply)
		}
	}()
	return client.New(near, client.Options{}), nil
}

// clientOfFollower returns a connection to a sentinel that follows l.
func clientOfFollower(t *testing.T, l *remoteLeader) *conn {
	machine := fsm.New(nil, nil)
	if err := machine.Apply(group.Encode("", time.Now(), &group.Join{Sentinel: group.Sentinel{ID: "leader", Addr: "127.0.0.1:1"}}), true); err != nil {
		t.Fatal(err)
	}
	return &conn{server: &Server{Options: Options{ID: "follower", Machine: machine}, Sentinel: Sentinel{Local: l, Raft: l}}}
}

// After a change of leader, a repeated REMOVE can find its work done before the follower has heard of that.
func TestRemovalThatIsAlreadyMadeSucceeds(t *testing.T) {
	for id, want := range map[string]string{"s1": "+OK", "s9": "-ERR no sentinel s9"} {
		c := clientOfFollower(t, &remoteLeader{requests: make(chan string, 2), refusal: "ERR no sentinel " + id})
		if raftCommand(c, bytesOf([]string{"REMOVE", id})); string(c.out) != want+"\r\n" {
			t.Errorf("REMOVE %s: got %q, want %q", id, c.out, want)
		}
	}
}

func TestTransferGoesOnlyToLeaderThatKnowsIt(t *testing.T) {
	for hello, want := range map[string]int{"part sentinel": 0, "part sentinel capa transfer": 1} {
		l := &remoteLeader{hello: strings.Fields(hello), requests: make(chan string, 2)}
		c := clientOfFollower(t, l)
		if c.leadIfSimulating(); len(l.requests) != want || len(c.out) > 0 {
			t.Errorf("%s: the leader got %d requests, and the client %q", hello, len(l.requests), c.out)
		}
	}
}

func TestHTTPRequestEndsItsConnection(t *testing.T) {
	for _, name := range []string{"POST", "Host:"} {
		c := &conn{server: &Server{}, proto: 2}
		c.dispatch([][]byte{[]byte(name), []byte("x")})
		if !c.closing || len(c.out) > 0 {
			t.Errorf("%s: closing is %v, and the reply is %q", name, c.closing, c.out)
		}
	}
}
