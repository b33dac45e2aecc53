package proxy

import (
	"strings"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/election/topology"
)

// In a step, "1a5" means that sentinel 1 reports epoch 5 of group a, and "1A5" the same without an id.
// "1-" is the loss of sentinel 1. Sentinels 1 to 3 are configured.
func TestGroupChoice(t *testing.T) {
	for name, c := range map[string]struct{ steps, want string }{
		"one is no majority":                   {"1a1", ""},
		"the newest of a majority":             {"1a2 2a1", "a2"},
		"the stranger answers first":           {"3b9 1a1 2a1", "a1"},
		"learned sentinels have no vote":       {"3b9 4b9 5b9", ""},
		"lost sentinels have no vote":          {"3b9 3- 2b9", ""},
		"the id is kept against all":           {"1a1 2a1 1b9 2b9 3b9", "a1"},
		"learned sentinels report changes":     {"1a1 2a1 4a2", "a2"},
		"provisionally":                        {"1a1 wait", "a1"},
		"provisionally, by a late answer":      {"wait 1a1", "a1"},
		"not if they disagree":                 {"1a1 3b9 wait", ""},
		"a minority overturns nothing":         {"1a1 wait 1- 3b9", "a1"},
		"a majority does":                      {"3b9 wait 1a1 2a1", "a1"},
		"a group without a master disagrees":   {"1A0 3b9 wait", "A0"},
		"sentinels that bootstrap again":       {"1a1 2a1 1A0 2A0 1a2", "a2"},
		"an earlier release":                   {"1A1 2A1 3A2", "A2"},
		"an earlier release beside a stranger": {"3b9 1A1 2A1 3b9", "A1"},
		"upgrade":                              {"1A1 2A1 3a1", "a1"},
		"downgrade":                            {"1a1 2a1 1A2", "a2"},
		"strangers of an earlier release":      {"1a1 2a1 2B9 3B9", "a1"},
	} {
		g := newGroupChoice([]string{"1", "2", "3"}, new(topology.Watch))
		for _, step := range strings.Fields(c.steps) {
			switch {
			case step == "wait":
				g.endWait()
			case step[1] == '-':
				g.lost(step[:1])
			default:
				_ = g.hear(step[:1], reportOf(step[1:]))
			}
		}
		if got, want := g.watch.Current().Marshal(), reportOf(c.want).Marshal(); string(got) != string(want) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func reportOf(text string) *topology.Topology {
	if text == "" {
		return nil
	}
	t := &topology.Topology{Group: "g", Epoch: uint64(text[1] - '0'), Master: topology.Node{Addr: strings.ToLower(text[:1])}}
	if t.Master.Addr == text[:1] {
		t.GroupID = text[:1]
	}
	return t
}

func TestGroupIsNotInheritedIntoAnotherConfiguration(t *testing.T) {
	for config, want := range map[string]bool{"g 1 2": true, "g 2 7": true, "g 7 8": false, "h 1 2": false} {
		words := strings.Fields(config)
		g := newGroupChoice(words[1:], new(topology.Watch))
		g.inherit(knownGroup{reportOf("a1"), true, []string{"1", "2"}}, words[0])
		if got := g.known().Confirmed; got != want {
			t.Errorf("%s: inherited %v", config, got)
		}
	}
}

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
	eventually(t, "a stranger named at "+addr, func() bool { return strings.Contains(p.conditions().InfoLines(), "other-group "+addr+" leads to") })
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
