package contact

import "testing"

func TestPauseSuspendsAProof(t *testing.T) {
	g := groupOf(3, 2)
	k, _ := tracking(g, 3)
	beat := func(ms int) { k.NoteRunning(at(ms)) }
	confirm := func(ms int) { k.NoteConfirmation(at(ms)) }
	reportOf := func(id string) func(int) { return func(ms int) { k.NoteReport(id, g, at(ms)) } }
	beat(0)
	for _, step := range []struct {
		name    string
		do      func(ms int)
		at, now int
		proven  bool
	}{
		{"a confirmation", confirm, 0, 0, true},
		{"a late heartbeat", beat, 590, 590, true},
		{"a heartbeat of a delayed caller", beat, 10, 700, true},
		{"a request before the next heartbeat", reportOf("a"), 600, 1500, false},
		{"the heartbeat after the pause", beat, 1500, 1500, false},
		{"a confirmation asked for before the pause", confirm, 600, 1500, false},
		{"a majority with one old report", reportOf("b"), 1510, 1510, false},
		{"a new majority", reportOf("c"), 1520, 1520, true},
		{"another pause", beat, 2100, 2100, false},
		{"a new confirmation", confirm, 2100, 2110, true},
	} {
		step.do(step.at)
		if proven := k.Trusts(g, at(step.now)); proven != step.proven {
			t.Errorf("after %s: has a proof: %t", step.name, proven)
		}
		if k.Age(g, at(step.now)) >= Limit {
			t.Errorf("after %s: the proxy counts as cut off", step.name)
		}
	}
}
