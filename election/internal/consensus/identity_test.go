package consensus

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

func TestIdentitiesMatch(t *testing.T) {
	identity := func(members, foundings string) (id Identity) { // the first member is the sentinel itself
		members, id.Joins = strings.CutSuffix(members, " joins")
		for _, addr := range strings.Fields(members) {
			id.Members = append(id.Members, Member{"s", addr})
		}
		id.Self, id.Foundings = id.Members[0], strings.Fields(foundings)
		return id
	}
	for name, c := range map[string]struct {
		a, b Identity
		want bool
	}{
		"one log":                              {identity("a b c", "x"), identity("b a c", "x"), true},
		"one log, after many changes":          {identity("a b c", "x"), identity("d e a", "x y"), true},
		"another group":                        {identity("a b c", "x"), identity("d e f", "y"), false},
		"another founding of the same members": {identity("a b c", "x"), identity("b a c", "y"), false},
		"both empty":                           {identity("a b c", ""), identity("b a c", ""), true},
		"lost its disk":                        {identity("a b c", ""), identity("b a c", "x"), true},
		"lost its disk, with an outdated file": {identity("a b c", ""), identity("d a c", "x"), true},
		"empty, at another group's address":    {identity("a b c", ""), identity("d e a", "x"), false},
		"joins":                                {identity("a joins", ""), identity("d e a", "x"), true},
		"joins another group":                  {identity("a joins", ""), identity("d e f", "x"), false},
	} {
		if c.a.matches(c.b) != c.want || c.b.matches(c.a) != c.want {
			t.Errorf("%s: want %v at both ends", name, c.want)
		}
	}
}

// openOverTCP starts a member whose newest entry is its only current founding.
func openOverTCP(c *trio, id string) {
	c.t.Helper()
	cfg, state := c.config(id), new(list)
	cfg.Network = nil
	cfg.Foundings = func() []string { all, _ := state.get(); return all[max(0, len(all)-1):] }
	n, err := Open(cfg, state)
	if err != nil {
		c.t.Fatal(err)
	}
	c.nodes[id], c.lists[id] = n, state
}

// Two logs have a member s3 at the same address. It belongs to the one whose entries it has, also
// just after a restart, and also if it has missed the end of the only founding that it knows.
func TestRaftRefusesAnotherFounding(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ours, theirs, base := emptyTrio(t), emptyTrio(t), freeport.Range(t, 6)
	for i := range 3 {
		ours.members[i].Addr, theirs.members[i].Addr = fmt.Sprintf("127.0.0.1:%d", base+i), fmt.Sprintf("127.0.0.1:%d", base+3+i)
	}
	theirs.members[2] = ours.members[2]
	commit := func(c *trio, entry string) {
		c.must("commit "+entry, func(leader *Node) error { return propose(leader, entry) })
	}
	for _, m := range ours.members {
		openOverTCP(ours, m.ID)
	}
	commit(ours, "first")
	ours.has("s3", "first")
	ours.stop("s3")
	commit(ours, "second")
	ours.stopAll()

	openOverTCP(theirs, "s1")
	openOverTCP(theirs, "s2")
	commit(theirs, "foreign")
	openOverTCP(ours, "s3")
	testkit.Eventually(t, "s3 names the stranger", func() bool {
		var cs protocol.Conditions
		ours.nodes["s3"].ReportStrangers(&cs)
		return strings.Contains(cs.InfoLines(), "belongs to another group")
	})
	if leader := ours.nodes["s3"].Leader(); leader != "" {
		t.Fatalf("s3 follows %s of the other group", leader)
	}
	openOverTCP(ours, "s1")
	openOverTCP(ours, "s2")
	ours.has("s3", "second")
	if got, _ := ours.lists["s3"].get(); slices.Contains(got, "foreign") {
		t.Errorf("s3 has applied %v", got)
	}
}

// The address of s2 leads to s1 itself, and that of s3 nowhere. Raft would count s1's vote twice.
func TestRaftCountsNoMemberTwice(t *testing.T) {
	t.Parallel()
	c, base := emptyTrio(t), freeport.Range(t, 2)
	c.members[0].Addr, c.members[1].Addr, c.members[2].Addr = fmt.Sprint("127.0.0.1:", base), fmt.Sprint("localhost:", base), fmt.Sprint("127.0.0.1:", base+1)
	openOverTCP(c, "s1")
	testkit.Eventually(t, "s1 names the wrong address", func() bool {
		var cs protocol.Conditions
		c.nodes["s1"].ReportStrangers(&cs)
		return strings.Contains(cs.InfoLines(), "the address of sentinel s2, leads to sentinel s1")
	})
	if conn, err := c.nodes["s1"].dialMember(t.Context(), c.members[1].Addr); err == nil {
		conn.Close()
		t.Error("raft gets a connection to s1 in place of s2")
	}
	if leader := c.nodes["s1"].Leader(); leader != "" {
		t.Errorf("%s leads", leader)
	}
}

func TestConnectionEndsWhenAnotherLogIsBootstrapped(t *testing.T) {
	here, there := net.Pipe()
	defer here.Close()
	go there.Write([]byte("ab"))
	n := &Node{foundings: new(foundings)}
	n.foundings.set(nil)
	conn := n.admitted(here, Identity{Foundings: []string{"old"}})
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		t.Fatalf("an empty member: %v", err)
	}
	n.foundings.set([]string{"new"})
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, errOtherFounding) {
		t.Errorf("a member of another founding: %v", err)
	}
}

func TestHandshakeRecognizesEarlierReleases(t *testing.T) {
	for answer, want := range map[string]error{
		"": errEarlierRelease,
		`{"id":"s1","addr":"a:1","entries":7}` + "\n": errEarlierRelease,
		`{"id":""}` + "\n":                            errStarting,
	} {
		here, there := net.Pipe()
		go func() {
			defer there.Close()
			there.Read(make([]byte, len(greetingRequest)))
			there.Write([]byte(answer))
		}()
		if _, err := askIdentity(here, Identity{}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", answer, err, want)
		}
		here.Close()
	}
}
