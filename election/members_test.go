package election

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// newcomerAt starts one more sentinel with an empty dir, which joins through another one, under
// its name here or as another.
func (c *cluster) newcomerAt(id, addr, through string, as ...string) error {
	c.t.Helper()
	c.dirs[id], c.logs[id] = c.t.TempDir(), new(logBuffer)
	cfg := c.config(id)
	for _, other := range as {
		cfg.Raft.ID = other
	}
	cfg.Raft.Members, cfg.Raft.Advertise, cfg.Join = nil, addr, c.sentinels[through].Addr()
	s, err := New(conf.Of(cfg), slog.New(slog.NewTextHandler(c.logs[id], nil)))
	if err != nil {
		c.t.Fatal(err)
	}
	s.network = c.network
	if err := s.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.sentinels[id] = s
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute*patience)
	defer cancel()
	return s.join(ctx)
}

// listed is what SENTINEL RAFT LIST says at a sentinel, as "ID address role heard".
func (c *cluster) listed(id string) string {
	c.t.Helper()
	v, err := c.do(id, "SENTINEL", "RAFT", "LIST")
	if err != nil {
		c.t.Fatal(err)
	}
	var all []string
	for _, m := range v.Elems {
		p := m.Pairs()
		role := strings.Replace(p["role"].Text, "leader", "follower", 1)
		all = append(all, strings.Join([]string{p["id"].Text, p["address"].Text, role, p["heard"].Text}, " "))
	}
	return strings.Join(all, ", ")
}

func (c *cluster) refused(id, want string, args ...string) {
	c.t.Helper()
	if v, err := c.do(id, args...); err == nil || !strings.Contains(err.Error(), want) {
		c.t.Errorf("%v: %q, %v; want %q", args, v.Text, err, want)
	}
}

// other is a sentinel that does not lead, and is none of these.
func (c *cluster) other(than ...string) string {
	leader := c.leader().id
	for id := range c.sentinels {
		if id != leader && !strings.Contains(strings.Join(than, " "), id) {
			return id
		}
	}
	c.t.Fatal("there is no other sentinel")
	return ""
}

func (c *cluster) lists(id, want string) {
	c.t.Helper()
	got := ""
	defer func() {
		if c.t.Failed() {
			c.t.Logf("%s lists %s", id, got)
		}
	}()
	testkit.Eventually(c.t, id+" lists "+want, func() bool { got = c.listed(id); return got == want })
}

// A dead sentinel is replaced at a new address, once under a new ID and once under its own.
// The group stays able to fail over, and every request that would end that is refused.
func TestReplaceSentinels(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, quiet)
	c.whole(2)
	c.mustWrite("before")
	dead := c.other()
	ask := c.other(dead)
	testkit.Eventually(t, "the sentinels know that all can change", func() bool {
		return c.sentinels[ask].machine.State().Level >= 3
	})
	c.refused(ask, "ERR no sentinel s9", "SENTINEL", "RAFT", "REMOVE", "s9")
	c.refused(ask, "cannot reach a new sentinel at nowhere:1", "SENTINEL", "RAFT", "ADD", "s9", "nowhere:1")
	c.refused(ask, "is "+dead+" already", "SENTINEL", "RAFT", "ADD", "s9", dead+":1")
	c.stop(dead)
	oneSilent := strings.Replace("s1 s1:1 follower yes, s2 s2:1 follower yes, s3 s3:1 follower yes", dead+":1 follower yes", dead+":1 follower no", 1)
	c.lists(ask, oneSilent)
	c.lists(c.leader().id, oneSilent) // the leader decides, and a follower also lists as silent whom it has not heard of yet
	c.refused(ask, "no majority would be left", "SENTINEL", "RAFT", "REMOVE", ask)

	if err := c.newcomerAt("s4", "s4:1", ask); err != nil {
		t.Fatal(err)
	}
	living := c.other("s4")
	if err := c.newcomerAt("twin", "twin:1", ask, living); err == nil || !strings.Contains(err.Error(), living+" runs at") {
		t.Errorf("a second %s joins: %v", living, err)
	}
	c.stop("twin")
	if v, err := c.do(ask, "SENTINEL", "RAFT", "REMOVE", dead); err != nil || v.Text != "OK" {
		t.Fatal(v, err)
	}
	again := c.other("s4")
	c.stop(again)
	if err := c.newcomerAt(again, "new:1", "s4"); err != nil {
		t.Fatal(err)
	}
	for id := range c.sentinels {
		testkit.Eventually(t, id+" counts three", func() bool {
			v, err := c.do(id, "SENTINEL", "CKQUORUM", "mymaster")
			return err == nil && strings.HasPrefix(v.Text, "OK 3 usable") && len(c.sentinels[id].machine.State().Sentinels) == 3
		})
	}
	c.nothingLost()
}

// A sentinel that was removed ends, and says what to do. The leader can be removed too.
func TestRemovedSentinelEnds(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newCluster(t, 3, quiet)
	c.whole(2)
	gone := c.leader()
	ask := c.other()
	testkit.Eventually(t, "it is removed", func() bool {
		v, err := c.do(ask, "SENTINEL", "RAFT", "REMOVE", gone.id)
		return err == nil && v.Text == "OK"
	})
	select {
	case <-gone.stopped:
	case <-time.After(30 * time.Second * patience):
		t.Fatal("it does not end")
	}
	if gone.why == nil || !strings.Contains(gone.why.Error(), gone.id+", was removed from its group") {
		t.Errorf("it says %v", gone.why)
	}
	c.refused(ask, "needs a quorum of 2", "SENTINEL", "RAFT", "REMOVE", ask)
}

// Whoever is asked knows whether a sentinel is a member.
func TestAnySentinelKnowsTheMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, quiet)
	c.whole(2)
	asks := c.leader()
	g := asks.group()
	for member, want := range map[string]string{asks.asMember(): "1", asks.id + "=replaced:1": "0", "unknown=127.0.0.1:1": "UNKNOWNMEMBER"} {
		for id := range c.sentinels {
			testkit.Eventually(t, "answered", func() bool {
				v, _ := c.do(id, "HOLDFAST", "LEAD", "MEMBER", member, "mymaster", memberProof(g, member))
				return v.Kind == ':' && strconv.FormatInt(v.Int, 10) == want || v.Kind == '-' && strings.HasPrefix(v.Text, want)
			})
		}
	}
}

// A leader of an earlier release answers reports with OK, which says nothing of contacts.
func TestContacts(t *testing.T) {
	var m members
	now := time.Now()
	m.setContacts(resp.Value{Kind: '*', Elems: []resp.Value{{Text: "a"}, {Text: "250"}}}, now)
	if got := now.Sub(m.contacts["a"]); got != 250*time.Millisecond || m.contactsAt != now {
		t.Errorf("silent for %v", got)
	}
	if m.setContacts(resp.Value{Kind: '+', Text: "OK"}, now); !m.contactsAt.IsZero() {
		t.Error("an OK counted as a list")
	}
}
