package failover

import (
	"errors"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// anySwitchover names the next master, if the node that it draws can take over. Like drawDiffers, it leaves w.r and
// the histories with a broken rule alone.
func (w *world) anySwitchover() {
	l, to := w.leaders[len(w.leaders)-1], Target{w.addrs[int(w.numbers)%len(w.addrs)], w.opened, true}
	if w.fault == "" {
		if c, err := to.Switch(w.group(), l.a, w.now); err == nil {
			w.log("switchover to %s", to.Addr)
			w.propose(l, c)
			return
		}
	}
	w.switchover()
}

// Only the third node has a good clock, so it would win wherever a rule of named.go is missing.
func TestModelNamedSwitchover(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	pause := func(w *world, n *modelNode) { n.frozen = true; w.later(600, func() { n.frozen = false }) }
	for name, c := range map[string]struct {
		hinder func(w *world, master, target *modelNode)
		moves  bool
	}{
		"nothing":                {func(*world, *modelNode, *modelNode) {}, true},
		"a new leader":           {func(w *world, _, _ *modelNode) { w.elect() }, true},
		"the target pauses":      {func(w *world, _, n *modelNode) { pause(w, n) }, true},
		"it pauses, new leader":  {func(w *world, _, n *modelNode) { pause(w, n); w.elect() }, true},
		"the target dies":        {func(_ *world, _, n *modelNode) { killAll(n) }, false},
		"the target freezes":     {func(_ *world, _, n *modelNode) { n.frozen = true }, false},
		"it dies, master pauses": {func(w *world, m, n *modelNode) { killAll(n); pause(w, m) }, false},
	} {
		for _, phase := range []group.Phase{group.Switching, group.Sealing, group.Promoting} {
			t.Run(name+"/"+string(phase), func(t *testing.T) {
				for seed := range uint64(4) {
					w := newStoppingWorld(t, seed, group.Settings{WriteAcks: int(min(seed, 1))})
					w.raiseDownAfter()
					w.apply(&group.Set{Options: []group.Option{{Name: "failover-timeout", Value: "10000"}}})
					master, target, third := w.cast()
					master.differs, target.differs, third.differs = seed == 1, seed == 2, seed == 3
					master.clockSkewed, target.clockSkewed = true, true
					w.run(100)
					w.until(2000, "the switchover begins", func() bool {
						c, err := Target{target.addr, w.opened, true}.Switch(w.group(), w.leaders[len(w.leaders)-1].a, w.now)
						if err == nil {
							w.apply(c)
						}
						return err == nil
					})
					w.until(3000, "the phase begins", func() bool { return w.group().Phase == phase })
					c.hinder(w, master, target)
					w.until(10000, "a master serves", w.servesAfter(w.opened))
					want := map[bool]*modelNode{true: target, false: master}[c.moves]
					if g := w.group(); g.Master.Addr != want.addr || w.losses > 0 || g.Attempt.Named {
						w.fail("%s is the master after %d announced losses, want %s", g.Master.Addr, w.losses, want.addr)
					}
				}
			})
		}
	}
}

func TestNamedNodeIsRefusedWithTheReason(t *testing.T) {
	for want, spoil := range map[string]func(to *Target, master, n *node){
		"accepted":            func(to *Target, _, n *node) { to.MayDiffer, n.probe.Differs = true, true },
		"INPROG":              func(to *Target, _, _ *node) { to.Epoch-- },
		"ISMASTER":            func(to *Target, _, _ *node) { to.Addr = "a" },
		"not a node":          func(to *Target, _, _ *node) { to.Addr = "x" },
		"cannot hand over":    func(to *Target, m, _ *node) { to.Addr, m.down = "a", true },
		"not a Holdfast node": func(_ *Target, _, n *node) { n.plain, n.probe = true, nil },
		"does not answer":     func(_ *Target, _, n *node) { n.probe = nil },
		"is stopped":          func(_ *Target, _, n *node) { n.probe.Stopping = true },
		"is loading":          func(_ *Target, _, n *node) { n.probe.Loading = true },
		"needs a copy":        func(_ *Target, _, n *node) { n.probe.Unfit = "why" },
		"replica-priority 0":  func(_ *Target, _, n *node) { n.probe.Priority = 0 },
		"a disk":              func(_ *Target, _, n *node) { n.probe.Disk = protocol.Disk{Known: true, Fault: "full"} },
		"differs":             func(_ *Target, _, n *node) { n.probe.Differs = true },
		"does not replicate":  func(_ *Target, _, n *node) { n.probe.Link = protocol.LinkDown },
		"lags":                func(_ *Target, m, _ *node) { m.probe.Offset += 2 * caughtUpWithin },
	} {
		story{say: func(string, time.Duration, *protocol.ProbeReply) {}, watch: func(g *group.Group, a *Answers, now time.Time) {
			to := Target{Addr: "b", Epoch: g.Epoch}
			spoil(&to, a.node("a"), a.node("b"))
			_, err := to.Switch(g, a, now)
			if err == nil {
				err = errors.New("accepted")
			}
			if !strings.Contains(err.Error(), want) {
				t.Errorf("got %q, want %q", err, want)
			}
		}}.play(t, time.Millisecond, func(Action) bool { return true })
	}
}
