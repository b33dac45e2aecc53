package backend_test

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

const (
	snapshotEnd   = "\xff\x00\x00\x00\x00\x00\x00\x00\x00" // without a checksum
	emptySnapshot = "REDIS0010" + snapshotEnd
)

// scriptedMaster plays a Redis that answers every PSYNC with the same snapshot.
type scriptedMaster struct {
	t        *testing.T
	port     int
	snapshot string

	mu      sync.Mutex
	conn    net.Conn
	syncs   []time.Time
	psync   string // arguments of the last one
	version string // what the replica has reported with REPLCONF version
	acked   int    // the highest offset ever
	down    bool   // it refuses PSYNC
	hello   string // its reply to REPLCONF holdfast, which makes it a Holdfast node; may be empty
	next    string // it accepts a partial resync, and streams this; "": it accepts none
}

func newScriptedMaster(t *testing.T, snapshot string) *scriptedMaster {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	m := &scriptedMaster{t: t, port: ln.Addr().(*net.TCPAddr).Port, snapshot: snapshot}
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			m.serve(conn)
		}
	}()
	return m
}

func (m *scriptedMaster) serve(conn net.Conn) {
	defer conn.Close()
	var parser resp.Requests
	for in, buf := []byte(nil), make([]byte, 1024); ; {
		args, size, err := parser.Next(in)
		if in = in[size:]; len(args) > 0 {
			m.locked(func() { m.answer(conn, args) })
		}
		if size == 0 && err == nil {
			size, err = conn.Read(buf)
			in = append(in, buf[:size]...)
		}
		if err != nil {
			return
		}
	}
}

func (m *scriptedMaster) answer(conn net.Conn, args [][]byte) {
	switch {
	case string(args[0]) == "PSYNC":
		m.conn, m.syncs, m.psync = conn, append(m.syncs, time.Now()), fmt.Sprintf("%s %s", args[1], args[2])
		if m.down {
			fmt.Fprint(conn, "-LOADING\r\n")
			return
		}
		if m.next != "" && string(args[1]) != "?" {
			fmt.Fprint(conn, "+CONTINUE\r\n", m.next)
			return
		}
		fmt.Fprintf(conn, "+FULLRESYNC %s 0\r\n$%d\r\n%s", strings.Repeat("a", 40), len(m.snapshot), m.snapshot)
	case len(args) > 2 && string(args[1]) == "holdfast" && m.hello != "":
		fmt.Fprint(conn, m.hello)
	case len(args) > 2 && string(args[1]) == "version":
		m.version = string(args[2])
		fmt.Fprint(conn, "+OK\r\n")
	case len(args) > 2 && string(args[1]) == "ACK":
		offset, _ := strconv.Atoi(string(args[2]))
		m.acked = max(m.acked, offset)
	case len(args) > 1 && (string(args[1]) == "READS" || string(args[1]) == "READING"):
		// The replica sends these beside its acknowledgements. A reply would end up in its stream.
	default:
		fmt.Fprint(conn, "+OK\r\n")
	}
}

func (m *scriptedMaster) locked(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *scriptedMaster) await(what string, holds func() bool) {
	m.t.Helper()
	testkit.Eventually(m.t, what, func() (ok bool) { m.locked(func() { ok = holds() }); return ok })
}

// send streams commands, which semicolons separate, asks for an acknowledgement, and refuses PSYNC from
// then on. It returns the number of bytes.
func (m *scriptedMaster) send(commands string) int {
	var out []byte
	for line := range strings.SplitSeq(commands+"; REPLCONF GETACK *", ";") {
		out = resp.AppendCommand(out, strings.Fields(line)...)
	}
	m.locked(func() { m.down = true; _, _ = m.conn.Write(out) })
	return len(out)
}

// checkBackoff waits for the second PSYNC, which must not come at once.
func (m *scriptedMaster) checkBackoff() {
	m.t.Helper()
	m.await("the replica asks again", func() bool { return len(m.syncs) > 1 })
	m.locked(func() {
		if pause := m.syncs[1].Sub(m.syncs[0]); pause < time.Second {
			m.t.Errorf("the replica asked again after %v", pause)
		}
	})
}

