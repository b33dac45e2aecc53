package backend_test

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// A request that needs more memory than there is gets refused and changes nothing. Smaller requests
// still work.
func TestWhatTheMachineCannotHoldIsRefused(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	p := beginWithin(t, 48*mb, t.TempDir())
	p.must(fmt.Sprintf("SETRANGE large %d x", 20*mb))
	p.must("SET small value")
	p.must(fmt.Sprintf("SETRANGE one %d x", mb/2))
	p.must("RPUSH list large one")
	fill := `for i = 1, 2e5 do redis.call('sadd', 'set', 'a member with a long name, number ' .. i) end`
	if _, err := ask(t, p.data, "EVAL", fill, "0"); err != nil {
		t.Fatal(err)
	}
	p.must("DEBUG SET-ACTIVE-EXPIRE 0")
	before := p.must("DEBUG DIGEST").Text
	for _, words := range [][]string{
		{"SETRANGE", "new", fmt.Sprint(400 * mb), "x"},
		{"SETBIT", "new", fmt.Sprint(3 << 30), "1"},
		{"BITFIELD", "new", "SET", "u8", fmt.Sprint(3 << 30), "1"},
		{"BITOP", "NOT", "new", "large"},
		{"COPY", "large", "new"},
		{"GETDEL", "large"},
		{"GETSET", "large", "x"},
		{"SET", "large", "x", "GET"},
		{"MGET", "large", "large", "large"},
		{"GETRANGE", "large", "0", "-1"},
		{"SORT", "list", "BY", "nosort", "GET", "*", "GET", "*", "GET", "*"},
		{"SORT", "list", "BY", "nosort", "GET", "*", "GET", "*", "GET", "*", "STORE", "new"},
		{"SUNIONSTORE", "new", "set"},
		{"ZUNIONSTORE", "new", "1", "set"},
		{"SPOP", "set", "199999"},
		{"SRANDMEMBER", "set", "-100000000"},
		{"DUMP", "large"},
		{"DEBUG", "POPULATE", "100000000"},
		{"EVAL", "return redis.call('get', 'large') .. redis.call('get', 'large')", "0"},
	} {
		if v, err := ask(t, p.data, words...); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
			t.Errorf("%.60q: %.60q %v", words, v.Text, err)
		}
	}
	if after := p.must("DEBUG DIGEST").Text; after != before {
		t.Error("a command that was refused has changed the data")
	}
	for _, line := range []string{"GET small", "SET small other", "SADD set one more", "GET one", "DEL large"} {
		p.must(line)
	}
	testkit.Eventually(t, "the memory of what was deleted can be used", func() bool {
		_, err := ask(t, p.data, "SETRANGE", "new", fmt.Sprint(20*mb), "x")
		return err == nil
	})
}

// A script ends when it needs too much memory, whatever uses it, and even if the script catches
// errors. Nothing of the script stays in memory.
func TestScriptsEndWhereMemoryDoes(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	p := beginWithin(t, 48*mb, t.TempDir())
	for name, source := range map[string]string{
		"texts":       `local t = {} while true do pcall(function() t[#t + 1] = string.rep('x', 1e6) end) end`,
		"numbers":     `local t = {} for i = 1, 1e9 do t[i] = i end`,
		"reply":       `local s, t = string.rep('x', 1e6), {} for i = 1, 500 do t[i] = s end return t`,
		"what it set": `for i = 1, 1e9 do redis.call('set', i, string.rep('x', 1e5)) end`,
	} {
		_, err := ask(t, p.data, "EVAL", source, "0")
		if err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
			t.Errorf("%s: %v", name, err)
		}
		p.must("FLUSHALL")
		testkit.Eventually(t, "the memory of "+name+" can be used", func() bool {
			_, err := ask(t, p.data, "EVAL", "return #string.rep('x', 1e7)", "0")
			return err == nil
		})
	}
}

// The earlier writes of such a script stay, on replicas too, as after any other error.
func TestScriptThatWroteBeforeItEnded(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	m := beginWithin(t, 64*mb, t.TempDir())
	r := begin(t, t.TempDir())
	r.follows(m)
	source := `redis.call('set', 'key', 'written') local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e6) end redis.call('set', 'key', 'never')`
	if _, err := ask(t, m.data, "EVAL", source, "0"); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the replica has it", func() bool { return r.must("GET key").Text == "written" })
	if v := m.must("GET key").Text; v != "written" {
		t.Errorf("the master has %q", v)
	}
}

