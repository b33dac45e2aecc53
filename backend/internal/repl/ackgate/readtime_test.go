package ackgate

import (
	"testing"
	"time"
)

func TestReadTime(t *testing.T) {
	const length, ms, start = 300 * time.Millisecond, int64(time.Millisecond), int64(time.Hour)
	var r ReadTime
	want := func(when string, now, until int64, wantsProof bool) {
		t.Helper()
		if r.Until() != until || r.WantsProof(now, length) != wantsProof {
			t.Errorf("%s: it ends at %d, want %d; wants a proof: %v", when, r.Until(), until, !wantsProof)
		}
	}
	r.Update(1, 10, length)
	want("at first", start, 0, true)
	r.AwaitProof(20, start)
	r.Update(1, 19, length)
	want("while the proof is under way", start+10*ms, 0, false)
	r.Update(1, 20, length)
	want("after the confirmation", start+70*ms, start+280*ms, false)
	want("after a third", start+100*ms, start+280*ms, true)
	r.AwaitProof(30, start+100*ms)
	r.Update(2, 30, length)
	want("in the next epoch", start+110*ms, 0, true)
}

func TestReadWaitsForItsProofOrForReadTime(t *testing.T) {
	var p PendingReplies
	before := Now()
	p.Add([]byte("read "), ProofOnly(20), 1)
	p.Add([]byte("ping "), 0, 1)
	p.Add([]byte("write "), 30, 1)
	p.Add([]byte("read"), ProofOnly(40), 1)
	for _, c := range []struct {
		confirmed uint64
		readUntil int64
		want      string
	}{
		{19, before, ""},
		{20, before, "read ping "},
		{19, Endless, "read ping "},
		{30, before, "read ping write "},
		{30, Endless, "read ping write read"},
	} {
		isProven := func(proof uint64, readAt int64) bool { return proof <= c.confirmed || readAt < c.readUntil }
		if out, _ := p.Ready(c.confirmed, isProven); string(out) != c.want {
			t.Errorf("%+v: got %q", c, out)
		}
	}
}
