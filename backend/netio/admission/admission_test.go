package admission

import (
	"slices"
	"testing"
)

func TestOnlyClientsCountTowardMaxClients(t *testing.T) {
	table := Table{capacity: 5000}
	keep := func() { t.Error("a connection was closed") }
	for range 1000 {
		table.AdmitUnidentified(keep).Identify(Proxy)
	}
	first, second := table.Admit(1, keep), table.AdmitUnidentified(keep)
	if first.Class() != Client || second.BecomeClient(1) {
		t.Fatalf("the classes are %v and %v", first.Class(), second.Class())
	}
	if first.Release(); !second.BecomeClient(1) {
		t.Error("a free slot is refused")
	}
}

func TestOrderOfEviction(t *testing.T) {
	table := Table{capacity: 2}
	var closed []string
	named := func(name string) func() { return func() { closed = append(closed, name) } }
	table.Admit(10, named("old client"))
	table.Admit(10, named("new client"))
	for range overdraft + 2 {
		table.AdmitUnidentified(named("proxy")).Identify(Proxy)
	}
	table.AdmitUnidentified(named("sentinel")).Identify(Member)
	table.AdmitUnidentified(named("oldest stranger"))
	for range minUnidentified {
		table.AdmitUnidentified(named("stranger"))
	}
	if want := []string{"new client", "old client", "proxy", "oldest stranger"}; !slices.Equal(closed, want) {
		t.Errorf("closed %q, want %q", closed, want)
	}
}
