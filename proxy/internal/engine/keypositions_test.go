package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
)

func TestKeysOf(t *testing.T) {
	table := freshness.NewTable()
	pool := &queuePool{set: &queueSet{}, shard: &shard{fresh: table}}
	k := table.BucketOf(0, []byte("k"))
	for request, want := range map[string]freshness.Bucket{
		"SET k v": k, "GET k": k, "DEL k": k, "MGET k": k, "LPUSH k a b": k, "OBJECT ENCODING k": k, "BLPOP k 0": k,
		"GET": freshness.NoKeys, "PING": freshness.NoKeys, "PUBLISH c m": freshness.NoKeys, "INFO": freshness.NoKeys, "WAIT 1 0": freshness.NoKeys,
		"MSET k v l w": freshness.SeveralKeys, "BLMOVE k l LEFT LEFT 0": freshness.SeveralKeys, "RENAME k l": freshness.SeveralKeys, "DEL k l": freshness.SeveralKeys,
		"FLUSHALL": freshness.AnyKey, "FLUSHDB": freshness.AnyKey, "SWAPDB 0 1": freshness.AnyKey, "MOVE k 1": freshness.AnyKey, "COPY k l DB 1": freshness.AnyKey, "EVAL x 0": freshness.AnyKey,
		"EVALSHA x 1 k": freshness.AnyKey, "FCALL f 1 k": freshness.AnyKey, "SORT k STORE l": freshness.AnyKey, "DBSIZE": freshness.AnyKey, "SCAN 0": freshness.AnyKey, "NOSUCH k": freshness.AnyKey,
	} {
		var args [][]byte
		for _, w := range strings.Fields(request) {
			args = append(args, []byte(w))
		}
		cmd := command.Lookup(args[0])
		if cmd != nil && cmd.Subs != nil {
			cmd = command.Find(args)
		}
		if got := pool.keysOf(cmd, args); got != want {
			t.Errorf("%s: %d, want %d", request, got, want)
		}
	}
	pool.set.key.DB = 1
	if pool.keysOf(command.Lookup([]byte("get")), [][]byte{[]byte("GET"), []byte("k")}) == k {
		t.Error("databases share the bucket of a key")
	}
}

func TestChoosingAReplicaDoesNotAllocate(t *testing.T) {
	sh := &shard{fresh: freshness.NewTable()}
	pool := &queuePool{loop: &loop{engine: &Engine{clock: newClock()}}, set: &queueSet{}, shard: sh}
	qc := &queueConn{native: true, shard: sh, nodeQueue: pool.newNodeQueue()}
	var parser resp.Requests
	for _, request := range []string{"GET k", "SET k v", "MGET k l m"} {
		frame := resp.AppendCommand(nil, strings.Fields(request)...)
		args, _, err := parser.Next(frame)
		if err != nil {
			t.Fatal(err)
		}
		cmd := command.Lookup(args[0])
		if n := testing.AllocsPerRun(100, func() {
			qc.position.Offset++
			e := entry{cmd: cmd, keys: pool.keysOf(cmd, args)}
			sh.fresh.Require(new(freshness.Requirement), e.keys, 0, cmd, args)
			qc.noteAnswered(&e, frame)
		}); n > 0 {
			t.Errorf("%s: %v allocations", request, n)
		}
	}
}

func BenchmarkAnswered(b *testing.B) {
	sh := &shard{fresh: freshness.NewTable()}
	pool := &queuePool{loop: &loop{engine: &Engine{clock: newClock()}}, set: &queueSet{}, shard: sh}
	qc := &queueConn{native: true, shard: sh, nodeQueue: pool.newNodeQueue()}
	var parser resp.Requests
	frame := resp.AppendCommand(nil, "GET", "session:0123456789")
	args, _, _ := parser.Next(frame)
	cmd := command.Lookup(args[0])
	for b.Loop() {
		qc.position.Offset++
		e := entry{cmd: cmd, keys: pool.keysOf(cmd, args)}
		sh.fresh.Require(new(freshness.Requirement), e.keys, 0, cmd, args)
		qc.noteAnswered(&e, frame)
	}
}

