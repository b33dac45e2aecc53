package floating

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"holdfast/election/topology"
)

type reports [3]topology.FloatingReport

// viewOf returns the view of a sentinel that has heard the machines a, b and c for five seconds.
func viewOf(holder string, change func(*reports)) View {
	v := View{Machines: Machines{}, Members: []string{"a", "b", "c"}, DownAfter: time.Second, Now: time.Unix(1e9, 0)}
	if holder != "" {
		v.Floating = topology.Floating{Address: address, Holder: holder, Generation: 1}
	}
	var all reports
	for i, id := range v.Members {
		all[i] = topology.FloatingReport{Machine: id, Address: address, Able: true, ReachesMaster: true, Hardware: []string{"mac-" + id}, Holds: id == holder, Generation: 1}
	}
	change(&all)
	for range 50 {
		v.Now = v.Now.Add(topology.FloatingInterval)
		for _, r := range all {
			v.Machines.Hear(r, v.Members, v.Now)
		}
	}
	return v
}

func TestSettingsAndObstacles(t *testing.T) {
	other, third := address.Next(), address.Prev()
	for _, c := range []struct {
		name, holder string
		change       func(*reports)
		next         string // "": no move; "-": to nobody
		says         string
		problem      bool
	}{
		{"healthy", "b", func(*reports) {}, "", "", false},
		{"first holder", "", func(*reports) {}, "a", "no machine holds", true},
		{"one without its master", "", func(r *reports) { r[0].ReachesMaster = false }, "b", "no machine holds", true},
		{"only one has the setting", "", func(r *reports) { r[1].Machine, r[2].Machine = "", "" }, "", "the same floating-address", false},
		{"a machine that is no member", "", func(r *reports) { r[1].Machine, r[2].Machine = "x", "" }, "", "the same floating-address", false},
		{"one lacks the setting", "a", func(r *reports) { r[2].Machine = "" }, "", "machine c cannot", false},
		{"one differs", "", func(r *reports) { r[0].Address = other }, "b", "a has 192.0.2.101", true},
		{"all differ", "", func(r *reports) { r[0].Address, r[1].Address = other, third }, "", "differs", true},
		{"the holder changes last", "a", func(r *reports) { r[1].Address, r[2].Address = other, other }, "", "differs", false},
		{"the holder changes first", "a", func(r *reports) { r[0].Address, r[0].Holds = other, false }, "b", "differs", true},
		{"all have changed", "a", func(r *reports) { r[0].Address, r[1].Address, r[2].Address, r[0].Holds = other, other, other, false }, "a", "no machine holds", true},
		{"a stranger", "", func(r *reports) { r[2].Answering = []string{"mac-x"} }, "", "mac-x", true},
		{"the holder is no stranger", "a", func(r *reports) { r[2].Answering = []string{"mac-a"} }, "", "", false},
		{"another program on a member", "", func(r *reports) { r[0].Able, r[0].Obstacle, r[1].Answering = false, "permanent", []string{"mac-a"} }, "", "permanent", true},
		{"the holder's agent fails", "a", func(r *reports) { r[0].Able, r[0].Obstacle, r[1].Answering = false, "no agent", []string{"mac-a"} }, "b", "no agent", false},
		{"the last one stops", "a", func(r *reports) { r[0].Leaves, r[0].Able, r[1].Able, r[2].Able = true, false, false, false }, "-", "", false},
	} {
		v, next := viewOf(c.holder, c.change), ""
		if move := v.Choose(); move != nil {
			if next = move.Holder; next == "" {
				next = "-"
			}
		}
		cs := v.Conditions("", map[string]bool{"a": false, "b": false, "c": false})
		if text := cs.InfoLines(); next != c.next || !strings.Contains(text, c.says) || (text == "") != (c.says == "") || (cs.Err() != nil) != c.problem {
			t.Errorf("%s: moves to %q and says %q; want %q and %q, problem: %v", c.name, next, text, c.next, c.says, c.problem)
		}
	}
}

func TestWitnessesHaveNoSayInTheAddress(t *testing.T) {
	for _, c := range []struct {
		members, nodeless string // a, b and c report different settings, and the others report nothing
		held              bool
	}{
		{"a w", "w", true},
		{"a w x", "w x", true},
		{"a w", "", false},
		{"a b w", "w", false},
		{"a b c", "b c", false},
	} {
		v := viewOf("", func(r *reports) { r[1].Address, r[2].Address = address.Next(), address.Next().Next() })
		v.Members, v.Nodeless = strings.Fields(c.members), strings.Fields(c.nodeless)
		if move := v.Choose(); (move != nil) != c.held || (v.Refusal("a") == "") != c.held {
			t.Errorf("%+v: the move is %v, and the refusal %q", c, move, v.Refusal("a"))
		}
	}
}

