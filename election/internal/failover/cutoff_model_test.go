package failover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

const (
	feedsPastCutoff  fault = "a node counts as having received nothing since it ceased to be a holder"
	omitsOffset      fault = "a node that is no holder is skipped, however little the others have"
	omitsReceivers   fault = "a cutoff names no receivers"
	hidesLaterRoles  fault = "a node judges its last role by its data"
	trustsCopiedDirs fault = "a restored directory keeps its cutoff and its node ID"
)

// modelCutoff is what a process knows of cutoffs. The stored one is in modelStore.
type modelCutoff struct {
	inForce, inherited protocol.Cutoff
	promisedAtStart    uint64
}

func (n *modelNode) nodeID() string {
	if !n.w.cutoffs {
		return ""
	}
	if n.store.id == "" {
		n.store.id = fmt.Sprint("id", n.w.number())
	}
	return n.store.id
}

// cutsOff reports whether the master's cutoff keeps its stream from r.
func (n *modelNode) cutsOff(r *modelNode) bool {
	c := n.cutoff.inForce
	return c.RunID != "" && !slices.Contains(c.Names(), protocol.Receiver(r.nodeID(), r.addr))
}

// reviewCutoff sets a cutoff for the replicas that are connected, or stores it once the holders have passed it.
func (n *modelNode) reviewCutoff() {
	if !n.w.cutoffs || !n.serving || n.frozen || n.pending != nil || n.inForce.n == 0 || n.w.r.IntN(10) > 0 {
		return
	}
	var names []string
	for _, addr := range n.w.addrs {
		if r := n.w.nodes[addr]; r.streaming && r.master == n.addr && !r.frozen && !n.cutsOff(r) {
			names = append(names, protocol.Receiver(r.nodeID(), addr))
		}
	}
	c := protocol.Cutoff{RunID: n.runID(), HoldersVersion: n.inForce.version, Offset: n.cutoff.inForce.Offset, Receivers: strings.Join(names, " ")}
	if c != n.cutoff.inForce {
		c.Offset = int64(len(n.history))
		n.cutoff.inForce = c
	} else if int64(n.released) > c.Offset {
		n.store.cutoff = c
	}
}

// liftCutoff precedes everything that the master sends to r.
func (n *modelNode) liftCutoff(r *modelNode) {
	if n.cutsOff(r) && n.w.fault != feedsPastCutoff {
		n.cutoff.inForce, n.store.cutoff = protocol.Cutoff{}, protocol.Cutoff{}
	}
}

// reportCutoff completes the reply to SEAL.
func (n *modelNode) reportCutoff(s *protocol.SealReply) {
	if n.w.cutoffs {
		s.Cutoff, s.LastRoleEpoch = n.cutoff.inherited, max(n.cutoff.promisedAtStart, n.acted)
	}
	switch n.w.fault {
	case omitsOffset:
		s.Cutoff.Offset = 0
	case omitsReceivers:
		s.Cutoff.Receivers = ""
	case hidesLaterRoles:
		s.LastRoleEpoch = n.dataEpoch()
	}
}

func syncAll(nodes ...*modelNode) {
	for _, n := range nodes {
		if n.alive {
			n.store.written, n.store.synced = slices.Clip(n.history), slices.Clip(n.history)
		}
	}
}

// loseMinority begins a history of three or five nodes, in which the others write on without a minority. The master
// is the first survivor.
func loseMinority(t *testing.T, seed uint64, f fault) (w *world, survivors, dead []*modelNode) {
	addrs, s := modelAddrs, group.Settings{WriteAcks: 1, Strict: seed%5 == 0}
	if seed%3 == 2 {
		addrs, s.WriteAcks = []string{"a:1", "b:1", "c:1", "d:1", "e:1"}, 1+int(seed%2)
	}
	w = newWorldOf(t, seed, s, addrs)
	w.files, w.level, w.cutoffs, w.fault = logs, group.LevelFeatures, true, f
	w.cast()
	for _, addr := range append([]string{w.group().Master.Addr}, w.group().Others()...) {
		survivors = append(survivors, w.nodes[addr])
	}
	syncAll(survivors...)
	w.run(20)
	survivors, dead = survivors[:len(addrs)/2+1], survivors[len(addrs)/2+1:]
	syncAll(dead...)
	killAll(dead...)
	w.until(5000, "the cutoff is stored", func() bool {
		g := w.group()
		c := w.nodes[g.Master.Addr].store.cutoff
		return len(g.Holders.Members) == len(survivors)-1 && len(c.Names()) == len(survivors)-1 && c.HoldersVersion == g.LastVersion
	})
	return w, survivors, dead
}

func (w *world) blackout() {
	for _, addr := range w.addrs {
		w.nodes[addr].cutPower()
	}
	w.elect()
}

// The survivors serve after a power cut, unless a part of the proof is missing.
func TestModelRecoversWithoutNodesThatDiedEarlier(t *testing.T) {
	for name, spoil := range map[string]func(w *world, survivors, dead []*modelNode){
		"nothing is missing":   nil,
		"a copied log":         func(w *world, _, _ []*modelNode) { w.leaders[1].a.Restored = true },
		"an emptied receiver":  func(_ *world, s, _ []*modelNode) { s[1].loseDisk() },
		"a rolled-back master": func(_ *world, s, _ []*modelNode) { s[0].store.cutoff.HoldersVersion-- },
		"a dead node of 0.2.0": func(w *world, _, dead []*modelNode) {
			w.leaders[1].a.Connected(dead[0].addr, dead[0].addr, &protocol.HelloReply{})
		},
	} {
		for seed := range uint64(3) {
			w, survivors, dead := loseMinority(t, seed, "")
			syncAll(survivors...)
			if w.blackout(); spoil != nil {
				spoil(w, survivors, dead)
			}
			for _, n := range survivors {
				n.start()
			}
			serves := w.servesAfter(w.opened)
			if w.run(700); serves() != (spoil == nil) || serves() != (w.losses > 0) {
				w.fail("%s: serves: %v; losses announced: %d; reason %q", name, serves(), w.losses, w.group().Reason)
			}
		}
	}
}

