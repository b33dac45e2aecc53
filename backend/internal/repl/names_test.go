package repl

import (
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"

	"holdfast/backend/netio/testkit"
)

// leading makes a node the master of a group's first epoch, in which member has to
// confirm.
func leading(t *testing.T, member string) *testNode {
	n := newNode(t)
	n.mu.Lock()
	n.stream.Lead()
	end := n.stream.BeginEpoch(1, n.runID)
	n.stream.Publish()
	n.mu.Unlock()
	n.confirm.Open(Holders{Version: 1, N: 1, Members: []string{member}}, end)
	return n
}

func (n *testNode) held(incarnation string) uint64 {
	pos, _ := n.confirm.Held(incarnation)
	return pos
}

// refused waits until a follower has had to take new names once, and follows under them.
func (n *testNode) refused(t *testing.T, master *testNode, was Names, why string) {
	t.Helper()
	same(t, master, n)
	n.mu.Lock()
	defer n.mu.Unlock()
	copied := strings.Contains(why, "identity")
	if len(n.refusals) != 1 || !strings.Contains(n.refusals[0], why) || n.names.Incarnation == was.Incarnation || (n.names.NodeID == was.NodeID) == copied {
		t.Errorf("refused as %v, and now called %v instead of %v; want new names once, since %s", n.refusals, n.names, was, why)
	}
}

// A copy of a replica's disk comes by its names while the replica lives: only the first
// one counts, until the copy has taken names of its own.
func TestACopyTakesNamesOfItsOwn(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	first, copied := newNode(t), newNode(t)
	copied.names = first.names
	master := leading(t, first.names.Incarnation)
	first.follow(master.addr())
	testkit.Eventually(t, "the holder has confirmed", func() bool { return master.held(first.runID) == master.offset() })
	copied.follow(master.addr())
	copied.refused(t, master, first.called(), "another running replica has the same identity")
	if len(first.refusals) > 0 || master.held(first.runID) == 0 {
		t.Error("the original lost its names")
	}
}

// A replica that connects again counts once, though the feed of its former connection has yet to end.
func TestAReplicaThatConnectsAgainCountsOnce(t *testing.T) {
	t.Parallel()
	master := newNode(t)
	master.confirm.Standalone(2)
	connect := func() *feed {
		conn, other := net.Pipe()
		t.Cleanup(func() { conn.Close(); other.Close() })
		f := newFeed(master.feeds, conn, Hello{Native: true, RunID: "r", Names: Names{Incarnation: "i"}})
		f.holder = master.confirm.Join("i")
		master.feeds.mu.Lock()
		master.feeds.feeds = append(master.feeds.feeds, f)
		master.feeds.mu.Unlock()
		return f
	}
	before := connect()
	before.holder.Ack(100)
	before.end(errReplicaClosed)
	after := connect()
	if after.awaitNamesake() {
		t.Fatal("the former connection passes for a living one")
	}
	after.holder.Ack(100)
	if got := master.confirm.Confirmed(); got != 0 {
		t.Errorf("%d is confirmed by two replicas, and there is one", got)
	}
	master.feeds.remove(before)
	master.feeds.remove(after)
}

// Nobody follows a master by the master's own names.
func TestACopyOfTheMaster(t *testing.T) {
	t.Parallel()
	replica := newNode(t)
	master := leading(t, "x")
	replica.names.NodeID = master.names.NodeID
	was := replica.names
	replica.follow(master.addr())
	replica.refused(t, master, was, "the same identity as the master")
}

// A disk that was put back to an older state does not have what its incarnation has
// confirmed.
func TestARestoredReplicaIsNoHolder(t *testing.T) {
	t.Parallel()
	replica, restored := newNode(t), newNode(t)
	master := leading(t, replica.runID)
	l := replica.follow(master.addr())
	end := master.write("set a 1")
	testkit.Eventually(t, "the holder has confirmed", func() bool { return master.held(replica.runID) == end })
	stop(t, l)
	testkit.Eventually(t, "it has left", func() bool { return !master.feeds.Any() })
	restored.names = replica.names
	restored.follow(master.addr())
	restored.refused(t, master, replica.names, "lacks writes")
}

