package serve

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
)

func TestOnlyTheLeaderRemoves(t *testing.T) {
	follower := answer{host: "b", machines: []string{"b", "c"}, running: true, elected: true}
	leader := func(machines ...string) answer {
		return answer{host: "c", machines: machines, running: true, elected: true, leads: true}
	}
	for _, c := range []struct {
		answers []answer
		want    string
	}{
		{nil, ""},
		{[]answer{follower, refuses("c")}, ""},
		{[]answer{follower, leader("a", "b", "c")}, ""},
		{[]answer{follower, leader("b", "c")}, "c"},
	} {
		if got := (plan{self: "a"}).removedBy(c.answers); got != c.want {
			t.Errorf("%v: got %q, want %q", c.answers, got, c.want)
		}
	}
}

func TestRecordedRemovalNeedsNoLeader(t *testing.T) {
	p, _, err := checked(t, t.TempDir(), "", "--peers ::1")
	must(t, err)
	must(t, p.write(p.membership(p.presumed())))
	m := &machine{plan: p, log: slog.New(slog.DiscardHandler)}
	must(t, m.checkMembership(t.Context()))
	m.recordRemoval()
	if err := m.checkMembership(t.Context()); !errors.Is(err, ErrRemoved) {
		t.Errorf("got %v", err)
	}
}

func TestIsolationNamesThePassword(t *testing.T) {
	for _, a := range []answer{refuses("b"), {host: "b"}} {
		if got := whyIsolated([]answer{a}); !strings.Contains(got, "password") {
			t.Errorf("%v: got %q", a, got)
		}
	}
	if got := whyIsolated([]answer{{host: "b", running: true}, {host: "c", err: errors.New("down")}}); got != "" {
		t.Errorf("got %q", got)
	}
}
