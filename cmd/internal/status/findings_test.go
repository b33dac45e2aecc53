package status

import (
	"regexp"
	"strings"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/up"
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
	p.verdicts.Copies = verdict.Copies{State: "equal", Reason: "when"}
	p.verdicts.Reads.Summary, p.verdicts.Latency.Summary = "none", "low"
	const want = `group g: stable but impaired, epoch 0, master a, write-acks 0
  serving: yes (good)
  quorum: yes (good)
  failover possible: no (two lines)
  whole: no (two lines)
  backup: ok (age 1s)
  copies: equal (when)
  upgrade: unknown (who)
  reads: none
  latency: low
  problem (kind) from sentinel s1, sentinel s2: what
  notice (other) from node b: why
  notice (other-group) from sentinel s3: `
	var out strings.Builder
	if printGroup(&out, viaJSON(t, p.report(new(up.State))), nil); !strings.HasPrefix(out.String(), want) {
		t.Errorf("got\n%s\nwant\n%s", out.String(), want)
	}
}

// A reader gets the outage first, and a script the master. On a small terminal, the verdicts and the outage come last.
func TestOutageIsPrintedOnce(t *testing.T) {
	long := strings.Repeat("x", paragraphLength+1)
	p := &groupStatus{
		Group: view.Group{Topology: &topology.Topology{Group: "g"}},
		verdicts: verdict.Verdicts{
			Leaderless: long, Quorum: verdict.Verdict{Answer: verdict.No, Reason: "a: " + long},
			Whole:    verdict.Verdict{Answer: verdict.No, Reason: "b: " + long},
			Outage:   verdict.Outage{Summary: "b is down.", Advice: "Start it.", Notices: []string{"symptom"}},
			Findings: []verdict.Finding{{Condition: protocol.Condition{Text: "symptom"}}, {Condition: protocol.Condition{Text: "other"}}},
		},
	}
	const verdicts = `group g:.*quorum: no \(a: see "waits"\).*whole: no \(b: see "waits"\)`
	const fits, scrolls = `^b is down.\nStart it.\n\n` + verdicts + `.*other.*NODE`, `^NODE.*other\n\n` + verdicts + `.*\n\nb is down.\nStart it.\n$`
	for terminal, want := range map[*Terminal]string{
		nil: `^group g:.*b is down.*quorum: no \(a: x+\).*whole: no \(b: see "quorum"\).*other.*NODE`,
		{}:  fits, {80, 24}: fits, {80, 12}: scrolls, {20, 24}: scrolls,
	} {
		var out strings.Builder
		printGroup(&out, viaJSON(t, p.report(new(up.State))), terminal)
		if got := out.String(); !regexp.MustCompile("(?s)"+want).MatchString(got) || strings.Count(got, "b is down") != 1 || strings.Contains(got, "symptom") {
			t.Errorf("terminal %v: got\n%s\nwant %s", terminal, got, want)
		}
	}
}

func TestVerdictsKeepTheirOwnReasonsInAPipe(t *testing.T) {
	no := verdict.Verdict{Answer: verdict.No, Reason: strings.Repeat("x", paragraphLength+1)}
	p := &groupStatus{Group: view.Group{Topology: new(topology.Topology)}, verdicts: verdict.Verdicts{Failover: no, Whole: no}}
	for terminal, want := range map[*Terminal]int{nil: 2, {}: 1} {
		var out strings.Builder
		if printGroup(&out, viaJSON(t, p.report(new(up.State))), terminal); strings.Count(out.String(), no.Reason) != want {
			t.Errorf("terminal %v: got\n%s", terminal, &out)
		}
	}
}

func TestRefusalIsPrintedOnce(t *testing.T) {
	g := view.Group{Topology: &topology.Topology{Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: "a:1", Up: true}}}
	for _, addr := range []string{"a:1", "b:1"} {
		g.Nodes = append(g.Nodes, view.Node{Addr: addr, Err: &view.Refused{Addrs: []string{addr}, Reply: "WRONGPASS"}})
	}
	for _, terminal := range []*Terminal{nil, {}} {
		var out strings.Builder
		printGroup(&out, viaJSON(t, (&groupStatus{Group: g, verdicts: g.Judge()}).report(new(up.State))), terminal)
		if strings.Count(out.String(), "--auth-user") != 1 || !strings.Contains(out.String(), `a:1, b:1 refuse the default user: see "serving"`) {
			t.Errorf("terminal %v: got\n%s", terminal, &out)
		}
	}
}
