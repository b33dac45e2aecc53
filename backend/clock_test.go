package backend_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// wantMinutesLeft checks by every kind of read that the key k and the field f of h live for about that long.
func (p *process) wantMinutesLeft(minutes int64) {
	p.t.Helper()
	field := p.must("HTTL h FIELDS 1 f").Elems[0].Int
	for read, left := range map[string]int64{"TTL": p.must("TTL k").Int, "HTTL": field, "a script": p.must("EVAL_RO return(redis.call('TTL','k')) 0").Int} {
		if left <= (minutes-5)*60 || left > (minutes+5)*60 {
			p.t.Errorf("%s at %s: %d seconds, want %d minutes", read, p.addr(), left, minutes)
		}
	}
	if got := fmt.Sprint(p.must("MGET k gone").Strings(), p.must("HGETALL h").Strings()); got != "[v ] [f v]" {
		p.t.Errorf("%s shows %s, want the live key and field only", p.addr(), got)
	}
}

func TestReplicaJudgesExpiriesByTheClockOfItsMaster(t *testing.T) {
	t.Parallel()
	for way, ahead := range map[string]time.Duration{"ahead of": 5 * time.Hour, "behind": -5 * time.Hour} {
		began := time.Now()
		there := began.Add(-ahead).UnixMilli()
		past, future := there-time.Hour.Milliseconds(), there+time.Hour.Milliseconds()
		m := newScriptedMaster(t, emptySnapshot)
		m.locked(func() { m.hello = fmt.Sprintf("+HOLDFAST 1 run-id m clock m:%d:0\r\n", there) })
		r := begin(t, t.TempDir(), "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))
		r.inSync()
		sent := m.send(fmt.Sprintf("SET k v PXAT %[1]d; SET gone v PXAT %[2]d; HSET h f v gone v; "+
			"HPEXPIREAT h %[1]d FIELDS 1 f; HPEXPIREAT h %[2]d FIELDS 1 gone", future, past))
		m.await("the writes are acknowledged", func() bool { return m.acked == sent })
		r.wantMinutesLeft(60)
		r.awaitReport(way + " its master's")
		if !vitalsOf(r).ClockSkewed {
			t.Error("the replica does not tell the sentinels that its clock differs")
		}

		sub := begin(t, t.TempDir())
		sub.follows(r) // through a snapshot, of which neither end may drop what its own clock takes for expired
		sub.wantMinutesLeft(60)
		r.must("DEBUG RELOAD")
		r.wantMinutesLeft(60)

		steady := time.Since(began).Milliseconds() + 2 // later than the sub-replica's handshake, however times are rounded
		sent += m.send(fmt.Sprintf("PING hf:clock:m:%d:%d", there+steady+30*time.Minute.Milliseconds(), steady))
		testkit.Eventually(t, "the sub-replica has the record", func() bool { return sub.offset() == sent })
		r.wantMinutesLeft(30)
		sub.wantMinutesLeft(30)

		if !r.must("XREAD BLOCK 1 STREAMS none $").Null {
			t.Error("a blocked read has not timed out")
		}
		r.must("REPLICAOF NO ONE")
		if r.must("SET own v EX 3600"); r.must("EXPIRETIME own").Int < time.Now().Unix() || vitalsOf(r).ClockSkewed {
			t.Error("the promoted node does not use its own clock")
		}
	}
}

func TestMasterTellsItsTimeOnlyWhileAllReplicasKnowTheRecord(t *testing.T) {
	t.Parallel()
	m := begin(t, t.TempDir(), "--repl-ping-replica-period", "1")
	attach := func(options string, told bool) *wire {
		w := m.wire()
		w.command("REPLCONF holdfast 1 " + options)
		if reply := w.Through("\r\n"); strings.Contains(reply, " clock "+m.runID()) != told {
			t.Errorf("a replica with %q gets %q", options, reply)
		}
		w.command("PSYNC ? -1")
		w.Through("+FULLRESYNC")
		return w
	}
	attach("run-id new capa clock", true).Through("hf:clock:" + m.runID())
	attach("run-id old capa fieldexpiry", false).Through("*1\r\n$4\r\nPING\r\n")
}

// A replica's handshake may begin just before its master is promoted.
func TestSealedNodeTellsItsOwnTime(t *testing.T) {
	t.Parallel()
	sealed := found(t, 2, 1)[1]
	sealed.group("", "SEAL g 2")
	w := sealed.wire()
	w.command("REPLCONF holdfast 1 capa clock")
	if reply := w.Through("\r\n"); !strings.Contains(reply, " clock "+sealed.runID()) {
		t.Errorf("the reply is %q, so the replica would ignore this node's later readings", reply)
	}
}
