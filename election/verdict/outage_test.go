package verdict

import (
	"fmt"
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