func TestRemovedHolderHandsOver(t *testing.T) {
	v := viewOf("a", func(r *reports) { r[1].Answering = []string{"mac-a"} })
	v.Members = v.Members[1:]
	r := v.Machines["a"].FloatingReport
	for _, r.Leaves = range []bool{false, true} {
		v.Machines.Hear(r, v.Members, v.Now)
		if move := v.Choose(); (move != nil && move.Holder == "b") != r.Leaves || v.Refusal("b") != "" {
			t.Errorf("leaves: %v; the move is %v, and the refusal %q", r.Leaves, move, v.Refusal("b"))
		}
	}
	if v.Machines.Hear(v.Machines["b"].FloatingReport, v.Members, v.Now.Add(time.Hour)); len(v.Machines) != len(v.Members) {
		t.Errorf("the sentinel remembers %d machines", len(v.Machines))
	}
}

func TestWhoGetsTheClients(t *testing.T) {
	now, former := time.Now(), topology.FloatingReport{Address: address, Generation: 5, Holds: true, List: 1}
	for i := range uint16(topology.FloatingBatch + 1) {
		former.Opened = append(former.Opened, topology.FloatingClient{From: netip.AddrPortFrom(address.Next(), i), Port: 6380})
	}
	for _, c := range []struct {
		name  string
		asker topology.FloatingReport
		after time.Duration
		gets  bool
	}{
		{"the next holder", topology.FloatingReport{Address: address, Generation: 6, Holds: true}, 0, true},
		{"an earlier holder", topology.FloatingReport{Address: address, Generation: 4, Holds: true}, time.Minute, false},
		{"a proxy without the address", topology.FloatingReport{Address: address, Generation: 6}, time.Minute, false},
		{"the other process of a reload", topology.FloatingReport{Address: address, Generation: 5, Holds: true}, 0, false},
		{"the holder after a reboot", topology.FloatingReport{Address: address, Generation: 5, Holds: true}, time.Minute, true},
		{"the holder of another address", topology.FloatingReport{Address: address.Prev(), Generation: 6, Holds: true}, 0, false},
	} {
		lists := Clients{}
		lists.Update(former, now)
		var got, want [3]int
		for i := range got {
			got[i] = len(lists.Take(c.asker, now.Add(c.after)))
		}
		if c.gets {
			want = [3]int{topology.FloatingBatch, 1, 0}
		}
		if got != want {
			t.Errorf("%s gets batches of %v, want %v", c.name, got, want)
		}
	}
}

func TestAddressAvoidsTheMaster(t *testing.T) {
	for _, c := range []struct {
		name, holder string
		change       func(*reports)
		next         string
	}{
		{"first holder", "", func(*reports) {}, "b"},
		{"it never moves for that", "a", func(*reports) {}, ""},
		{"the holder stops", "b", func(r *reports) { r[1].Leaves, r[1].Able = true, false }, "c"},
		{"the holder is silent", "b", func(r *reports) { r[1].Machine = "" }, "c"},
		{"the holder cannot serve", "b", func(r *reports) { r[1].Fault = "no carrier" }, "c"},
		{"the other is less fit", "b", func(r *reports) { r[1].Machine, r[2].ReachesMaster = "", false }, "a"},
		{"no other is able", "", func(r *reports) { r[1].Able, r[2].Able = false, false }, "a"},
	} {
		v, next := viewOf(c.holder, c.change), ""
		v.Master = "a"
		if move := v.Choose(); move != nil {
			next = move.Holder
		}
		if next != c.next {
			t.Errorf("%s: moves to %q, want %q", c.name, next, c.next)
		}
	}
}

func TestOnlyTheFirstChoiceAwaitsAStartingMachine(t *testing.T) {
	for holder, waits := range map[string]bool{"": true, "c": false} {
		v := viewOf(holder, func(r *reports) { r[1].Machine, r[2].Machine = "", "" })
		v.Master = "a"
		v.Machines.Hear(topology.FloatingReport{Machine: "b", Address: address}, v.Members, v.Now)
		if move := v.Choose(); (move == nil) != waits {
			t.Errorf("after the holder %q, the move is %v", holder, move)
		}
	}
}
