package events

import (
	"log/slog"
	"slices"
	"sync"
	"testing"

	"holdfast/election/internal/group"
)

type subscriberFunc func(name string)

func (f *subscriberFunc) Event(_, name, _ string) { (*f)(name) }

// After +switch-master, the dead master is reported down again as a replica. That must not precede the
// +slave that introduces it, however often the sentinel judges it meanwhile.
func TestNoLocalEventBetweenThoseOfOneEntry(t *testing.T) {
	for range 200 {
		b := New(slog.New(slog.DiscardHandler), "self")
		judge := func() { b.SetDown("g", "127.0.0.1:1", func() string { return "" }, true) }
		judge()
		var got []string
		var judging sync.WaitGroup
		record := subscriberFunc(func(name string) {
			got = append(got, name)
			judging.Go(judge)
		})
		b.Subscribe(&record)
		caused := []group.Event{{Group: "g", Name: "+switch-master"}}
		for range 100 {
			caused = append(caused, group.Event{Group: "g", Name: "+slave"})
		}
		b.PublishCommitted(caused)
		judging.Wait()
		if at := slices.Index(got, "+sdown"); at != len(caused) || len(got) != at+1 {
			t.Fatalf("+sdown is event %d of %d, want the last of %d", at+1, len(got), len(caused)+1)
		}
	}
}
