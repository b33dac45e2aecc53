package serve

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

func TestRecordedRemovalNeedsNoLeader(t *testing.T) {
	p, _, err := checked(t, t.TempDir(), "", "--peers ::1")
	must(t, err)
	must(t, p.write(p.membership(p.presumed())))
	m := &machine{plan: p, log: slog.New(slog.DiscardHandler), services: map[conf.Part]*supervise.Service{conf.Node: supervise.NewService("node", conf.Node, nil)}}
	must(t, os.WriteFile(raftLog(p.dir), nil, 0o600))
	if err := m.depart(t.Context()); !errors.Is(err, ErrRemoved) {
		t.Errorf("got %v", err)
	}
	if _, _, err := m.configure(t.Context()); !errors.Is(err, ErrRemoved) || strings.Contains(err.Error(), "empty") {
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