// A request that is too large gets its error once it has arrived completely. The requests around it
// are executed.
func TestRequestThatIsTooLargeIsPassedOver(t *testing.T) {
	if ranInSubprocess(t) {
		return
	}
	p := beginWithin(t, 32*mb, t.TempDir())
	w := p.wire()
	const size = 16 * mb
	large := func() { // in pieces, because the test uses memory of the same process
		w.send(fmt.Sprintf("$%d\r\n", size))
		for piece, sent := strings.Repeat("x", mb), 0; sent < size; sent += mb {
			w.send(piece)
		}
		w.send("\r\n")
	}
	w.command("INCR n", "SET k v", "INCR n")
	w.send("*5\r\n$4\r\nMSET\r\n$1\r\nk\r\n")
	large()
	w.send("$1\r\nn\r\n")
	large()
	w.command("INCR n", "GET k")
	w.expect(":1\r\n+OK\r\n:2\r\n-OOM ")
	w.Through("\n")
	w.expect(":3\r\n$1\r\nv\r\n")
	w.command("MULTI", "INCR n")
	w.expect("+OK\r\n+QUEUED\r\n")
	w.send("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n")
	large()
	w.expect("-OOM ")
	w.Through("\n")
	w.command("EXEC")
	w.expect("-EXECABORT ")
}

// A client that leaves replies unread until there is no memory left is closed, and no other client
// is.
func TestUnreadRepliesEndTheirClient(t *testing.T) {
	testkit.Long(t)
	if ranInSubprocess(t) {
		return
	}
	p := beginWithin(t, 32*mb, t.TempDir())
	p.must(fmt.Sprintf("SETRANGE key %d x", 100<<10))
	w := p.wire()
	requests := strings.Repeat("GET key\r\n", 100)
	testkit.Eventually(t, "the reader is closed", func() bool {
		_, err := w.Write([]byte(requests))
		return err != nil
	})
	testkit.Eventually(t, "its memory can be used", func() bool {
		_, err := ask(t, p.data, "SET", "other", "value")
		return err == nil
	})
	if infoInt(t, p, "evicted_clients") != 1 {
		t.Error("no client was evicted, or several")
	}
}

// A replica does not build the long replies to its master's commands. Like the master, it remembers
// only that they were too long.
func TestReplicaBuildsNoLongReplies(t *testing.T) {
	testkit.Long(t)
	if ranInSubprocess(t) {
		return
	}
	m := begin(t, t.TempDir())
	r := beginWithin(t, 96*mb, t.TempDir())
	r.follows(m)
	for range 40 {
		if _, err := ask(t, m.data, "RPUSH", "list", strings.Repeat("x", mb)); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the replica has the list", func() bool { return r.must("LLEN list").Int == 40 })
	if _, err := ask(t, m.data, "LPOP", "list", "39"); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the replica has popped", func() bool { return r.must("LLEN list").Int == 1 })
	if n := r.node.ReplayedReply(); n > 2*mb || n <= 64<<10 {
		t.Errorf("its reply has %d bytes", n)
	}
}

// If the machine of a replica cannot hold the master's data beside its own, the replica keeps its
// data, logs the reason and continues serving.
func TestResyncThatDoesNotFitLeavesTheReplicaItsData(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	m := begin(t, t.TempDir())
	m.must(fmt.Sprintf("SETRANGE large %d x", 64*mb))
	r := beginWithin(t, 24*mb, t.TempDir())
	r.must("SET own value")
	host, port, _ := net.SplitHostPort(m.addr())
	r.must("REPLICAOF " + host + " " + port)
	testkit.Eventually(t, "the link says why it is down", func() bool {
		return strings.Contains(r.node.LinkError(), "needs more memory than there is")
	})
	if v := r.must("GET own").Text; v != "value" {
		t.Errorf("the replica has %q", v)
	}
}

// A node whose file does not fit into memory ends with the reason, before the kernel kills it
// without one.
func TestStartThatDoesNotFitSaysSo(t *testing.T) {
	testkit.Slow(t)
	if ranInSubprocess(t) {
		return
	}
	dir := t.TempDir()
	p := begin(t, dir)
	p.must(fmt.Sprintf("SETRANGE large %d x", 64*mb))
	p.must("SAVE")
	p.stop()
	n := newWithin(t, 24*mb, dir)
	if err := n.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "needs more memory than there is") {
		t.Errorf("it ended with %v", err)
	}
}
