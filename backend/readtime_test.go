package backend_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

func (p *process) freshLink(id string) *wire {
	return p.greeted("HOLDFAST HELLO 1 PROXY\r\nHOLDFAST LINK " + id + " FRESH")
}

// deserted returns a master whose only holder has sealed the next epoch.
func deserted(t *testing.T) *process {
	all := found(t, 2, 1, "--repl-ping-replica-period", "3600")
	all[0].must("SET a 1")
	all[0].must("SCRIPT LOAD return(1)") // a new script is a write
	all[1].group("", "SEAL g 2")
	return all[0]
}

func TestFreshRepliesNeedReadTime(t *testing.T) {
	t.Parallel()
	m := deserted(t)
	m.keepPipelinesWhole()
	replies := map[*wire]string{}
	for id, x := range []struct{ request, reply string }{
		{"GET a", "$1\r\n1\r\n"},
		{"DBSIZE", ":1\r\n"},
		{"HOLDFAST HEAD", "*2\r\n"},
		{"EVAL_RO return(1) 0", ":1\r\n"},
		{"MULTI\r\nGET a\r\nEXEC", "+OK\r\n+QUEUED\r\n*1\r\n$1\r\n1\r\n"},
		{"WATCH a\r\nMULTI\r\nEXEC", "+OK\r\n+OK\r\n*0\r\n"},
		{"BLPOP nosuch 0.01", "*-1\r\n"},
	} {
		w, before := m.freshLink(strings.Repeat("a", id+1)), m.offset()
		w.command(x.request)
		testkit.Eventually(t, x.request+" asks for a proof", func() bool { return m.offset() > before })
		if early := w.early(); early != "" {
			t.Fatalf("%s was answered %q without a proof", x.request, early)
		}
		replies[w] = x.reply
	}
	free, session := m.freshLink("b"), m.greeted("HOLDFAST HELLO 1 PROXY")
	free.command("ECHO x", "SETRANGE "+protocol.ProbeKey+` 0 ""`)
	free.expectReplies("$1\r\nx\r\n:0\r\n")
	session.command("GET a")
	session.expectReplies("$1\r\n1\r\n")

	m.lease(1, time.Hour) // the sentinels would not wait for its end
	for w := range replies {
		if early := w.early(); early != "" {
			t.Fatalf("%q was answered under a long lease", early)
		}
	}
	m.lease(1, protocol.MaxReadLease)
	for w, reply := range replies {
		w.expectReplies(reply)
	}
}

// The read before it leaves the batch waiting only for a proof when the script pauses.
func TestWriteOfASlowScriptWaitsForItsHolders(t *testing.T) {
	t.Parallel()
	const script = `"for i = 1, 10000000 do end return redis.call('INCR', 'a')"`
	all := found(t, 2, 1, "--repl-ping-replica-period", "3600", "--busy-reply-threshold", "1")
	m, loader := all[0], all[0].wire()
	m.keepPipelinesWhole()
	m.must("SET a 1")
	loader.command("SCRIPT LOAD " + script) // a new script is a write
	loader.expect("$40\r\n")
	all[1].group("", "SEAL g 2")
	offset := func() int { // INFO would get -BUSY
		n, _ := strconv.Atoi(m.fact("g 1 1 1", "offset"))
		return n
	}
	w, before := m.freshLink("a"), offset()
	w.command("GET a\r\nEVAL " + script + " 0")
	testkit.Eventually(t, "the read asks for a proof", func() bool { return offset() > before })
	testkit.Eventually(t, "the script has written within the read time", func() bool {
		m.lease(1, protocol.MaxReadLease)
		return offset() > before+2*emptyRecord
	})
	m.lease(1, protocol.MaxReadLease)
	for early := w.early(); early != ""; early = w.early() {
		if strings.HasSuffix(frames.ReplaceAllString(early, ""), ":2\r\n") {
			t.Fatalf("the write was acknowledged without a holder: %q", early)
		}
	}
}

func TestReadLeaseNeedsReadTime(t *testing.T) {
	t.Parallel()
	m := deserted(t)
	testkit.Eventually(t, "the replica has left", m.node.Feeds.AllowLease)
	w, before := m.greeted("HOLDFAST HELLO 1 PROXY"), m.offset()
	m.node.SkipLeaseQuiet()
	w.command("HOLDFAST LEASE a")
	testkit.Eventually(t, "the grant asks for a proof", func() bool { return m.offset() > before })
	w.silent()
	m.lease(1, protocol.MaxReadLease)
	w.expectReplies("*3\r\n")
}

// One proof serves many reads, even without replicas, but not beyond DRAIN.
func TestReadTimeLastsUntilDrain(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1, "--repl-ping-replica-period", "3600")
	m := all[0]
	m.node.StretchReadLease()
	w := m.freshLink("a")
	w.command("GET a")
	w.expectReplies("$-1\r\n")
	all[1].group("", "SEAL g 2")
	before := m.offset()
	w.command("GET a")
	w.expectReplies("$-1\r\n")
	if after := m.offset(); after != before {
		t.Errorf("a read within the read time has added %d bytes to the stream", after-before)
	}
	m.group("", "DRAIN g 1")
	w.command("GET a")
	w.expectReplies(">3\r\n+hfx\r\n+READONLY\r\n")
}

func TestFreshReadsWithoutAcknowledgements(t *testing.T) {
	t.Parallel()
	m := found(t, 2, 0)[0]
	w := m.freshLink("a")
	w.command("GET a")
	w.silent()
	m.lease(1, time.Hour)
	w.expectReplies("$-1\r\n")

	w = found(t, 1, 0)[0].freshLink("a") // nothing can replace it
	w.command("GET a")
	w.expectReplies("$-1\r\n")
}

func TestSealSaysHowLongTheReplicaWasQuiet(t *testing.T) {
	t.Parallel()
	all := found(t, 2, 1)
	m, r := all[0], all[1]
	r.group("", strings.Join(protocol.DeclareArgs()[1:], " "))
	quiet := func() time.Duration {
		reply, _ := protocol.ParseSealReply(r.group("", "SEAL g 2"))
		return reply.Quiet
	}
	before := time.Now()
	m.must("SET a 1")
	if got := quiet(); got > time.Since(before) {
		t.Errorf("the replica claims %v without input", got)
	}
	testkit.Eventually(t, "the time grows", func() bool { return quiet() >= 20*time.Millisecond })
}
