package main

import (
	"os"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestWorstHasARowForEachEvent(t *testing.T) {
	testkit.Long(t)
	out, err := peerbench(t, "worst", "--holdfast", holdfastProgram(t), "--server", redistest.Path(t), "--rounds", "1", "--scale", "0.01")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, e := range (&worstOptions{kind: "hash", scale: 0.01}).events() {
		wantTexts(t, out, "| "+e.title+" |")
	}
}

func TestWorstFailsAnEventThatAlarmsTheSentinels(t *testing.T) {
	testkit.Long(t)
	d, err := deploy(t.Context(), contender{"server", redistest.Path(t), "no", (*deployment).serverAlone})
	if err != nil {
		t.Fatal(err)
	}
	defer d.close()
	o, s, log := worstOptions{}, &scene{deployment: d, ctx: t.Context()}, ""
	for line, want := range map[string]int64{"+new-epoch 2\n": 1, "+write-acks-degraded\n-write-acks-degraded\n": 1, "+sdown\n": 0} {
		log += line
		got := o.measure(s, event{prepare: func(*scene) {}, happen: func(s *scene) { s.err = os.WriteFile(d.logFile(1), []byte(log), 0o600) }})
		if s.err != nil || got.Failed() != want {
			t.Errorf("after %q: failures %v, error %v", line, got.Errors, s.err)
		}
	}
}
