package engine

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/election/topology"
)

// report has the sentinel report a group with an id.
func (s *fakeSentinel) report(id string, epoch uint64, master string, replicas ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = &topology.Topology{Group: "g", GroupID: id, Epoch: epoch, Phase: topology.Stable, Master: topology.Node{Addr: master, Up: true}}
	for _, addr := range replicas {
		s.current.Replicas = append(s.current.Replicas, topology.Node{Addr: addr, Up: true})
	}
	close(s.changed)
	s.changed = make(chan struct{})
}

// masterOf starts the master of a group, whose key "owner" has the group's id.
func masterOf(t *testing.T, id string) string {
	n := startNode(t, "run-"+id, "master")
	n.set(func() { n.group, n.data["owner"] = id, id })
	return n.addr
}

func awaitStranger(t *testing.T, p *Proxy, addr string) {
	t.Helper()
	testkit.Eventually(t, "a stranger named at "+addr, func() bool {
		return strings.Contains(p.report.Conditions().InfoLines(), "other-group "+addr+" leads to")
	})
}

func TestProxyKeepsItsGroup(t *testing.T) {
	t.Parallel()
	a, b, s := masterOf(t, "a"), masterOf(t, "b"), startSentinel(t)
	flags := []string{"--sentinels", s.addr, "--group", "g", "--consistency", "eventual"}
	s.report("a", 1, a, b)
	p, addr := startProxy(t, flags...)
	c := connect(t, addr)
	c.want("a", "GET", "owner")
	awaitStranger(t, p, b)
	c.want("a", "GET", "owner")

	s.report("b", 9, b)
	awaitStranger(t, p, s.addr)
	c.want("a", "GET", "owner")
	testkit.Eventually(t, "the proxy has left the sentinel", func() bool { return len(p.source.Connected()) == 0 }) // else its successor needs one
	awaitStranger(t, replace(t, p, addr, flags...), s.addr)
	c.want("a", "GET", "owner")
}

func TestStrangerAtTheMastersAddressGetsNoRequests(t *testing.T) {
	t.Parallel()
	for _, stranger := range []string{masterOf(t, "b"), redistest.Start(t).Addr} {
		s := startSentinel(t)
		s.report("a", 1, stranger)
		_, addr := startProxy(t, "--sentinels", s.addr, "--group", "g", "--hold-timeout", "200ms")
		if got := connect(t, addr).do("SET", "k", "v"); !strings.HasPrefix(got, "-UNAVAILABLE") {
			t.Errorf("SET: %s", got)
		}
		connect(t, stranger).want("nil", "GET", "k")
	}
}

func TestMajorityOverturnsAProvisionalGroup(t *testing.T) {
	t.Parallel()
	a, b := masterOf(t, "a"), masterOf(t, "b")
	s1, s2, s3 := startSentinel(t), startSentinel(t), startSentinel(t)
	s3.report("b", 9, b)
	p, addr := startProxy(t, "--sentinels", s1.addr+" "+s2.addr+" "+s3.addr, "--group", "g")
	early := connect(t, addr)
	early.want("b", "GET", "owner")
	s1.report("a", 1, a)
	s2.report("a", 1, a)
	if v, err := early.Receive(early.ctx); err == nil || early.ctx.Err() != nil {
		t.Fatalf("a client of the other group was not closed: %v, %v", v, err)
	}
	(&group{p: p}).awaitView(t, "group a", func(t *topology.Topology) bool { return t.GroupID == "a" })
	connect(t, addr).want("a", "GET", "owner")
}