// replica starts a replica that has acknowledged "SET key 1", and returns its offset.
func (m *scriptedMaster) replica(flags ...string) (r *process, offset int) {
	r = begin(m.t, m.t.TempDir(), append(flags, "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))...)
	r.awaitReport("master_link_status:up")
	offset = m.send("SET key 1")
	m.await("the write is acknowledged", func() bool { return m.acked == offset })
	return r, offset
}

func TestReplicaNeverConfirmsWhatItCouldNotApply(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var checks []func() // after the backoff, which all replicas wait for together
	for commands, reason := range map[string]string{
		"HSETLATER h a 2.5":                  "HSETLATER",
		"FUNCTION LATER":                     "FUNCTION",
		"DEL":                                "DEL",
		"SUBSCRIBE channel":                  "SUBSCRIBE",
		"SET key 2 LATER":                    "syntax error",
		"LPUSH key a":                        "WRONGTYPE",
		"RESTORE other 0 payload":            "RESTORE",
		"EVAL redis.call('later') 0":         "EVAL",
		"MULTI; INCR key; LATER; EXEC":       "LATER",
		"MULTI; INCR key; SADD key a; EXEC":  "WRONGTYPE",
		"MULTI; SELECT 99; SET key 2; EXEC ": "database 99",
	} {
		m := newScriptedMaster(t, emptySnapshot)
		r, good := m.replica()
		sub := begin(t, t.TempDir())
		sub.follows(r)
		m.send(commands + "; SET after 1")
		r.awaitReport(reason)
		sub.awaitReport("master_link_status:down")
		if sub.offset() != good || r.offset() != good || r.info("slave_priority") != "0" {
			t.Errorf("%s: offsets %d and %d, want %d; priority %s", commands, r.offset(), sub.offset(), good, r.info("slave_priority"))
		}
		if v, err := ask(t, r.data, "GET", "key"); err == nil && v.Text != "1" {
			t.Errorf("%s: a client reads %q", commands, v.Text)
		}
		r.refusesProxy()
		m.locked(func() { m.down = false })
		checks = append(checks, func() {
			m.checkBackoff()
			r.awaitReport("master_link_status:up")
			m.locked(func() {
				if m.acked != good || m.psync != "? -1" || r.info("slave_priority") == "0" {
					t.Errorf("%s: acknowledged %d, want %d; PSYNC %s", commands, m.acked, good, m.psync)
				}
			})
		})
	}
	for _, check := range checks {
		check()
	}
}

// refusesProxy checks that a read on a proxy's connection is refused.
func (p *process) refusesProxy() {
	p.t.Helper()
	w := p.wire()
	w.command(strings.Join(protocol.HelloArgs(true, false), " "), "GET key")
	_ = w.SetReadDeadline(time.Now().Add(patience))
	for got, buf := "", make([]byte, 1024); !strings.Contains(got, "MASTERDOWN"); {
		n, err := w.Read(buf)
		if got += string(buf[:n]); err != nil {
			p.t.Fatalf("a proxy got %q: %v", got, err)
		}
	}
}

// A replica that has no memory for a unit stops before it.
func TestReplicaWithoutMemoryForTheStream(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	m := newScriptedMaster(t, emptySnapshot)
	r := beginWithin(t, 16*mb, t.TempDir(), "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))
	r.awaitReport("master_link_status:up")
	m.locked(func() {
		m.down = true
		fmt.Fprintf(m.conn, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s", 400*mb, make([]byte, mb))
	})
	r.awaitReport("needs more memory than there is")
	r.refusesProxy()
}

// The files of an unfit node never have half a unit, or a position beyond their data.
func TestUnfitNodeRestartsFromCorrectFiles(t *testing.T) {
	withAndWithoutLog(t, func(t *testing.T, appendOnly string) {
		m, flags := newScriptedMaster(t, emptySnapshot), []string{"--save", "3600 1", "--appendonly", appendOnly}
		r, good := m.replica(flags...)
		if appendOnly == "yes" {
			r.awaitNewBase()
		}
		r.must("SAVE")
		m.send("MULTI; INCR key; LATER; EXEC")
		r.awaitReport("LATER")
		r.stop()
		r = managedOn(t, aof.OS, r.dir, append(flags, "--managed", "no", "--replicaof", fmt.Sprint("127.0.0.1 ", m.port))...)
		if got := r.must("GET key").Text; got != "1" || r.offset() != good {
			t.Errorf("it has %q at offset %d, want 1 at %d", got, r.offset(), good)
		}
	})
}

func TestPropagationErrorsCanBeIgnored(t *testing.T) {
	t.Parallel()
	m, flags := newScriptedMaster(t, emptySnapshot), []string{"--propagation-error-behavior", "ignore", "--appendonly", "yes"}
	r, offset := m.replica(flags...)
	r.awaitNewBase()
	offset += m.send("LATER; LPUSH key a; INCR key")
	m.await("everything is acknowledged", func() bool { return m.acked == offset })
	r.stop()
	if got := managedOn(t, aof.OS, r.dir, append(flags, "--managed", "no")...).must("GET key").Text; got != "2" {
		t.Errorf("after a restart it has %q", got)
	}
}

// An operator can still promote an unfit node outside a group. Its history is then its own.
func TestOperatorPromotesUnfitNode(t *testing.T) {
	t.Parallel()
	m := newScriptedMaster(t, emptySnapshot)
	r, _ := m.replica()
	id := r.info("master_replid")
	m.send("LATER")
	r.awaitReport("LATER")
	r.must("REPLICAOF NO ONE")
	r.must("SAVE")
	if r.must("INCR key").Int != 2 || r.info("master_replid2") == id {
		t.Errorf("second id %s", r.info("master_replid2"))
	}
}

// Neither a released sentinel nor a current one can make an unfit node the master.
func TestUnfitNodeCannotBeChosen(t *testing.T) {
	t.Parallel()
	m, r := managedOn(t, aof.OS, t.TempDir()), managedOn(t, aof.OS, t.TempDir(), "--replica-read-only", "no")
	m.leadAlone(1)
	r.followIn(1, m)
	r.awaitCopyOf(m)
	m.must("CONFIG SET repl-diskless-sync-delay 3600")
	name := r.incarnation()
	r.must("LPUSH key local")
	m.must("INCR key")
	r.awaitReport("WRONGTYPE")
	r.refusesRead("MASTERDOWN")
	r.group("ERR this node needs a full resync", "SEAL g 2")
	if got := r.fact("g 1 2 0", "priority"); got != "0" {
		t.Errorf("a released sentinel sees priority %s", got)
	}
	r.asCurrentSentinel()
	sealed := r.sealFor(2)
	if sealed.CanLead() || sealed.Incarnation != name {
		t.Errorf("sealed as %+v", sealed)
	}
	r.group("NOTMASTER", "PROMOTE g 2 "+sealed.RunID+" 2 0")
	m.must("CONFIG SET repl-diskless-sync-delay 0")
	m.leadAlone(3)
	r.followIn(3, m)
	if r.awaitCopyOf(m); !r.sealFor(4).CanLead() {
		t.Error("it is unfit after a full resync")
	}
}