// Another process that comes by a holder's incarnation counts for it where the holder was.
// From elsewhere it may be a copy, and this master one that was replaced.
func TestAHolderStaysAtItsAddress(t *testing.T) {
	t.Parallel()
	replica := newNode(t)
	master := leading(t, replica.runID)
	l := replica.follow(master.addr())
	testkit.Eventually(t, "the holder has confirmed", func() bool { return master.held(replica.runID) == master.offset() })
	stop(t, l)
	testkit.Eventually(t, "it has left", func() bool { return !master.feeds.Any() })
	names := replica.names.Incarnation + " renews 1"
	if got := introduce(t, master, "another", 1, names).line(); !strings.HasPrefix(got, refusedIncarnation) {
		t.Errorf("from elsewhere it is answered %q", got)
	}
	introduce(t, master, "another", replica.port(), names).wantLine("+CONTINUE")
}

// introduce has a raw replica ask for the end of the master's stream.
func introduce(t *testing.T, master *testNode, runID string, port int, incarnation string) *rawReplica {
	r := dial(t, master)
	r.say(fmt.Sprint("REPLCONF listening-port ", port))
	r.wantLine("+OK")
	r.say(fmt.Sprintf("REPLCONF holdfast 1 run-id %s data-epoch 1 incarnation %s", runID, incarnation))
	r.line()
	r.say(fmt.Sprintf("PSYNC %s %d", master.stream.History().ID, master.offset()+1))
	return r
}

// released connects a replica that knows only the released protocol, and says nothing more.
func released(t *testing.T, master *testNode, runID string, port int, names Names) *rawReplica {
	r := introduce(t, master, runID, port, names.Incarnation)
	r.wantLine("+CONTINUE")
	return r
}

// A released replica cannot take new names. It is served, and does not count while the
// first one is there.
func TestACopyThatKeepsItsNamesDoesNotCount(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	first := newNode(t)
	master := leading(t, first.runID)
	l := first.follow(master.addr())
	end := master.offset()
	testkit.Eventually(t, "the holder has confirmed", func() bool { return master.held(first.runID) == end })
	old := released(t, master, "other", 1, first.names)
	old.say(fmt.Sprint("REPLCONF ACK ", end))
	testkit.Eventually(t, "both are listed", func() bool { return len(master.feeds.Replicas()) == 2 })
	for _, r := range master.feeds.Replicas() {
		if want := map[string]string{first.runID: first.runID, "other": ""}[r.RunID]; r.Incarnation != want {
			t.Errorf("%s counts for %q, want %q", r.RunID, r.Incarnation, want)
		}
	}
	stop(t, l)
	old.say(fmt.Sprint("REPLCONF ACK ", end))
	testkit.Eventually(t, "the one that is left counts", func() bool {
		r := master.feeds.Replicas()
		return len(r) == 1 && r[0].Incarnation == first.runID
	})
}

// A connection whose process is gone does not keep the next process from its names: not
// at all when that is the same one, and for a moment when it is another.
func TestDeadConnectionsGiveWay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for why, before := range map[string]func(*testNode) string{
		"the replica has reconnected": func(n *testNode) string { return n.runID },
		"stopped responding":          func(*testNode) string { return "another" },
	} {
		replica := newNode(t)
		master := leading(t, replica.runID)
		said := &lines{}
		master.feeds.cfg.Log = slog.New(slog.NewTextHandler(said, nil))
		released(t, master, before(replica), replica.port(), replica.names)
		replica.follow(master.addr())
		same(t, master, replica)
		if len(replica.refusals) > 0 {
			t.Errorf("the names were refused: %v", replica.refusals)
		}
		testkit.Eventually(t, "the log says "+why, func() bool { return strings.Contains(said.String(), why) })
	}
}

// lines is a log that is read while it is written.
type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
