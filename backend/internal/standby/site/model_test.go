package site_test

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/standby/site"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

var histories = flag.Int("histories", 100, "random histories of each kind")

// What must never happen. The operator allows the first two with promote --force or follow --stop.
const (
	twoPrimaries    = "both sides acknowledge writes"
	lostWrite       = "the primary lacks an acknowledged write"
	destroyedWrite  = "an acknowledged write is neither in a side's data nor in a saved file"
	repeatedWrite   = "a side has a write twice, or out of order"
	phantomWrite    = "the standby's data is not a prefix of its source's"
	needlessCopy    = "the standby cannot continue without a new copy"
	replacedUnasked = "a complete copy is replaced unasked"
	notConverged    = "after the faults, there is not one primary with an up-to-date standby"
	notFenced       = "after the faults, the primary of an earlier turn still takes writes"
	notSwitched     = "after the faults, a planned switch does not finish"
)

// flaw is a rule that the model breaks on purpose.
type flaw string

const (
	promoteOnReport     flaw = "the standby takes over on a report of the fence"
	reportUnconfirmed   flaw = "a group reports a state that is not confirmed"
	liftOnTimeout       flaw = "a timeout lifts the fence"
	feedUnconfirmed     flaw = "the source sends records that are not confirmed"
	trustAnyCaller      flaw = "a clone counts as the peer"
	positionAfterState  flaw = "the old primary follows before it has recorded its position"
	unfenceBeforeCancel flaw = "the server's fence is lifted before the turn is refused"
	roleFromData        flaw = "a new master takes the role in its data"
	reportUncommitted   flaw = "a group reports a role that is not committed"
	feedUncommitted     flaw = "the source sends a fence that is not committed"
	followWithOtherData flaw = "a fenced group follows although it has lost data"
)

const all = 1 << 20 // more records than any history has

// event happens at one side, with a relative frequency.
type event struct {
	weight int
	happen func(*world, *side)
}

var plannedEvents = []event{
	{20, (*world).write},
	{12, (*world).meet},
	{30, func(w *world, s *side) { s.confirm(1 + w.IntN(6)) }},
	{30, func(w *world, s *side) { w.replicate(s, 1+w.IntN(6)) }},
	{40, func(_ *world, s *side) { s.commit() }},
	{50, func(w *world, _ *side) { w.take()() }},
	{4, func(w *world, _ *side) { w.take() }},
	{10, func(w *world, _ *side) { w.repeat() }},
	{6, (*world).failOver},
	{6, func(w *world, s *side) { w.promote(s, w.IntN(4) > 0) }},
	{2, (*world).timeOut},
}

var repairEvents = slices.Concat(plannedEvents, []event{
	{2, func(w *world, s *side) { w.follow(s, w.IntN(2) == 0) }},
	{1, func(w *world, s *side) {
		if !s.isServer() {
			w.set(s, site.Stick(s.site(), "a command failed"), "failure")
		}
	}},
})

// kind is a kind of history, with transitions that its histories must reach.
type kind struct {
	name    string
	source  string // the ID of the first primary; none for a server
	events  []event
	reaches []string
}

var (
	planned = kind{"planned", "a", plannedEvents, []string{"meet: fenced to following", "meet: fenced to primary"}}
	server  = kind{"server", "", repairEvents, []string{"take: following to primary", "resume: fenced to following", "cancel: fenced to primary"}}
	cloned  = kind{"cloned", "a", slices.Concat(plannedEvents, []event{{1, (*world).cloneMachines}, {1, func(w *world, s *side) {
		if s == w.clone {
			w.force(s)
		}
	}}}), planned.reaches}
	lossy = kind{"lossy", "a", slices.Concat(repairEvents, []event{{1, (*world).loseData}}), []string{"recover: primary to copying", "recover: following to primary", "recover: primary to fenced"}}
	kinds = []kind{
		planned, server, cloned, lossy,
		{"replaced", "a", repairEvents, []string{"follow: stuck to following", "follow: following to copying"}},
		{"forced", "a", slices.Concat(repairEvents, []event{{2, (*world).force}}), []string{"force: fenced to primary", "force: stuck to primary", "follow: fenced to copying"}},
		{"stopped", "a", slices.Concat(repairEvents, []event{{1, (*world).force}, {1, (*world).leave}}), []string{"leave: copying to primary"}},
	}
)

func TestRandomHistories(t *testing.T) {
	testkit.Long(t)
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			t.Parallel()
			seen := map[string]int{}
			for seed := range *histories {
				if w := play(k, "", seed, seen); w.violation != "" {
					t.Fatalf("history %d:\n%s\n%s", seed, strings.Join(w.story, "\n"), w.violation)
				}
			}
			for _, transition := range k.reaches {
				if seen[transition] == 0 {
					t.Errorf("no history has %q: %v", transition, seen)
				}
			}
		})
	}
}

