package group

import (
	"slices"
	"testing"
)

func TestAHostHasOneRedirect(t *testing.T) {
	g := &Group{Master: Master{Addr: "host:2"}, Nodes: map[string]Node{
		"host:1":  {Addr: "host:1", Location: Location{IP: "b", Former: "a"}}, // has missed the return to a
		"host:2":  {Addr: "host:2", Location: Location{IP: "a", Former: "b"}, Up: true},
		"other:1": {Addr: "other:1", Location: Location{IP: "d", Former: "c"}},
		"still:1": {Addr: "still:1", Location: Location{IP: "e"}, Up: true},
	}}
	if got, want := g.Redirects(), []string{"host=a,b", "other=d,c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
