package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/election/internal/group"
)

// The last master is a. Unless a row changes that, the holders are b and c.
func TestNodeOfPriorityZeroIsAhead(t *testing.T) {
	ahead := func(addr string) sealedAs { return sealedAs{addr: addr, epoch: 4, offset: 20, priority: -1} }
	rebooted := func(n sealedAs) sealedAs { n.run, n.inc = n.addr+"2", n.addr+"2"; return n }
	emptied, b, c := rebooted(sealedAs{addr: "a"}), sealedAs{addr: "b", epoch: 4, offset: 10}, sealedAs{addr: "c", epoch: 4, offset: 9}
	for name, row := range map[string]struct {
		answers []sealedAs
		change  func(*group.Group, *Answers)
		want    string // the new master, or "" if the choice must wait
		loss    bool
	}{
		"a holder":                         {answers: []sealedAs{ahead("b"), c}},
		"a rebooted holder":                {answers: []sealedAs{emptied, rebooted(ahead("b")), c}},
		"the master, beside one holder":    {answers: []sealedAs{ahead("a"), b}},
		"the master, beside both holders":  {answers: []sealedAs{ahead("a"), b, c}, want: "b"},
		"the master, after a power cut":    {answers: []sealedAs{rebooted(ahead("a")), rebooted(b), rebooted(c)}},
		"a node with another group's data": {answers: []sealedAs{rebooted(sealedAs{addr: "a", epoch: 9, priority: -1}), rebooted(b), c}, want: "b", loss: true},
		"a holder, in a forced failover": {answers: []sealedAs{ahead("b"), c}, want: "c", loss: true,
			change: func(g *group.Group, _ *Answers) { g.Attempt.Cause = group.ForForce }},
		"a replica that is no holder": {answers: []sealedAs{ahead("c"), b}, want: "b",
			change: func(g *group.Group, _ *Answers) { g.Holders.Members = []string{"b"} }},
		"a holder that the log lacks": {answers: []sealedAs{ahead("c"), b},
			change: func(g *group.Group, a *Answers) {
				g.Holders.Members, a.node("c").sealed.Data.Holders = []string{"b"}, "0:1:b:1:c"
			}},
		"the master, with a restored log": {answers: []sealedAs{ahead("a"), b},
			change: func(g *group.Group, a *Answers) { g.Holders.Members, a.Restored = []string{"b"}, true }},
		"the last holder of a lowered group": {answers: []sealedAs{emptied, ahead("b"), c},
			change: func(g *group.Group, _ *Answers) { g.Holders, g.LastHolders = group.Holders{Version: 4}, g.Holders }},
		"a chosen master that never served": {answers: []sealedAs{ahead("b"), {addr: "c", epoch: 3, offset: 10}}, want: "c",
			change: func(g *group.Group, _ *Answers) {
				g.Opened.Epoch, g.Old, g.Master = 3, []string{"a", "b"}, group.Master{Addr: "b", RunID: "b", Epoch: 4}
				g.Starts = []group.Start{{Epoch: 4, Addr: "b", Offset: 10}}
			}},
	} {
		g, a := sealedGroup(group.Holders{Version: 3, N: 1, Members: []string{"b", "c"}}, []string{"a"}, row.answers...)
		if g.Settings.Strict = false; row.change != nil {
			row.change(g, a)
		}
		switch got, reason := choose(g, a, time.Hour); {
		case got == nil && (row.want != "" || !strings.Contains(reason, "a replica-priority above 0")):
			t.Errorf("%s: waits: %s", name, reason)
		case got != nil && (got.Addr != row.want || (got.Loss != "") != row.loss):
			t.Errorf("%s: chose %s, loss %q", name, got.Addr, got.Loss)
		}
	}
}

// An operator gives any node priority 0, also the master or a holder, just before or during any failures.
func TestModelPriorityZero(t *testing.T) {
	for seed := range uint64(few()) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: seed%2 == 0})
		w.durable = seed%4 < 2
		for range 6 {
			w.settle()
			w.disturb()
			w.run(w.r.IntN(40))
			w.neverMaster = w.addrs[w.r.IntN(len(w.addrs))]
			w.disturb()
			w.run(w.r.IntN(400))
			w.heal()
			w.run(w.r.IntN(200))
			w.neverMaster = ""
		}
		w.settle()
	}
}

// A master acknowledges writes alone, because its only running replica has priority 0. It then loses power, and with it
// the end of its append-only file. The group waits for the replica in whatever state that is.
func TestModelPriorityZeroHasWhatALoweredMasterLost(t *testing.T) {
	stop := func(n *modelNode) { syncAll(n); killAll(n) }
	load := func(n *modelNode) { stop(n); n.start(); n.loadUntil = n.w.now.Add(2 * time.Second) }
	for name, meanwhile := range map[string]func(*modelNode){
		"running": func(*modelNode) {},
		"stopped": stop,
		"loading": load,
		"with a full disk, and then another priority": func(n *modelNode) {
			n.disk.full = true
			n.w.run(500)
			n.w.neverMaster = ""
		},
		"with a full disk and another priority, and stopped for its repair": func(n *modelNode) {
			n.disk.full = true
			n.w.run(500)
			n.w.neverMaster = ""
			n.w.run(500)
			stop(n)
		},
		"restarted with another priority, under another leader": func(n *modelNode) {
			n.w.run(500)
			stop(n)
			n.w.elect()
			n.w.run(500)
			n.w.neverMaster = ""
			load(n)
		},
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, logs)
				w.noFsync = true
				master, copying, away := w.cast()
				w.neverMaster = copying.addr
				w.lower(away)
				w.until(3000, "the replica has unsynced writes", func() bool { return len(copying.history) > len(master.store.synced)+5 })
				serves := w.servesAfter(w.group().Epoch)
				master.cutPower()
				master.start()
				meanwhile(copying)
				if w.run(1500); serves() || !strings.Contains(w.group().Reason, copying.addr) {
					w.fail("the group does not wait for %s: %s", copying.addr, w.group().Reason)
				}
				w.neverMaster, copying.disk.full = "", false
				copying.comeBack()
				if w.until(3000, "a master serves", serves); w.group().Master.Addr != copying.addr {
					w.fail("%s was chosen", w.group().Master.Addr)
				}
				w.heal()
				w.settle()
			})
		}
	}
}
