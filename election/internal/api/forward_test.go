package api

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/resp"
	"holdfast/election/internal/fsm"
	"holdfast/election/internal/group"
)

// remoteLeader is the surroundings of a follower that is to crash in a failover.
type remoteLeader struct {
	Local
	Raft
	hello    []string    // the leader's reply to HELLO
	requests chan string // what else it was sent
}

func (*remoteLeader) Leader() string { return "leader" }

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
				reply = resp.AppendSimple(nil, "OK")
			}
			_, _ = far.Write(reply)
		}
	}()
	return client.New(near, client.Options{}), nil
}

func TestTransferGoesOnlyToLeaderThatKnowsIt(t *testing.T) {
	machine := fsm.New(nil, nil)
	if err := machine.Apply(group.Encode("", time.Now(), &group.Join{Sentinel: group.Sentinel{ID: "leader", Addr: "127.0.0.1:1"}}), true); err != nil {
		t.Fatal(err)
	}
	for hello, want := range map[string]int{"part sentinel": 0, "part sentinel capa transfer": 1} {
		l := &remoteLeader{hello: strings.Fields(hello), requests: make(chan string, 2)}
		c := &conn{server: &Server{Options: Options{ID: "follower", Machine: machine}, Sentinel: Sentinel{Local: l, Raft: l}}}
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