func TestBrokenRulesAreNoticed(t *testing.T) {
	testkit.Long(t)
	for _, c := range []struct {
		flaw flaw
		kind kind
		want string
	}{
		{promoteOnReport, planned, lostWrite},
		{reportUnconfirmed, planned, twoPrimaries},
		{liftOnTimeout, planned, twoPrimaries},
		{liftOnTimeout, server, twoPrimaries},
		{feedUnconfirmed, planned, phantomWrite},
		{feedUnconfirmed, planned, twoPrimaries},
		{trustAnyCaller, cloned, notConverged},
		{positionAfterState, planned, repeatedWrite},
		{unfenceBeforeCancel, server, twoPrimaries},
		{roleFromData, lossy, twoPrimaries},
		{reportUncommitted, lossy, twoPrimaries},
		{feedUncommitted, lossy, twoPrimaries},
		{followWithOtherData, lossy, phantomWrite},
	} {
		t.Run(string(c.flaw), func(t *testing.T) {
			t.Parallel()
			for seed := range 5000 {
				if play(c.kind, c.flaw, seed, map[string]int{}).violation == c.want {
					return
				}
			}
			t.Errorf("no history ends with %q", c.want)
		})
	}
}

// play runs one history: times of faults, each followed by a calm time.
func play(k kind, f flaw, seed int, seen map[string]int) *world {
	w, _, _ := newPair(k.source, seed)
	w.flaw, w.seen = f, seen
	for round := 0; round < 3 && w.violation == ""; round++ {
		w.disturb(k.events)
		w.heal()
	}
	return w
}

// disturb lets random events happen. Their frequencies vary, so that each part is at times the slowest.
func (w *world) disturb(events []event) {
	var urn []event
	for _, e := range events {
		urn = append(urn, slices.Repeat([]event{e}, e.weight<<w.IntN(3))...)
	}
	for range w.IntN(500) {
		s := w.sides[w.IntN(2)]
		if w.clone != nil && w.IntN(3) == 0 {
			s = w.clone
		}
		urn[w.IntN(len(urn))].happen(w, s)
		w.check()
	}
}

func (w *world) check() {
	split := w.forced || w.left
	w.require(split || !w.sides[0].acknowledges() || !w.sides[1].acknowledges(), twoPrimaries)
	for _, s := range w.sides {
		data, source := s.last().data, w.other(s).last().data
		for i := 1; i < len(data); i++ {
			w.require(data[i-1] < data[i], repeatedWrite)
		}
		if s.acknowledges() && !split && !w.lost {
			w.require(containsInOrder(data, w.acknowledged), lostWrite)
		}
		if s.is(protocol.SiteFollowing) && (!w.lost || w.other(s).continues(s.last().followed)) {
			w.require(len(data) <= len(source) && slices.Equal(data, source[:len(data)]), phantomWrite)
		}
	}
}

func containsInOrder(data, writes []int) bool {
	for _, write := range data {
		if len(writes) > 0 && writes[0] == write {
			writes = writes[1:]
		}
	}
	return len(writes) == 0
}

// settle lets everything run without faults.
func (w *world) settle() {
	for range 6 {
		for _, s := range w.sides {
			w.meet(s)
			w.replicate(s, all)
			s.confirm(all)
			s.commit()
		}
		w.replicate(w.sides[0], all)
		for len(w.network) > 0 {
			w.take()()
		}
	}
}

// heal ends the faults. The pair must then become whole with no more help than the manual asks for, and switch.
func (w *world) heal() {
	w.tell("the faults end")
	w.settle()
	w.timeOut(w.sides[0])
	w.timeOut(w.sides[1])
	w.settle()
	switch {
	case w.forced || w.left:
		w.reunite()
	case w.sides[0].isServer():
		w.repeatInterrupted()
	}
	primary, standby := w.roles()
	if standby.is(protocol.SiteStuck) {
		w.follow(standby, w.lost)
	}
	w.write(primary)
	w.settle()
	w.check()
	w.require(whole(primary, standby), notConverged)
	w.promote(standby, true)
	w.settle()
	w.check()
	w.require(whole(standby, primary), notSwitched)
	if w.lost {
		w.acknowledged, w.lost = slices.Clone(standby.last().data), false
	}
}

func whole(primary, standby *side) bool {
	return primary.acknowledges() && standby.is(protocol.SiteFollowing) && slices.Equal(primary.last().data, standby.last().data)
}

func (w *world) roles() (primary, standby *side) {
	s := w.sides[w.IntN(2)]
	if s.is(protocol.SitePrimary) {
		return s, w.other(s)
	}
	return w.other(s), s
}

// repeatInterrupted repeats a command that has left the server or the group fenced.
func (w *world) repeatInterrupted() {
	for _, s := range w.sides {
		if s.is(protocol.SiteFenced) {
			w.promote(w.other(s), true)
			w.settle()
		}
	}
}

// reunite makes one pair of two groups that may both have taken writes.
func (w *world) reunite() {
	primary, standby := w.roles()
	w.require(w.left || !standby.acknowledges() || primary.site().Turn == standby.site().Turn, notFenced)
	if !primary.acknowledges() {
		// Only an operator who has ended the pair, or told each group to follow the other, is left without a primary.
		w.require(w.left || primary.is(protocol.SiteCopying) && standby.is(protocol.SiteCopying), notConverged)
		w.force(primary)
		w.leave(primary)
	}
	w.follow(standby, true)
	w.settle()
	everything := slices.Concat(primary.last().data, primary.last().kept, standby.last().kept)
	for _, write := range w.acknowledged {
		w.require(slices.Contains(everything, write), destroyedWrite)
	}
	// A late follow --replace could still reverse the operator's choice between two primaries.
	w.old, w.acknowledged, w.forced, w.left = nil, slices.Clone(primary.last().data), false, false
}
