package repl

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

type testCutoffFile struct {
	stored   atomic.Pointer[protocol.Cutoff]
	readOnly atomic.Bool
}

func (f *testCutoffFile) Store(c protocol.Cutoff) error { f.stored.Store(&c); return nil }

func (f *testCutoffFile) Remove() error {
	if f.readOnly.Load() {
		return errors.New("read-only file system")
	}
	f.stored.Store(nil)
	return nil
}

// A replica gets nothing beyond a stored cutoff, on its old connection or on a new one.
func TestCutoff(t *testing.T) {
	n, file := newNode(t), new(testCutoffFile)
	n.feeds.cfg.CutoffFile = file
	n.mu.Lock()
	n.stream.Activate()
	n.mu.Unlock()
	n.confirm.Open(Holders{Version: 1, N: 1, Members: []string{"holder"}}, 0)
	connect := func(name string) *rawReplica {
		r := dial(t, n)
		r.say(fmt.Sprintf("REPLCONF holdfast 1 run-id %s incarnation %[1]s node-id %[1]s", name))
		r.line()
		r.say(fmt.Sprintf("PSYNC %s %d", n.stream.History().ID, n.offset()+1))
		return r
	}
	replicas := 2
	review := func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.feeds.ReviewCutoff(n.runID, replicas)
	}
	holder := connect("holder")
	holder.wantLine("+CONTINUE")
	n.confirm.Commit(1)
	cutOff := func() *rawReplica {
		t.Helper()
		r := connect("other")
		r.wantLine("+CONTINUE")
		testkit.Eventually(t, "the cutoff is set", func() bool {
			for _, f := range n.feeds.all() {
				f.heard.Store(1)
			}
			review()
			return n.feeds.cutoff.Load() != nil
		})
		if review(); len(n.feeds.cutoffTurn) > 0 || file.stored.Load() != nil {
			t.Fatal("the cutoff is stored before the holder has passed it")
		}
		holder.say(fmt.Sprint("REPLCONF ACK ", n.offset()))
		testkit.Eventually(t, "the cutoff is stored", func() bool { review(); return file.stored.Load() != nil })
		n.feeds.Flush()
		return r
	}

	other := cutOff()
	if got := file.stored.Load().Receivers; got != "holder@127.0.0.1:0" {
		t.Errorf("the receivers are %q", got)
	}
	file.readOnly.Store(true)
	other.say("REPLCONF ACK 0")
	for _, r := range []*rawReplica{other, connect("newcomer")} {
		if b, err := r.in.ReadByte(); err == nil {
			t.Fatalf("a replica has got %q while the cutoff is stored", b)
		}
	}

	file.readOnly.Store(false)
	testkit.Eventually(t, "only the holder is left", func() bool { return len(n.feeds.all()) == 1 })
	other = cutOff()
	other.say("REPLCONF ACK 0")
	if got := other.bytes(len(pingCommand)); got != pingCommand || file.stored.Load() != nil {
		t.Errorf("a replica that is heard again has got %q, and the file has %+v", got, file.stored.Load())
	}

	for _, makeUseless := range []func(){
		func() { replicas = 0 },
		func() { replicas = 1 },
		func() { n.confirm.Open(Holders{Version: 2}, 0); n.confirm.Commit(2) },
	} {
		replicas = 2
		cutOff()
		makeUseless()
		testkit.Eventually(t, "a useless cutoff is removed", func() bool {
			review()
			return file.stored.Load() == nil && n.feeds.cutoff.Load() == nil
		})
	}
}
