package repl

import (
	"testing"
	"time"
)

func TestResyncLimit(t *testing.T) {
	now := time.Now()
	l := resyncLimit{limit: 1}
	c := NewConfirm(nil)
	feeds := [3]*feed{{holder: c.Join("a")}, {holder: c.Join("b")}, {holder: c.Join("c")}}
	for _, f := range feeds {
		f.setState(FeedWait)
		f.heard.Store(now.UnixNano())
	}
	for _, step := range []struct {
		what   string
		change func()
		want   [3]bool
	}{
		{"three replicas ask", func() {}, [3]bool{true, false, false}},
		{"the first loads", func() { feeds[0].setState(FeedSnapshot) }, [3]bool{true, false, false}},
		{"the others are holders", func() { c.Open(Holders{N: 1, Members: []string{"b", "c"}}, 0) }, [3]bool{true, true, false}},
		{"none is a holder", c.Close, [3]bool{true, false, false}},
		{"the first freezes", func() { now = now.Add(resyncSilence) }, [3]bool{true, true, false}},
		{"the first is done", func() { feeds[0].heard.Store(now.UnixNano()); feeds[0].setState(FeedOnline) }, [3]bool{true, true, false}},
		{"the second reconnects", func() { l.leave(feeds[1]) }, [3]bool{true, false, true}},
		{"the limit is raised", func() { l.limit = 2 }, [3]bool{true, true, true}},
		{"the limit is removed", func() { l.limit = 0 }, [3]bool{true, true, true}},
	} {
		step.change()
		var got [3]bool
		for i, f := range feeds {
			got[i] = l.admits(f, now)
		}
		if got != step.want {
			t.Errorf("%s: admitted %v, want %v", step.what, got, step.want)
		}
	}
}