// A node returns and syncs writes. After a power cut, a block snapshot brings the master's cutoff back.
func TestModelRolledBackCutoff(t *testing.T) {
	testkit.Long(t)
	for _, kind := range []string{"holder", "spare", "priority 0"} {
		t.Run(kind, func(t *testing.T) {
			for seed := range uint64(6) {
				w := newZonedWorld(t, seed, group.Settings{WriteAcks: 1}, "xyz")
				w.files, w.cutoffs = logs, true
				w.cast()
				g := w.group()
				a, b, c := w.nodes[g.Master.Addr], w.nodes[g.Others()[0]], w.nodes[g.Others()[1]]
				switch kind {
				case "spare":
					w.zones[c.addr], w.rezoned = w.zones[a.addr], w.now
				case "priority 0":
					w.neverMaster = c.addr
				}
				w.run(500)
				killAll(c)
				w.until(5000, "the cutoff is stored", func() bool {
					g, stored := w.group(), a.store.cutoff
					return len(g.Holders.Members) == 1 && len(stored.Names()) == 1 && stored.HoldersVersion == g.LastVersion
				})
				syncAll(a, b)
				snapshot, returns := a.store, seed%2 == 0
				if returns {
					c.comeBack()
					w.until(5000, "the node is up", func() bool { return c.streaming && w.group().Nodes[c.addr].Up })
					w.run(300)
					syncAll(c)
				}
				w.blackout()
				a.store = snapshot
				a.start()
				b.start()
				serves := w.servesAfter(w.opened)
				if w.run(700); serves() != (kind == "holder" && !returns) {
					w.fail("serves: %v; reason %q", serves(), w.group().Reason)
				}
			}
		})
	}
}

// laterPowerCut is a history in which the dead nodes may return before all lose power. Afterwards any directory may be
// an old one. It reports whether a master has served without the missing nodes.
func laterPowerCut(t *testing.T, seed uint64, f fault) bool {
	w, survivors, dead := loseMinority(t, seed, f)
	oneIn := func(n int) bool { return w.r.IntN(n) == 0 }
	if !oneIn(5) {
		syncAll(survivors...)
	}
	oldLog, backups := w.state, map[*modelNode]modelNode{}
	for _, n := range survivors {
		backups[n] = *n
	}
	for range w.r.IntN(4) {
		switch n := dead[w.r.IntN(len(dead))]; w.r.IntN(5) {
		case 0:
			w.disturb()
		case 1:
			w.nodes[w.group().Master.Addr].cutPower()
			n.comeBack()
		case 2:
			w.alarm[n.addr] = true // it replicates, but does not become a holder
			n.comeBack()
			for ms := 0; ms < 1000 && !n.streaming; ms++ {
				w.millisecond()
			}
			if w.run(100); oneIn(2) {
				syncAll(n)
				killAll(n)
			}
		case 3:
			n.comeBack()
		}
		w.run(w.r.IntN(400))
	}
	if last := len(survivors) - 1; oneIn(5) {
		survivors, dead = survivors[:last], append([]*modelNode{survivors[last]}, dead...)
	}
	syncAll(dead...)
	w.blackout()
	if w.run(10); oneIn(2) {
		w.restoreLog(oldLog)
		w.leaders[0].a.Restored = oneIn(4) // a copy; otherwise a rollback that nothing reveals
	}
	for _, n := range survivors {
		if oneIn(6) {
			w.log("restore the directory of %s", n.addr)
			old := backups[n]
			n.promised, n.store = old.promised, modelStore{written: old.store.synced, synced: old.store.synced}
			if f == trustsCopiedDirs {
				n.store.id, n.store.cutoff = old.store.id, old.store.cutoff
			}
		}
		n.start()
	}
	w.run(700)
	return slices.ContainsFunc(survivors, func(n *modelNode) bool { return n.serving })
}

func TestModelLaterPowerCut(t *testing.T) {
	served := 0
	for seed := range uint64(few()) {
		if laterPowerCut(t, seed, "") {
			served++
		}
	}
	if t.Logf("%d of %d groups have served", served, few()); served < few()/10 {
		t.Error("too few histories reach the rule")
	}
}

func TestModelCatchesBrokenCutoffs(t *testing.T) {
	testkit.Long(t)
	for _, f := range []fault{feedsPastCutoff, omitsOffset, omitsReceivers, hidesLaterRoles, trustsCopiedDirs} {
		loses := func(seed uint64) (lost bool) {
			defer func() {
				if v := recover(); v != nil {
					lost = strings.Contains(string(v.(violation)), "lacks the answered write")
				}
			}()
			laterPowerCut(t, seed, f)
			return false
		}
		seed := catchingSeeds[f]
		for ; !loses(seed); seed++ {
			if seed == 1000 {
				t.Fatalf("no history shows the fault: %s", f)
			}
		}
		t.Logf("seed %d: %s", seed, f)
	}
}
