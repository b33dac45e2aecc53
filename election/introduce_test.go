package election

import (
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// stranger listens, and tells who connects.
func stranger(t *testing.T) (addr string, came <-chan string) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	all := make(chan string, 100)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			c.SetDeadline(time.Now().Add(testkit.Timeout))
			first := make([]byte, 100)
			n, _ := c.Read(first)
			all <- string(first[:n])
			c.Close()
		}
	}()
	t.Cleanup(func() { ln.Close(); <-done })
	return ln.Addr().String(), all
}

// Introductions need no login, and give nothing away: without the proofs that a node of
// the group can make nobody is called, and nobody is told a password.
func TestStrangersAreNotCalled(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2, func(c *cluster) { c.adjust = func(cfg *conf.SentinelConfig) { cfg.RequirePass = "secret" } })
	c.whole(1)
	group := c.leader().group().ID
	addr, came := stranger(t)
	_, port, _ := net.SplitHostPort(addr)
	words := []string{"id", "run", addr, port}
	known, password := acl.Proof(group, "", words...), acl.Proof(group, "x", words...)
	for _, try := range []struct {
		args []string
		want string
	}{
		{[]string{"PING"}, "NOAUTH"},
		{[]string{"HOLDFAST", "LEAD", "INTRODUCE", "mymaster"}, "NOAUTH"},
		{[]string{"HOLDFAST", "INTRODUCE", "id"}, "ERR HOLDFAST INTRODUCE"},
		{append([]string{"HOLDFAST", "INTRODUCE", "id", "run", "nowhere", port}, known), "ERR HOLDFAST INTRODUCE"},
		{append([]string{"HOLDFAST", "INTRODUCE"}, append(words, group)...), "UNKNOWNGROUP"},
		{append([]string{"HOLDFAST", "INTRODUCE"}, append(words, acl.Proof("another", "", words...))...), "UNKNOWNGROUP"},
		{append([]string{"HOLDFAST", "INTRODUCE"}, append(words, known)...), "WRONGPASS"},
		{append([]string{"HOLDFAST", "INTRODUCE", "other"}, append(words[1:], known, password)...), "UNKNOWNGROUP"},
	} {
		for _, id := range ids {
			if _, err := c.do(id, try.args...); err == nil || !strings.HasPrefix(err.Error(), try.want) {
				t.Errorf("%s answers %v with %v, want %s", id, try.args, err, try.want)
			}
		}
	}
	select {
	case first := <-came:
		t.Fatalf("the stranger was called, and told %q", first)
	default:
	}
	if _, err := c.do("s1", append([]string{"HOLDFAST", "INTRODUCE"}, append(words, known, password)...)...); err == nil || !strings.HasPrefix(err.Error(), "UNREACHABLE") {
		t.Errorf("one of the group that does not answer: %v", err)
	}
	if first := <-came; !strings.Contains(first, "AUTH") {
		t.Errorf("it was called, and told %q", first)
	}
	if n := len(c.leader().group().Nodes); n != 2 {
		t.Errorf("the group has %d nodes", n)
	}
}

func TestRefusedNewcomersOmitRemovedMachines(t *testing.T) {
	g := &group.Group{Name: "m", Nodes: map[string]group.Node{"a:1": {}}, Retired: map[string]string{"b:1": "old", "c:1": "old"}}
	m := &monitored{newcomers: map[string]*newcomer{}}
	l := &loop{log: slog.New(slog.DiscardHandler), groups: map[string]*monitored{"m": m}}
	for addr, id := range map[string]string{"a:1": "member", "b:1": "old", "c:1": "successor", "d:1": ""} {
		l.noteRefused("m", &protocol.Introduction{Addr: addr, NodeID: id}, errors.New("NO"))
	}
	want := []string{"c:1 cannot join m: NO", "d:1 cannot join m: NO"}
	if got := m.refusedNewcomers(g, time.Now()); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
