package freshness

import "testing"

func TestGathering(t *testing.T) {
	var g Gathering
	want := func(clients int) {
		t.Helper()
		if !g.IsComplete(clients) || clients > 1 && g.IsComplete(clients-1) {
			t.Fatalf("%+v does not wait for exactly %d clients", g, clients)
		}
	}
	want(1)
	g.NoteAnswer(5)
	want(5)
	g.NoteAnswer(1000)
	want(maxGathered)
	g.NoteTimeout(3)
	g.NoteAnswer(3)
	want(3)
	g.NoteTimeout(1)
	for range gatherPause {
		want(1)
		g.NoteAnswer(2)
	}
	want(2)
}
