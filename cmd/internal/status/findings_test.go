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
	if printGroup(&out, p, false); !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

// A reader gets the outage first, and a script the master. Neither gets a paragraph twice.
func TestOutageIsPrintedOnce(t *testing.T) {
	long := strings.Repeat("x", paragraphLength+1)
	p := &groupStatus{
		Group: view.Group{Topology: &topology.Topology{Group: "g"}},
		verdicts: verdict.Verdicts{
			Leaderless: long, Quorum: verdict.Verdict{Answer: verdict.No, Reason: long},
			Outage:   verdict.Outage{Summary: "b is down.", Advice: "Start it.", Notices: []string{"symptom"}},
			Findings: []verdict.Finding{{Condition: protocol.Condition{Text: "symptom"}}},
		},
	}
	for terminal, first := range map[bool]string{true: "b is down.\nStart it.\n\ngroup g:", false: "group g:"} {
		var out strings.Builder
		printGroup(&out, p, terminal)
		for text, want := range map[string]int{"^" + first: 1, "b is down.": 1, long: 1, `  quorum: no (see "waits")`: 1, "symptom": 0} {
			if got := strings.Count("^"+out.String(), text); got != want {
				t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, &out)
			}
		}
	}
}
