package backend_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// passer is a sentinel for nodes that introduce themselves. It answers each introduction with its
// next reply, and repeats the last one.
type passer struct {
	addr string
	came chan []string // the arguments of each HOLDFAST INTRODUCE
}

func newPasser(t *testing.T, replies ...string) *passer {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &passer{addr: ln.Addr().String(), came: make(chan []string, 100)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ; i++ {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			if words := request(c); len(words) > 2 {
				p.came <- words[2:]
				fmt.Fprintf(c, "%s\r\n", replies[min(i, len(replies)-1)])
			}
			c.Close()
		}
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	return p
}

func request(c net.Conn) (words []string) {
	var in resp.Requests
	var buf []byte
	chunk := make([]byte, 4096)
	c.SetDeadline(time.Now().Add(patience))
	for {
		args, n, err := in.Next(buf)
		if n > 0 || err != nil {
			for _, a := range args {
				words = append(words, string(a))
			}
			return words
		}
		got, err := c.Read(chunk)
		if err != nil {
			return nil
		}
		buf = append(buf, chunk[:got]...)
	}
}

// next returns the next introduction: node id, run id, address, control port, and proofs.
func (p *passer) next(t *testing.T) []string {
	t.Helper()
	select {
	case words := <-p.came:
		if len(words) < 5 {
			t.Fatalf("introduced with %q", words)
		}
		return words
	case <-time.After(patience):
		t.Fatal("the node does not introduce itself")
		return nil
	}
}

// A node that no leader contacts tells its address to the sentinels that it knows from before. It
// proves which group it belongs to without sending a password or the id of the group.
func TestForgottenNodeIntroducesItself(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := newPasser(t, "+OK")
	p := life(t, t.TempDir(), "--managed", "yes")
	p.group("", "SEAL g 1")
	p.group("", "SENTINELS g mymaster "+s.addr)
	id, runID := p.nodeID(), p.runID()
	p.must("CONFIG SET requirepass secret")
	words := s.next(t)
	if words[0] != id || words[1] != runID || words[2] != p.addr() {
		t.Errorf("introduced with %q", words)
	}
	for password, want := range map[string]bool{"": true, "secret": true, "other": false} {
		if slices.Contains(words[4:], acl.Proof("g", password, words[:4]...)) != want {
			t.Errorf("password %q: proved %v", password, !want)
		}
	}
	if all := strings.Join(words, " "); strings.Contains(all, "secret") || slices.Contains(words, "g") {
		t.Errorf("it tells a secret: %s", all)
	}
	p.stop()
	p = life(t, p.dir, "--managed", "auto") // at another port, with the data and files of before
	for words[1] == runID {                 // the earlier process may have repeated its introduction
		words = s.next(t)
	}
	if words[0] != id || words[2] != p.addr() {
		t.Errorf("after a restart introduced with %q", words)
	}
}

// A node that knows no sentinels asks the node that its replicaof names.
func TestNewNodeAsksForTheSentinels(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newPasser(t, "-WRONGPASS no", "+OK")
	member := life(t, t.TempDir(), "--managed", "yes")
	member.group("", "SEAL g 1")
	member.group("", "SENTINELS g mymaster "+s.addr)
	member.must("CONFIG SET requirepass secret")
	p := life(t, t.TempDir(), "--managed", "yes", "--masterauth", "secret", "--replicaof", fmt.Sprintf("127.0.0.1 %d", member.port))
	for range 100 { // the other node introduces itself too
		if words := s.next(t); words[2] == p.addr() {
			if words[4] != acl.Proof("g", "", words[:4]...) {
				t.Errorf("introduced with %q", words)
			}
			return
		}
	}
	t.Error("it does not introduce itself")
}

func waits(p *process) string { return field(p.must("INFO replication").Text, "holdfast_waits_for") }

// INFO shows what a node waits for.
func TestNodeTellsWhatItWaitsFor(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	nobody := newPasser(t, "-WRONGPASS no password of this node")
	alone := life(t, t.TempDir(), "--managed", "yes")
	refused := life(t, t.TempDir(), "--managed", "yes")
	refused.group("", "SEAL g 1")
	refused.group("", "SENTINELS g mymaster "+nobody.addr)
	lost := life(t, t.TempDir(), "--managed", "yes", "--replicaof", "127.0.0.1 1")
	for p, want := range map[*process]string{alone: "set replicaof", refused: "no password of this node", lost: "127.0.0.1:1"} {
		testkit.Eventually(t, "it says "+want, func() bool { return strings.Contains(waits(p), want) })
	}
	refused.group("", "PROBE g 1 1 0")
	refused.group("", "FOLLOW g 1 127.0.0.1 1")
	testkit.Eventually(t, "it waits for nothing", func() bool {
		refused.group("", "PROBE g 1 1 0")
		return waits(refused) == ""
	})
}

// A node may run on a copy of another node's disk although nothing on the disk shows that. Then it
// takes new names.
func TestCopyTakesNamesOfItsOwn(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s := newPasser(t, "-COPY another process lives under this node's id", "+OK")
	p := life(t, t.TempDir(), "--managed", "yes")
	p.group("", "SEAL g 1")
	p.group("", "SENTINELS g mymaster "+s.addr)
	incarnation := p.incarnation()
	first, second := s.next(t), s.next(t)
	if first[0] == second[0] || second[0] != p.nodeID() || p.incarnation() == incarnation {
		t.Errorf("it was %s and is %s; the incarnation was %s and is %s", first[0], second[0], incarnation, p.incarnation())
	}
}
