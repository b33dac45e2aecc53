package groupsetup

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// A group's place in a pair of sites, and the standby's position as each side knows it, travel as these settings.
// Unlike other changes, they are a part of the open unit. Otherwise a failover could separate a position from the
// writes that it covers, and the next master would repeat or miss them.
var (
	siteKey     = Key{Kind: Setting, Name: "group.site"}
	followedKey = Key{Kind: Setting, Name: "group.source"}
	neededKey   = Key{Kind: Setting, Name: "group.standby"}
)

// SetSite changes and replicates engine.State.Site. The node must be the group's master.
func (g *Setup) SetSite(next protocol.Site) {
	if next.State != g.Site.State {
		g.Log.Warn("The group is now "+next.State.String(), "was", g.Site.State.String(), "turn", next.Turn, "peer", next.Peer.String())
	}
	next.Version = g.NextSiteVersion()
	g.Site, g.notices.due.values = next, true
	g.addToUnit(g.siteChange())
	g.SiteChanged()
}

// SetFollowed changes and replicates engine.State.Followed. The node must be the group's master.
func (g *Setup) SetFollowed(p protocol.StreamPoint) {
	g.Followed, g.FollowedAt = p, time.Now()
	g.addToUnit(g.followedChange())
}

// SetStandbyNeeds changes and replicates engine.State.StandbyNeeds. The node must be the group's master.
func (g *Setup) SetStandbyNeeds(offset uint64) {
	g.StandbyNeeds = offset
	g.addToUnit(g.neededChange())
	g.RefreshFlags()
}

func (g *Setup) neededChange() Change {
	return Change{Key: neededKey, Text: strconv.FormatUint(g.StandbyNeeds, 10)}
}

func (g *Setup) addToUnit(c Change) {
	g.Unit.Begin()
	g.Unit.AddSetup(g.encode([]Change{c}), &g.last)
	g.Unit.End()
}

// SiteIn returns the state that c carries, if any.
func SiteIn(c Change) (s protocol.Site, ok bool) {
	if c.Key != siteKey {
		return s, false
	}
	return ParseSite(protocol.SiteRecord{JSON: c.Text}), true
}

// ParseSite returns the state in a record. One that cannot be read counts as stuck, which takes no writes.
func ParseSite(r protocol.SiteRecord) (s protocol.Site) {
	if err := json.Unmarshal([]byte(r.JSON), &s); err != nil {
		s = protocol.Site{Version: r.Version, State: protocol.SiteStuck, Reason: "its stored state is damaged: " + err.Error()}
	}
	return s
}

func (g *Setup) siteChange() Change {
	text, _ := json.Marshal(g.Site)
	return Change{Key: siteKey, Text: string(text)}
}

func (g *Setup) followedChange() Change {
	p := g.Followed
	return Change{Key: followedKey, Text: fmt.Sprintf("%s:%d:%d:%d:%d", p.ID, p.Offset, p.DB, p.Epoch, max(g.FollowedAt.Unix(), 0))}
}

// parseFollowed reads what followedChange has written. No source continues from the result of any other text.
func parseFollowed(text string) (protocol.StreamPoint, time.Time) {
	id, rest, _ := strings.Cut(text, ":")
	var numbers [4]uint64
	for i := range numbers {
		digits, after, _ := strings.Cut(rest, ":")
		n, err := strconv.ParseUint(digits, 10, 63)
		if err != nil {
			return protocol.StreamPoint{}, time.Time{}
		}
		numbers[i], rest = n, after
	}
	return protocol.StreamPoint{ID: id, Offset: numbers[0], DB: int(numbers[1]), Epoch: numbers[2]}, time.Unix(int64(numbers[3]), 0)
}

// siteChanges returns these settings, or nothing for a group that needs none: 0.2.0 may be among its nodes.
func (g *Setup) siteChanges() []Change {
	if c := g.siteChange(); c.Text != "{}" {
		return []Change{c, g.followedChange(), g.neededChange()}
	}
	return nil
}

func (g *Setup) forgetSite() {
	g.Site, g.Followed, g.StandbyNeeds = protocol.Site{}, protocol.StreamPoint{}, 0
}
