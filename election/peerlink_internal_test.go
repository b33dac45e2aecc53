package election

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// linkedPeer runs a peerLink, whose other end the test plays. Each request is one word. The word "slow" is a slow one.
type linkedPeer struct {
	t        *testing.T
	calls    chan peerCall
	password atomic.Value // a string; a dial with "wrong" fails
	dialed   chan net.Conn
	outcomes chan string
}

func newLinkedPeer(t *testing.T) *linkedPeer {
	p := &linkedPeer{t: t, calls: make(chan peerCall, 2*peerQueue), dialed: make(chan net.Conn, 2), outcomes: make(chan string, 2*peerQueue)}
	p.password.Store("first")
	link := &peerLink{
		options: func() client.Options {
			return client.Options{Password: p.password.Load().(string), Timeout: testkit.Timeout}
		},
		dial:    p.dial,
		enqueue: func(f func()) bool { f(); return true },
		timeout: testkit.Timeout,
	}
	var running sync.WaitGroup
	running.Go(func() { link.run(t.Context(), p.calls) })
	t.Cleanup(running.Wait)
	return p
}

func (p *linkedPeer) dial(_ context.Context, o client.Options) (*client.Conn, error) {
	if o.Password == "wrong" {
		return nil, errors.New("refused")
	}
	here, there := net.Pipe()
	p.dialed <- there
	return client.New(here, o), nil
}

func (p *linkedPeer) call(words ...string) {
	for _, word := range words {
		p.calls <- peerCall{args: []string{word}, slow: word == "slow", done: func(v resp.Value, err error) {
			if err != nil && !errors.As(err, new(resp.Error)) {
				v.Text = "lost"
			}
			p.outcomes <- fmt.Sprintf("%s %s %t", word, v.Text, err == nil)
		}}
	}
}

func (p *linkedPeer) accept() *testkit.Raw { return testkit.NewRaw(p.t, receive(p.t, p.dialed)) }

func (p *linkedPeer) expect(outcomes ...string) {
	p.t.Helper()
	for _, want := range outcomes {
		if got := receive(p.t, p.outcomes); got != want {
			p.t.Errorf("got %q, want %q", got, want)
		}
	}
}

func receive[T any](t *testing.T, from <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-from:
	case <-time.After(testkit.Timeout):
		t.Fatal("the link does nothing")
	}
	return v
}

func request(word string) string { return string(resp.AppendCommand(nil, word)) }

func TestPeerLinkPipelinesUpToALimit(t *testing.T) {
	p := newLinkedPeer(t)
	for i := range peerQueue + 1 {
		p.call(fmt.Sprint(i))
	}
	other := p.accept()
	for i := range peerQueue {
		other.Expect(request(fmt.Sprint(i)))
	}
	other.ExpectSilence()
	other.Send("-ERR\r\n+OK\r\n")
	other.Expect(request(fmt.Sprint(peerQueue)))
	p.expect("0 ERR false", "1 OK true")
}

func TestPeerLinkSendsASlowRequestAlone(t *testing.T) {
	p := newLinkedPeer(t)
	p.call("a", "slow", "b")
	other := p.accept()
	other.Expect(request("a"))
	other.ExpectSilence()
	other.Send("+OK\r\n")
	other.Expect(request("slow"))
	other.ExpectSilence()
	other.Close()
	p.expect("a OK true", "slow lost false")
	p.accept().Expect(request("b"))
}

func TestPeerLinkConnectsAgain(t *testing.T) {
	p := newLinkedPeer(t)
	p.call("a", "b")
	first := p.accept()
	first.Expect(request("a") + request("b"))
	first.Close()
	p.expect("a lost false", "b lost false")

	p.call("c")
	second := p.accept()
	second.Expect(request("c"))
	p.password.Store("wrong")
	p.call("d")
	second.ExpectSilence()
	second.Send("+OK\r\n")
	p.expect("c OK true", "d lost false")
	second.ExpectEnd()
}

func TestSlowRequestsDoNotPileUp(t *testing.T) {
	p := &peer{calls: make(chan peerCall, peerQueue)}
	for round := range 2 {
		answers := 0
		for range peerQueue {
			p.callSlow([]string{"slow"}, func(resp.Value, error) { answers++ })
		}
		if len(p.calls) != 1 {
			t.Fatalf("round %d has queued %d requests", round, len(p.calls))
		}
		(<-p.calls).done(resp.Value{}, context.DeadlineExceeded)
		if answers != 1 {
			t.Errorf("round %d has got %d answers", round, answers)
		}
	}
}
