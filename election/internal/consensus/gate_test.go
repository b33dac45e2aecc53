package consensus

import (
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// slowNetwork delivers a heartbeat when the test says so.
type slowNetwork struct {
	raft.Transport
	sent, deliver chan struct{}
}

func (s *slowNetwork) AppendEntries(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error {
	s.sent <- struct{}{}
	<-s.deliver
	return nil
}

// A reply that was on its way when somebody asked whether this member still leads is no answer to that:
// another heartbeat is sent first.
func TestOldReplyAnswersNoQuestion(t *testing.T) {
	network := &slowNetwork{sent: make(chan struct{}), deliver: make(chan struct{})}
	g := newGate(network, 30*time.Millisecond, slog.Default())
	g.verifyLeader, g.diskFails = func() {}, func(int) bool { return false }
	returned := make(chan error, 1)
	go func() {
		returned <- g.AppendEntries("b", "b", &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
	}()
	<-network.sent
	_, done := g.hurry()
	defer done()
	network.deliver <- struct{}{}
	select {
	case <-network.sent:
	case err := <-returned:
		t.Fatalf("the old reply was passed on (%v)", err)
	}
	network.deliver <- struct{}{}
	if err := <-returned; err != nil {
		t.Error(err)
	}
}

func TestPatienceWithTheLeadersDisk(t *testing.T) {
	for name, c := range map[string]struct{ timeout, follower, want time.Duration }{
		"fast followers": {DefaultTimeout, 0, 750 * time.Millisecond},
		"slow followers": {DefaultTimeout, time.Second, 2 * time.Second},
		"long timeout":   {time.Second, 0, 3 * time.Second},
		"short timeout":  {50 * time.Millisecond, 0, 400 * time.Millisecond},
	} {
		if got := newGate(nil, c.timeout, nil).patience(c.follower); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