// What was answered on one connection is seen on all others, also after reads that are still
// unanswered, and on other event loops.
func TestConnectionsSeeWhatOthersWrote(t *testing.T) {
	g := startSessionGroup(t, "--event-loops", "2")
	g.b.set(func() { g.b.data["k"], g.b.data["l"] = "old", "old" })
	writer := connect(t, g.addr)
	testkit.Eventually(t, "a replica answers reads", func() bool {
		connect(t, g.addr).do("GET", "l")
		return g.p.Counts().ToReplica > 0
	})
	writer.want("OK", "SET", "k", "new") // which never reaches the replica
	unwritten := "unwritten"
	runOnLoops(g.p, func(l *loop) { // the hash seed is random, and only the master answers for the bucket of k
		for fresh := l.anyShard().fresh; fresh.BucketOf(0, []byte(unwritten)) == fresh.BucketOf(0, []byte("k")); {
			unwritten += "+"
		}
	})
	for range 10 {
		c := connect(t, g.addr)
		c.Send("GET", unwritten)
		c.Send("GET", "k")
		c.want("nil", "GET", unwritten)
		if got := c.receive() + c.receive(); got != "newnil" {
			t.Fatal(got)
		}
		connect(t, g.addr).want("new", "GET", "k")
	}
	var known []*freshness.Progress
	testkit.Eventually(t, "every loop has met the replica", func() bool {
		known = nil
		runOnLoops(g.p, func(l *loop) { known = append(known, l.nodeAt(g.b.addr).progress) })
		return !slices.Contains(known, nil)
	})
	if len(known) != 2 || known[0] != known[1] {
		t.Errorf("the loops do not share what they know of the replica: %v", known)
	}
	writer.Send("MULTI")
	writer.Send("SET", "k", "newer")
	writer.Send("SET", "l", "newer")
	writer.want("OK", "EXEC")
	writer.receive()
	writer.receive()
	writer.receive()
	connect(t, g.addr).want("newer", "GET", "l")
}

// A node does not say where the history is after a FLUSHALL that waits for a snapshot, so the proxy
// asks. No replica shows the old keys meanwhile, or later.
func TestReplyWithoutAPosition(t *testing.T) {
	g := startSessionGroup(t)
	g.a.set(func() { g.a.confirm = g.b })
	writer, reader := connect(t, g.addr), connect(t, g.addr)
	writer.want("OK", "SET", "k", "old")
	testkit.Eventually(t, "the replica answers", func() bool { reader.want("old", "GET", "k"); return g.p.Counts().ToReplica > 0 })
	g.a.set(func() { g.a.confirm = nil })
	writer.want("OK", "FLUSHALL")
	reader.want("nil", "GET", "k")
	table := g.p.fresh
	required := func(k freshness.Bucket) protocol.Position {
		var needs freshness.Requirement
		table.Require(&needs, k, 0, nil, nil)
		return needs.Position
	}
	testkit.Eventually(t, "the proxy knows the position", func() bool { return required(freshness.AnyKey) != freshness.OnlyMaster })
	reader.want("nil", "GET", "k")
	connect(t, g.addr).want("nil", "GET", "k")

	// A question that was lost with its connection is asked again.
	l := g.p.allLoops()[0]
	pin := table.Pin(required(1).Epoch, []freshness.Bucket{1})
	l.io.Post(func() {
		g.a.cut()
		l.anyShard().ownPool().master.askForPin(pin, nil)
	})
	testkit.Eventually(t, "the proxy knows that position too", func() bool { return required(1) != freshness.OnlyMaster })
}

// The proxy shares what it knows of a replica among its loops.
func TestReachedIsShared(t *testing.T) {
	p := &Engine{progress: make(map[string]*freshness.Progress)}
	one, two := p.progressOf("a", "run"), p.progressOf("a", "run")
	one.Advance(protocol.Position{Epoch: 1, Offset: 9})
	one.Advance(protocol.Position{Epoch: 2, Offset: 3})
	one.Advance(protocol.Position{Epoch: 1, Offset: 99})
	if !two.Covers(protocol.Position{Epoch: 2, Offset: 3}, 2) || two.Covers(protocol.Position{Epoch: 2, Offset: 4}, 2) {
		t.Error("the shared position is not 2:3")
	}
	if p.progressOf("a", "another").Covers(protocol.Position{}, 0) {
		t.Error("a new process has the history of the old one")
	}
}

func TestTokensAreKeptPerShard(t *testing.T) {
	var r readState
	shards := []*shard{{index: 0}, {index: 1}, {index: 2}}
	for i, sh := range shards {
		r.observe(sh, protocol.Position{Epoch: 1, Offset: uint64(9 - i)})
		r.observe(sh, protocol.Position{Epoch: 1, Offset: 1})
	}
	for i, sh := range shards {
		if got := r.token(sh).Offset; got != uint64(9-i) {
			t.Errorf("shard %d: offset %d, want %d", i, got, 9-i)
		}
	}
}

func TestSpecsMarkEveryObservedCommand(t *testing.T) {
	p := new(Engine)
	for _, s := range specs {
		if want := p.noticeFor(s.cmd, s.class, pingRequest) != nil || scriptUseOf(s.cmd) != noScripts; s.observed != want {
			t.Errorf("%s: observed is %v, want %v", s.cmd.Full, s.observed, want)
		}
	}
}
