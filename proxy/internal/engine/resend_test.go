package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/multi"
)

// sentBy appends requests of c to q, as sent.
func sentBy(q *fifo, c *client, requests ...string) {
	for _, request := range requests {
		frame := resp.AppendCommand(nil, strings.Fields(request)...)
		e := entry{client: c, cmd: command.Find(argumentsOf(frame)), repliesLeft: 1}
		if e.cmd.Has(command.ReadOnly) {
			e.kind = kindRead
		}
		q.push(e, frame)
	}
	q.markSent(len(requests))
}

func requestsOf(q fifo) (requests []string) {
	q.each(func(_ *entry, frame []byte, _ bool) {
		requests = append(requests, strings.Join(copyArgs(argumentsOf(frame)), " "))
	})
	return requests
}

func TestRefusedReadIsNotResentBehindItsClientsWrite(t *testing.T) {
	for executesLater, want := range map[bool][]link.Outcome{
		true:  {link.Resend, link.Overwritten, link.Overwritten, link.Resend, link.Resend},
		false: slices.Repeat([]link.Outcome{link.Resend}, 5),
	} {
		var q fifo
		c := &client{}
		sentBy(&q, &client{}, "GET answered", "GET k")
		sentBy(&q, c, "GET k", "GET other", "SET k 1", "GET k")
		q.pop()
		r := newResend("", &q, executesLater)
		var got []link.Outcome
		for q.len() > 0 {
			got = append(got, r.outcome(&q))
			r.replaceHead(&q, *q.peek(), q.firstFrame())
		}
		if !slices.Equal(got, want) {
			t.Errorf("later writes are executed: %t: outcomes %v, want %v", executesLater, got, want)
		}
	}
}

func TestTransactionIsRefusedWithItsLastReply(t *testing.T) {
	var q fifo
	sentBy(&q, &client{}, "EXEC")
	e := q.peek()
	e.repliesLeft, e.extra = 2, &extra{lastOnly: true, replies: 3, exec: multi.Exec{Watched: true}} // MULTI has been answered
	if e.refuse() || !e.extra.refused || !e.refuse() || e.extra.refused || e.repliesLeft != 3 {
		t.Errorf("%d replies are left of %+v", e.repliesLeft, e.extra)
	}
	if o := newResend("", &q, false).outcome(&q); o != link.WatchBroken {
		t.Errorf("an EXEC after WATCH has outcome %d", o)
	}
}

func TestResendKeepsTheOrderOfEachClient(t *testing.T) {
	var q fifo
	var r *resend
	a, b := &client{}, &client{}
	if r.has(a) || requestsOf(r.take()) != nil || requestsOf(r.keepOnly(a)) != nil {
		t.Error("a connection without a refusal has requests to resend")
	}
	sentBy(&q, a, "SET a 1")
	sentBy(&q, b, "SET b 1")
	sentBy(&q, a, "GET a")
	for r = newResend("", &q, false); q.len() > 0; {
		r.replaceHead(&q, *q.peek(), q.firstFrame())
	}
	if others := requestsOf(r.keepOnly(a)); !slices.Equal(others, []string{"SET b 1"}) || !r.has(a) || r.has(b) {
		t.Errorf("the other clients have %q", others)
	}
	if own := requestsOf(r.take()); !slices.Equal(own, []string{"SET a 1", "GET a"}) || r.has(a) {
		t.Errorf("the client has %q", own)
	}
}

func TestRefusedRequestFailsOnceALaterWriteHasRun(t *testing.T) {
	for _, x := range []struct {
		refusal, write, reply string
		fails                 bool
	}{
		{"-LOADING ", "SET k 1", "+OK", true},
		{"-LOADING ", "INCR k", "-ERR", false},
		{"-LOADING ", "EVAL s 0", "-ERR", true},
		{"-LOADING ", "CONFIG SET hz 20", "+OK", false},
		{"-MASTERDOWN ", "SET other 1", "+OK", true},
		{"-MASTERDOWN ", "EVAL s 0", ":1", false},
	} {
		nq, c := &nodeQueue{loop: &loop{engine: &Engine{clock: newClock()}}}, &client{}
		qc := &queueConn{nodeQueue: nq, shard: &shard{loop: nq.loop}}
		sentBy(&nq.fifo, &client{}, "GET k")
		sentBy(&nq.fifo, c, "GET k", "SET k 0", "BLPOP k 0", "XREAD BLOCK 0 STREAMS k 0", x.write, "GET k")
		nq.fifo.at(2).kind, nq.fifo.at(3).kind, nq.fifo.at(4).kind = kindWrite, kindBlocking, kindBlocking
		nq.fifo.at(3).extra, nq.fifo.at(4).extra = new(extra), new(extra)
		for range 5 {
			qc.takeRefusal([]byte(x.refusal + "\r\n"))
		}
		nq.fifo.peek().kind = kindWrite
		qc.holdBackReply([]byte(x.reply + "\r\n"))
		qc.holdBackReply([]byte("$-1\r\n"))
		var failed []bool
		qc.resend.requests.each(func(e *entry, _ []byte, _ bool) {
			failed = append(failed, e.kind == kindLocalReply && strings.HasPrefix(string(e.localReply()), "-UNKNOWN "))
		})
		if !slices.Equal(failed, []bool{false, x.fails, x.fails, x.fails, x.fails, false, false}) {
			t.Errorf("%+v: failed requests: %v", x, failed)
		}
	}
}

func TestSettingsAreNotReadAgainBehindATransactionThatChangesThem(t *testing.T) {
	for _, changes := range []bool{false, true} {
		var q fifo
		sentBy(&q, &client{}, "CONFIG GET maxmemory", "EXEC")
		q.at(1).kind, q.at(1).extra = kindWrite, &extra{exec: multi.Exec{Administers: changes}}
		if laterWritesIn(&q, ifSent).follow(q.peek(), 1) != changes {
			t.Errorf("wrong decision if the transaction changes settings: %t", changes)
		}
	}
}

func TestSettingsAreNotReadAgainBehindAChangeThatLeavesNoTrace(t *testing.T) {
	var q fifo
	sentBy(&q, &client{}, "GET k", "CONFIG GET loglevel", "CONFIG SET loglevel debug")
	q.at(2).kind = kindWrite
	later := laterWritesIn(&q, func(*entry, bool) bool { return false })
	if data, settings := later.follow(q.at(0), 1), later.follow(q.at(1), 2); data || !settings {
		t.Errorf("GET fails: %t; CONFIG GET fails: %t", data, settings)
	}
}
