package link

import (
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"syscall"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/reload"
)

// request returns the command with the given name as request 5, in flight, and changed by the words that follow.
func request(t *testing.T, description string) Request {
	words := strings.Fields(description)
	cmd := command.Named(words[0])
	read := cmd.Has(command.ReadOnly)
	r := Request{Cmd: cmd, Number: 5, Commands: 1, Sent: true, Read: read, MayChange: !read, MayKill: true}
	for _, word := range words[1:] {
		switch word {
		case "unsent":
			r.Sent, r.Number = false, 0
		case "pending":
			r.Sent = false
		case "abandoned":
			r.Abandoned = true
		case "own":
			r.Abandoned, r.Own = true, true
		case "local":
			r.Local = true
		case "watched":
			r.Watched = true
		case "followed":
			r.Followed = true
		case "behind":
			r.BehindResent = true
		default:
			t.Fatalf("unknown word %q", word)
		}
	}
	return r
}

// lostNode returns a lost link to a Holdfast master with the run ID "first".
func lostNode(cause Cause) *Lost {
	return &Lost{Link: Open("id", 8, protocol.Position{}), Addr: "a:1", Hello: protocol.HelloReply{RunID: "first"}, Cause: cause, ToMaster: true}
}

func TestDecide(t *testing.T) {
	for _, c := range []struct {
		request              string
		node, redis, refused Outcome // at a Holdfast master, at a plain one, and if nothing was executed
		asks                 bool
	}{
		{"set", Pending, Unknown, Resend, true},
		{"blpop", Pending, Unknown, Resend, true},
		{"get", Pending, Pending, Resend, false},
		{"get followed", Pending, Overwritten, Resend, true},
		{"exec watched", Pending, Unknown, WatchBroken, true},
		{"exec watched unsent", WatchBroken, WatchBroken, WatchBroken, false},
		{"exec watched pending", Resend, Resend, Resend, false},
		{"set unsent", Resend, Resend, Resend, false},
		{"set abandoned", Drop, Drop, Resend, false},
		{"ping local", Resend, Resend, Resend, false},
		{"ping local abandoned", Drop, Drop, Resend, false},
		{"ping own unsent", Drop, Drop, Drop, false},
	} {
		node, redis := lostNode(Closed), &Lost{Cause: Closed, ToMaster: true}
		for l, want := range map[*Lost]Outcome{node: c.node, redis: c.redis, lostNode(NotExecuted): c.refused, lostNode(Reconfigured): c.refused} {
			if got, _ := l.Decide(request(t, c.request), new(Suspicion)); got != want {
				t.Errorf("%s on %+v: outcome %d, want %d", c.request, l, got, want)
			}
		}
		if asks := node.Question() != nil; asks != c.asks || redis.Question() != nil {
			t.Errorf("%s: the next master is asked: %t", c.request, asks)
		}
	}
}

func TestResolve(t *testing.T) {
	stored := func(reply string) map[uint64][]byte { return map[uint64][]byte{5: []byte(reply)} }
	reports := map[string]*protocol.LinkOutcomes{
		"nothing":    nil,
		"too old":    {From: 5},
		"no effect":  {},
		"executed":   {Replies: stored(":1")},
		"too large":  {Replies: stored("")},
		"overtaken":  {Overtaken: stored(":1")},
		"repeatable": {Overtaken: stored(protocol.ReplyRepeatable)},
		"reply lost": {Overtaken: stored(protocol.ReplyLost)},
	}
	for _, c := range []struct {
		request, report string
		want            Outcome
	}{
		{"incr", "executed", Executed},
		{"incr", "no effect", Resend},
		{"incr", "too large", ReplyTooLarge},
		{"incr", "too old", Unknown},
		{"incr", "nothing", Unknown},
		{"incr followed", "no effect", Overwritten},
		{"exec watched", "executed", Executed},
		{"exec watched", "no effect", WatchBroken},
		{"publish", "no effect", Unknown},
		{"acl|setuser", "no effect", Unknown},
		{"migrate", "no effect", Unknown},
		{"get", "nothing", Resend},
		{"get", "too large", Resend},
		{"get followed", "too large", Overwritten},
		{"get followed", "no effect", Overwritten},
		{"get followed", "reply lost", Overwritten},
		{"get followed", "overtaken", Overtaken},
		{"get followed", "repeatable", Overwritten},
		{"get", "repeatable", Resend},
		{"get", "reply lost", Resend},
		{"get behind", "overtaken", Resend},
		{"get behind", "executed", Resend},
		{"incr behind", "executed", Executed},
		{"get followed", "nothing", Overwritten},
	} {
		got, reply, _ := lostNode(Dropped).Resolve(request(t, c.request), new(Suspicion), Report{"next", reports[c.report]})
		if got != c.want || (got == Executed || got == Overtaken) != (string(reply) == ":1") {
			t.Errorf("%s, %s: outcome %d with reply %q, want %d", c.request, c.report, got, reply, c.want)
		}
	}
	if !LeavesTrace(command.Named("publish"), protocol.HelloReply{Capabilities: protocol.CapPipelines}) {
		t.Error("a message that the master has confirmed leaves no trace")
	}
}

