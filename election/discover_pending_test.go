package election

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"holdfast/conf"
	"holdfast/election/internal/discovery"
	"holdfast/election/internal/group"
)

// The quorum decides how many sentinels may bootstrap, so a change counts before it is committed.
func TestAPendingQuorumCountsForTheBootstrap(t *testing.T) {
	settings, err := conf.New[conf.SentinelConfig]("--monitor.m.master", "127.0.0.1:6379", "--dir", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	agent, err := discovery.Open(settings.Config(), true, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(agent.Monitor("n", "127.0.0.1:6380", 2), agent.Set("n", []group.Option{{Name: "QUORUM", Value: "3"}})); err != nil {
		t.Fatal(err)
	}
	s := &Sentinel{settings: settings, discovery: agent}
	if got := s.withPending(map[string]conf.Monitor{})["n"].Quorum; got != 3 {
		t.Errorf("the quorum is %d, want 3", got)
	}
}

func TestAClientsPasswordDoesNotAdmitASentinel(t *testing.T) {
	settings, err := conf.New[conf.SentinelConfig]("--monitor.m.master", "127.0.0.1:6379", "--monitor.m.auth-pass", "file", "--dir", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	agent, err := discovery.Open(settings.Config(), true, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	own := []group.Option{{Name: "auth-pass", Value: "client"}}
	if err := errors.Join(agent.Monitor("n", "127.0.0.1:6380", 2), agent.Set("n", own), agent.Set("m", own)); err != nil {
		t.Fatal(err)
	}
	s := &Sentinel{settings: settings, discovery: agent}
	s.monitors.Store(&settings.Config().Monitors)
	if got := s.masterPasswords(); !slices.Equal(got, []string{"file"}) {
		t.Errorf("%q admit a sentinel, want only the password of the file", got)
	}
}

func TestOnlyASetForARemovedGroupIsAnOrphan(t *testing.T) {
	for _, c := range []struct {
		name, master string
		want         bool
	}{{"gone", "", true}, {"gone", "127.0.0.1:6379", false}, {"other", "", false}} {
		if got := isOrphan(discovery.Pending{Name: c.name, Master: c.master}, map[string]bool{"gone": true}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
