package site_test

import (
	"math/rand/v2"
	"testing"

	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// The random histories have two groups. These stories have a third.

func newPair(sourceID string, seed int) (w *world, source, standby *side) {
	source, standby = newSide(sourceID, "A"), newSide("b", "B")
	w = &world{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), sides: [2]*side{source, standby}, seen: map[string]int{}}
	w.write(source)
	w.follow(standby, false)
	w.settle()
	return w, source, standby
}

func (w *world) admit(source, standby *side) {
	w.execute(source, protocol.SiteRequest{Action: protocol.SiteAdmit, From: standby.report()})
}

func TestFenceForACloneDoesNotPromoteItsOriginal(t *testing.T) {
	w, source, original := newPair("a", 0)
	w.cloneMachines(original)
	w.sides[1], w.clone = w.clone, nil
	w.follow(w.sides[1], false)
	w.settle()
	w.promote(original, true)
	w.promote(w.sides[1], true)
	w.settle()
	if !whole(w.sides[1], source) {
		t.Fatalf("the clone has not taken over: %q", w.story)
	}
	for _, r := range source.log {
		if site.Apply(original.site(), original.id, r.site, original.promotion()).State == protocol.SitePrimary {
			t.Fatalf("the original takes over too, by %+v", r.site)
		}
	}
}

func TestFormerStandbyDoesNotFenceWhenItRejoins(t *testing.T) {
	w, source, former := newPair("a", 0)
	w.admit(source, newSide("c", "C"))
	w.force(former)
	w.follow(former, true)
	w.settle()
	if !whole(source, former) {
		t.Fatalf("the pair is not whole: %q", w.story)
	}
}

func TestReturningPrimaryFencesItselfAfterItWasReplaced(t *testing.T) {
	w, lost, successor := newPair("a", 0)
	w.force(successor)
	w.admit(successor, newSide("c", "C"))
	w.settle()
	if !lost.is(protocol.SiteFenced) {
		t.Fatalf("it is %s: %q", lost.site().State, w.story)
	}
}

func TestPrimaryWithAStandbyFollowsNoThirdSide(t *testing.T) {
	peers := []protocol.SitePeer{{Group: "b", Nodes: []string{"B"}}, {Group: "c", Nodes: []string{"C"}}, {Addrs: []string{"D"}}, {Addrs: []string{"E"}}}
	for i, standby := range peers {
		own := protocol.SiteReport{Site: protocol.Site{Peer: standby}, Contact: protocol.SiteContact{Connected: true}}
		for j, source := range peers {
			if _, err := site.Follow(own, protocol.SiteRequest{Peer: source, Replace: true}, true); (err == nil) != (i == j) {
				t.Errorf("with the standby %s, following %s: %v", standby, source, err)
			}
		}
	}
}

func TestOnlyAStandbyAtRestEndsADoubt(t *testing.T) {
	_, source, standby := newPair("a", 0)
	own := source.report()
	own.Site = site.Doubt(own.Site)
	for _, c := range []struct {
		peer          protocol.SiteState
		turn, pending uint64
		want          protocol.SiteState
		inDoubt       bool
	}{
		{protocol.SiteFollowing, 0, 0, protocol.SitePrimary, false},
		{protocol.SiteStuck, 0, 0, protocol.SitePrimary, false},
		{protocol.SiteFollowing, 0, 1, protocol.SiteFenced, true},
		{protocol.SiteFenced, 0, 0, protocol.SiteFenced, true},
		{protocol.SitePrimary, 1, 0, protocol.SiteFenced, false},
	} {
		peer := standby.report()
		peer.State, peer.Turn, peer.Pending = c.peer, c.turn, c.pending
		if got := site.Meet(own, peer); got.State != c.want || got.InDoubt != c.inDoubt {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
