package status

import (
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

// Scripts read the lines of the verdicts. Conditions are printed whatever their kind, problems first.
func TestSummaryOfAGroup(t *testing.T) {
	problem := protocol.Condition{Problem: true, Kind: "kind", Text: "what"}
	yes, no := verdict.Verdict{Answer: verdict.Yes, Reason: "good"}, verdict.Verdict{Answer: verdict.No, Reason: "two\nlines"}
	p := &groupStatus{
		Group: view.Group{
			Topology:  &topology.Topology{Group: "g", Phase: topology.Stable, Master: topology.Node{Addr: "a"}},
			Strangers: []*protocol.StrangerError{{Addr: "s3"}},
		},
		verdicts: verdict.Verdicts{Serving: yes, Quorum: yes, Failover: no, Whole: no, Backup: verdict.Backup{State: "ok", Reason: "age 1s"}, Findings: []verdict.Finding{
			{From: "node b", Condition: protocol.Condition{Kind: "other", Text: "why"}},
			{From: "sentinel s1", Condition: problem}, {From: "sentinel s2", Condition: problem},
		}},
	}
	p.verdicts.Upgrade = verdict.Upgrade{State: "unknown", Reason: "who"}
	p.verdicts.Reads.Summary = "none"
	const want = `group g: stable but impaired, epoch 0, master a, write-acks 0
  serving: yes (good)
  quorum: yes (good)
  failover possible: no (two lines)
  whole: no (two lines)
  backup: ok (age 1s)
  upgrade: unknown (who)
  reads: none
  problem (kind) from sentinel s1, sentinel s2: what
  notice (other) from node b: why
  notice (other-group) from sentinel s3: `
	var out strings.Builder
	if printGroup(&out, p); !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}
