package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

func TestRecordSite(t *testing.T) {
	const logged = 5
	for name, c := range map[string]struct {
		level          protocol.FeatureLevel
		proposed, file uint64
		stableFor      time.Duration
		want           string
	}{
		"at rest":                    {3, 0, logged, time.Minute, ""},
		"a change":                   {3, 6, 0, 0, "site"},
		"an old proposal":            {3, logged, 0, 0, ""},
		"a lost level":               {0, 6, 0, 0, "set"},
		"a file beside a new master": {3, 0, 6, 0, ""},
		"a file that it has taken":   {3, 7, 6, time.Minute, "site"},
		"a late file":                {3, 0, 6, time.Minute, "seal"},
	} {
		g := &group.Group{
			Phase: group.Stable, Epoch: 1, FeatureLevel: c.level, Site: protocol.SiteRecord{Version: logged}, Master: group.Master{Addr: "m"},
			Nodes: map[string]group.Node{"m": {KnownLevel: protocol.Release040Level}, "r": {}},
		}
		master := &protocol.ProbeReply{Role: protocol.RoleMaster, SealReply: protocol.SealReply{Promised: 1, DataEpoch: 1}}
		master.Site.Record.Version = c.proposed
		replica := &protocol.ProbeReply{Site: protocol.SiteProposal{Record: protocol.SiteRecord{Version: c.file, FromFile: true}}}
		a := &Answers{nodes: map[string]*node{"m": {probe: master}, "r": {probe: replica}}, phase: seenPhase{at: time.Now()}}
		s, got := &step{g: g, a: a, now: a.phase.at.Add(c.stableFor)}, ""
		if s.recordSite(); len(s.plan.Actions) > 0 {
			got = group.KindOf(s.plan.Actions[0].(Commit).Command)
		}
		if got != c.want || a.Site(g) != g.Site {
			t.Errorf("%s: the leader commits %q, want %q; PROBE carries %v", name, got, c.want, a.Site(g))
		}
		if g.Phase = group.Sealing; a.Site(g).Version != max(logged, c.file) {
			t.Errorf("%s: the next master learns %v", name, a.Site(g))
		}
	}
}
