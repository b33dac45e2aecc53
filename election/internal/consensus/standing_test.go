package consensus

import (
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

// listing returns the identity of the first of members.
func listing(members, founding string, at uint64) (id Identity) {
	for _, name := range strings.Fields(members) {
		id.Members = append(id.Members, Member{name[:1], name})
	}
	id.Self, id.Foundings, id.ListedAt = id.Members[0], strings.Fields(founding), at
	return id
}

func TestStandingOfACaller(t *testing.T) {
	caller := listing("c a b", "x", 10)
	for name, c := range map[string]struct {
		own              Identity
		departed         bool
		removed, shunned bool
		claim            protocol.ClaimKind
	}{
		"a member":                         {own: listing("a b c", "x", 10)},
		"removed":                          {own: listing("a b d", "x", 20), departed: true, removed: true},
		"removed, down to one":             {own: listing("a", "x", 20), departed: true, removed: true, shunned: true},
		"replaced":                         {own: listing("a b c2", "x", 20), removed: true},
		"only missing from the list":       {own: listing("a d", "x", 20)},
		"added again since":                {own: listing("a b", "x", 5), departed: true},
		"added again, not registered yet":  {own: listing("a b c", "x", 20), departed: true},
		"removed from another group":       {own: listing("a d", "y", 20), departed: true, claim: protocol.OtherLog},
		"emptied and bootstrapped":         {own: listing("a", "y", 1), shunned: true, claim: protocol.OtherLog},
		"rolled back":                      {own: listing("a", "x", 1), shunned: true, claim: protocol.LaterLog},
		"another group at another address": {own: listing("e", "y", 1), shunned: true},
		"copying the log":                  {own: listing("a", "", 1)},
	} {
		if removed, shunned, claim := c.own.knowsRemovalOf(caller, c.departed), c.own.shuns(caller), c.own.claimBy(caller); removed != c.removed || shunned != c.shunned || claim != c.claim {
			t.Errorf("%s: removed %v, shunned %v, claim %q", name, removed, shunned, claim)
		}
	}
}

func TestUndoneAdditionMayBeRepeated(t *testing.T) {
	joiner := listing("c a b", "x", 10)
	joiner.Joins = true
	for name, own := range map[string]Identity{
		"undone":        listing("a b", "x", 1),
		"another group": listing("a b", "y", 1),
		"rolled back":   listing("a", "x", 1),
		"replaced":      listing("a b c2", "x", 20),
	} {
		if got := own.lostAdditionOf(joiner); got != (name == "undone") {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestWhoProvesARemoval(t *testing.T) {
	says := func(id Identity) Identity { id.Removed = true; return id }
	for name, c := range map[string]struct {
		peers []Identity
		want  bool
	}{
		"nobody answers":                  {[]Identity{{}, {}}, false},
		"one member":                      {[]Identity{{}, says(listing("a b d", "x", 20))}, true},
		"another group":                   {[]Identity{says(listing("a b", "y", 20))}, false},
		"lists alone":                     {[]Identity{listing("a b", "x", 20), listing("b a", "x", 20)}, false},
		"one of an earlier release":       {[]Identity{listing("a", "x", 0), {}}, false},
		"most, of an earlier release":     {[]Identity{listing("a b", "x", 0), listing("b a", "x", 0)}, true},
		"strangers of an earlier release": {[]Identity{listing("a b", "y", 0), listing("b a", "y", 0)}, false},
	} {
		if got := listing("c a b", "x", 10).isRemovedBy(c.peers); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestSentinelThatStoredItsRemovalLearnsOfIt(t *testing.T) {
	member, caller := listing("a b", "x", 20), listing("a b", "x", 20)
	caller.Self = Member{"c", "c"}
	if !member.knowsRemovalOf(caller, true) || member.knowsRemovalOf(caller, false) {
		t.Error("the same list proves a removal exactly if its entry is applied")
	}
}