func TestSuspicion(t *testing.T) {
	for _, c := range []struct {
		name      string
		cause     Cause
		next      string // the run ID of the next master
		long      uint64
		blocked   bool
		suspectAt int // the loss at which the request is no longer resent; 0 for none
	}{
		{"crashes", Closed, "second", 0, false, 2},
		{"long request", Closed, "second", 5, false, 1},
		{"another long request", Closed, "second", 4, false, 2},
		{"same process", Closed, "first", 5, false, 0},
		{"partitions", TimedOut, "second", 0, false, 0},
		{"switchovers", Dropped, "second", 0, false, 0},
		{"blocked", Closed, "second", 0, true, 0},
	} {
		r, s, at := request(t, "incr"), new(Suspicion), 0
		r.MayKill = !c.blocked
		for loss := 1; loss <= 3 && at == 0; loss++ {
			l := lostNode(c.cause)
			l.Decide(r, s)
			l.NoteLong(protocol.LongRequest{Link: "id", Number: c.long})
			l.NoteLong(protocol.LongRequest{Link: "other", Number: 5})
			if o, _, _ := l.Resolve(r, s, Report{c.next, new(protocol.LinkOutcomes)}); o == Suspected {
				at = loss
			}
		}
		if at != c.suspectAt {
			t.Errorf("%s: suspected at loss %d, want %d", c.name, at, c.suspectAt)
		}
	}
}

func TestReadThatMayHaveCrashedAReplica(t *testing.T) {
	for long, want := range map[uint64]Outcome{0: Resend, 5: Suspected} {
		l := lostNode(Closed)
		l.ToMaster = false
		l.NoteLong(protocol.LongRequest{Link: "id", Number: long})
		if got, _ := l.Decide(request(t, "get"), new(Suspicion)); got != want {
			t.Errorf("long request %d: outcome %d, want %d", long, got, want)
		}
	}
}

func TestSmallReadIsNotSuspectedOfAReplicasDeath(t *testing.T) {
	for name, want := range map[string]uint8{"get": 0, "sinter": 1} {
		l, s, r := lostNode(Closed), new(Suspicion), request(t, "get")
		l.ToMaster, r.Cmd = false, command.Named(name)
		if l.Decide(r, s); s.deadMasters != want {
			t.Errorf("%s is suspected of %d deaths", name, s.deadMasters)
		}
	}
}

func TestLink(t *testing.T) {
	var plain Link
	l, at := Open(NewID(""), 8, protocol.Position{}), protocol.Position{Epoch: 2, Offset: 9}
	if plain.Room(1e6) != math.MaxInt || l.Room(3) != 5 || l.Room(9) != 0 {
		t.Errorf("room for %d, %d and %d requests", plain.Room(1e6), l.Room(3), l.Room(9))
	}
	l.Unchanged(at)
	var s reload.Connection
	l.Save(&s)
	lost := &Lost{Link: Open(s.Link, s.Window, s.UnchangedAt), Hello: protocol.HelloReply{RunID: "first"}, ToMaster: true, Answered: 4}
	lost.Decide(request(t, "set"), new(Suspicion))
	if got, want := *lost.Question(), (protocol.LinkPos{ID: l.id, After: 4, At: at, RunID: "first"}); got != want {
		t.Errorf("after a reload the question is %+v, want %+v", got, want)
	}
}

func TestCauseOf(t *testing.T) {
	timeout := fmt.Errorf("read: %w", os.NewSyscallError("read", syscall.ETIMEDOUT))
	for err, want := range map[error]Cause{nil: Closed, syscall.ECONNRESET: Closed, errors.New("bad record"): Closed, timeout: TimedOut} {
		if got := CauseOf(err); got != want {
			t.Errorf("%v: cause %d, want %d", err, got, want)
		}
	}
}
