package verdict

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// missedFor returns the facts at 02:00, when the sentinels have not heard the dead components for some time.
func (w *world) missedFor(silence time.Duration) Facts {
	f := w.facts()
	f.Now = time.Date(2030, 5, 6, 2, 0, 0, 0, time.UTC)
	for _, s := range f.Sentinels {
		if s.Err != nil {
			continue
		}
		if silence > 0 { // the proxy of m1 has ended an hour before its machine
			s.Info["holdfast_notice0"] = "proxy-gone proxy m1:1 (gone since " + f.Now.Add(-silence-time.Hour).Format(time.DateTime) + " UTC)"
		}
		s.Info["holdfast_group0"] += ",unreached="
		for _, i := range w.deadNodes {
			s.Info["holdfast_group0"] += w.addr(i) + " "
		}
		for _, i := range w.deadSentinels {
			s.Info["holdfast_unreached_sentinels"] += fmt.Sprint(" s", i)
			s.Replies[membersReply].Elems[i] = pairs("id", fmt.Sprint("s", i), "address", w.sentinels[i]+":9000", "heard", "no", "last-contact", fmt.Sprint(silence.Milliseconds()))
		}
	}
	return f
}

func TestOutage(t *testing.T) {
	const would, could = "The group serves; another loss would stop it.", "The group serves; another loss could stop it."
	one := func(w *world) { w.lose(1) }
	for _, c := range []struct {
		name     string
		machines int
		silence  time.Duration
		fault    func(*world)
		want     string
	}{
		{"healthy", 3, 0, func(*world) {}, ""},
		{"one of three", 3, 2 * time.Minute, one, "m1 has been down since 01:58 UTC. " + would},
		{"yesterday", 3, 3 * time.Hour, one, "m1 has been down since 2030-05-05 23:00 UTC. " + would},
		{"no record of its proxy", 3, time.Hour, func(w *world) { w.lose(2) }, "m2 is down. " + would},
		{"one of five", 5, 0, one, "m1 is down. The group serves, and would survive another loss."},
		{"two of five", 5, 0, func(w *world) { w.lose(1); w.lose(2) }, "m1 and m2 are down. " + could},
		{"two of five, write-acks 2", 5, 0, func(w *world) { w.acks, w.wanted = 2, 2; w.lose(1); w.lose(2) }, "m1 and m2 are down. " + would},
		{"a node", 3, 0, func(w *world) { w.loseNode(1); w.strict = true }, "The node m1:7001 is down. " + could},
		{"a sentinel", 3, 0, func(w *world) { w.deadSentinels = []int{1} }, "The sentinel s1 is down. " + could},
		{"one host", 3, 0, func(w *world) { w.onOneHost(); w.lose(1) }, "The sentinel s1 and the node localhost:7001 are down. " + could},
		{"a witness", 2, 0, func(w *world) { w.sentinels, w.deadSentinels = append(w.sentinels, "w"), []int{2} }, "w is down. " + would},
		{"two of three", 3, 0, func(w *world) {
			w.deadNodes, w.deadSentinels, w.sentinelInfo[0] = []int{1, 2}, []int{1, 2}, resp.Info{"holdfast_raft_leader": ""}
		}, "m1 and m2 are down or cut off from here. The group does not serve here."},
		{"on the stopped machine", 3, 0, func(w *world) { w.lose(1); w.proxy.Err = errDown },
			"m1 is down. The group serves, but not through this proxy; another loss would stop it."},
		{"no writes", 5, 0, stopWrites, "m1 and m2 are down. Writes have stopped on all machines; the verdicts say why."},
		{"only the caller misses a machine", 3, 0, func(w *world) {
			w.edit = func(f *Facts) { f.Nodes[1].Err, f.Sentinels[1] = errDown, Sentinel{Err: errDown} }
		}, ""},
	} {
		w := machines(c.machines)
		c.fault(w)
		if got := Judge(w.missedFor(c.silence)).Outage.Summary; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestDamagedSentinelIsNeitherDownNorAVoter(t *testing.T) {
	for leader, quorum := range map[string]string{"s0": "2 of 3", "": "raft.db is damaged"} {
		w := machines(3)
		w.deadSentinels = []int{1}
		w.sentinelInfo[0], w.sentinelInfo[2] = resp.Info{"holdfast_raft_leader": leader}, resp.Info{"holdfast_raft_leader": leader}
		f := w.missedFor(0)
		f.Sentinels[1].Err = resp.Error(protocol.DamagedLogReply + "raft.db")
		if v := Judge(f); v.Outage.Advice != "" || v.Whole.Holds() || !strings.Contains(v.Quorum.Reason, quorum) || !strings.Contains(problemText(v.Findings), protocol.DamagedLogRemedy) {
			t.Errorf("%+v", v)
		}
	}
}

func TestOutageReplacesOnlyItsNotices(t *testing.T) {
	const gone = " (gone since 2030-05-06 01:00:00 UTC)"
	for line, want := range map[string]bool{
		`proxy-gone no sentinel hears proxy m1:1 in zone "a"` + gone:              true,
		"proxy-gone no sentinel hears proxy m1:1" + gone + ", proxy app:1" + gone: false,
		"floating-address the machine m1 cannot take the floating address":        true,
		"floating-address the machine m10 cannot take the floating address":       false,
		"sentinel-unreachable cannot get the topology from sentinel m1:1: check":  true,
		"replica-unreachable reads avoid the replica m1:1, which":                 true,
		"replica-unreachable reads avoid the replica m2:1, which":                 false,
		"proxy-gone no sentinel hears proxy 192.0.2.1:1" + gone:                   true,
		"other the machine m1 cannot take":                                        false,
	} {
		w := machines(3)
		w.lose(1)
		w.edit = func(f *Facts) { f.IPs = map[string][]string{"m1": {"192.0.2.1"}} }
		kind, text, _ := strings.Cut(line, " ")
		w.proxy.Conditions = protocol.Conditions{{Kind: kind, Text: text}}
		if got := slices.Contains(Judge(w.missedFor(0)).Outage.Notices, text); got != want {
			t.Errorf("%s: replaced = %v", line, got)
		}
	}
}

func stopWrites(w *world) {
	w.lose(1)
	w.lose(2)
	w.nodeInfo[0] = resp.Info{"holdfast_refuses_writes": "too few replicas"}
}

func TestSignsOfLife(t *testing.T) {
	fails := func(err error) func(*Facts) { return func(f *Facts) { f.Nodes[1].Err, f.Sentinels[1].Err = err, err } }
	handshake := func(err error) func(*Facts) {
		return fails(fmt.Errorf("client: TLS with m1: %w", protocol.TLSError{Err: err}))
	}
	for name, c := range map[string]struct {
		edit func(*Facts)
		want string
	}{
		"another password":             {fails(resp.Error("WRONGPASS")), ""},
		"another CA":                   {handshake(x509.UnknownAuthorityError{}), ""},
		"it rejects the certificate":   {fails(&net.OpError{Op: "remote error", Err: tls.AlertError(42)}), ""},
		"frozen, with TLS":             {handshake(context.DeadlineExceeded), "m1 is down"},
		"behind a forwarded port":      {handshake(io.EOF), "m1 is down"},
		"a follower hears it":          {func(f *Facts) { f.Sentinels[2] = machines(3).missedFor(0).Sentinels[2] }, ""},
		"a follower has not caught up": {func(f *Facts) { f.Sentinels[2].Info = resp.Info{"holdfast_raft_id": "s2"} }, "m1 is down"},
	} {
		w := machines(3)
		w.lose(1)
		f := w.missedFor(0)
		c.edit(&f)
		if got, _, _ := strings.Cut(Judge(f).Outage.Summary, "."); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOutageAdvice(t *testing.T) {
	const check, replace = "First check the status on the other machines", "docs/maintenance.md#replace-a-machine."
	for _, c := range []struct {
		machines    int
		fault       func(*world)
		first, last string
	}{
		{3, func(w *world) { w.lose(1) }, "Start it", replace + " Meanwhile, restart no other machine."},
		{5, func(w *world) { w.lose(1) }, "Start it", replace},
		{5, func(w *world) { w.lose(1); w.proxy.Err = errDown }, "Start it", replace},
		{5, func(w *world) { stopWrites(w); w.reason = "replicas" }, "Start them", `"waits" of holdfast status. Meanwhile, restart no other machine.`},
		{5, stopWrites, "Start them", "docs/recovery.md. Meanwhile, restart no other machine."},
		{3, stopWrites, check, "#most-machines-are-lost."},
		{3, func(w *world) {
			w.deadSentinels, w.sentinelInfo[0] = []int{1, 2}, resp.Info{"holdfast_raft_leader": ""}
		}, check, "restart no other machine."},
	} {
		w := machines(c.machines)
		c.fault(w)
		if got := Judge(w.missedFor(0)).Outage.Advice; !strings.HasPrefix(got, c.first) || !strings.HasSuffix(got, c.last) {
			t.Errorf("got %q, want %q … %q", got, c.first, c.last)
		}
	}
}

func TestStoppedMachines(t *testing.T) {
	const both, present, away = "m1:7001 s1", ",heard=s0 m1:7001 s1", ",heard=s0"
	for _, c := range []struct {
		lost         []int
		first, other string // what the first sentinel, and each other, calls stopped
		want         string
	}{
		{[]int{1}, both, both, "m1 is stopped."},
		{[]int{1}, both, "", "m1 is down."},
		{[]int{1}, "", both, "m1 is down."},
		{[]int{1}, both + present, away, "m1 is stopped."},
		{[]int{1}, both + away, both + away, "m1 is stopped."},
		{[]int{1}, both + present, present, "m1 is down."},
		{[]int{1}, both + present, "", "m1 is down."},
		{[]int{1}, both + away, present, "m1 is down."},
		{[]int{1}, both + away, away, "m1 is down."},
		{[]int{1}, "s1", "s1", "m1 is down."},
		{[]int{1}, "m1:7001", "m1:7001", "m1 is down."},
		{[]int{1, 2}, both, both, "m1 and m2 are down (stopped cleanly: m1)."},
		{[]int{2}, both, both, "m2 is down."},
	} {
		w := machines(5)
		for _, i := range c.lost {
			w.lose(i)
		}
		f, says := w.missedFor(0), c.first
		for _, s := range f.Sentinels {
			if s.Err == nil {
				s.Info["holdfast_group0"] += ",stopped=" + says
			}
			says = c.other
		}
		if o := Judge(f).Outage; !strings.HasPrefix(o.Summary, c.want) || strings.Contains(o.Advice, "network") != strings.Contains(c.want, "down") {
			t.Errorf("%+v: got %+v", c, o)
		}
	}
}

func TestSentinelThatRejectsTheCallerIsNotStopped(t *testing.T) {
	w := machines(3)
	w.lose(1)
	f := w.missedFor(0)
	for i, s := range f.Sentinels {
		if s.Err == nil {
			s.Info["holdfast_group0"] += ",stopped=m1:7001 s1"
		} else {
			f.Sentinels[i].Err = resp.Error("WRONGPASS")
		}
	}
	if got := Judge(f).Outage.Summary; !strings.HasPrefix(got, "The node m1:7001 is stopped.") {
		t.Error(got)
	}
}
