package discovery

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/topology"
)

func TestStoredSentinels(t *testing.T) {
	const stored = `{"group":"g","group_id":"ours","sentinels":["a:1","b:1"]}`
	for name, c := range map[string]struct {
		file, group, configured, id, leaderless string
		serves                                  bool
	}{
		"the same group":          {stored, "g", "a:1", "ours", "", true},
		"a stranger":              {stored, "g", "a:1", "theirs", "", false},
		"no leader":               {stored, "g", "a:1", "ours", "alone", false},
		"other sentinels are set": {stored, "g", "c:1", "ours", "", false},
		"another group is set":    {stored, "h", "a:1", "ours", "", false},
		"the file is cut":         {stored[:20], "g", "a:1", "ours", "", false},
	} {
		s := New(&conf.ProxyConfig{Group: c.group, Sentinels: []string{c.configured}}, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
		s.File = filepath.Join(t.TempDir(), "file")
		if err := os.WriteFile(s.File, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		s.recall()
		for _, want := range []bool{false, c.serves} { // the configured sentinels come first
			err := s.group.hear("b:1", &topology.Topology{Group: c.group, GroupID: c.id, Epoch: 1, Leaderless: c.leaderless})
			if got := s.watch.Current() != nil; got != want || err != nil {
				t.Errorf("%s: serves is %v; %v", name, got, err)
			}
			s.group.endWait()
		}
	}
}

func TestMemberID(t *testing.T) {
	id := func(bind string, port int) string {
		cfg := new(conf.ProxyConfig)
		cfg.Bind, cfg.Port = []string{bind}, port
		return memberOf(cfg).ID
	}
	if first := id("::1", 1); first != id("::1", 1) || first == id("::1", 2) || first == id("127.0.0.1", 1) {
		t.Error("the ID does not follow from where the proxy listens")
	}
	if first := MachineMember("a", "x").ID; first != MachineMember("a", "y").ID || first == MachineMember("b", "x").ID {
		t.Error("the ID of a machine's proxy does not follow from the machine alone")
	}
}

func TestDiscoveryDoesNotWaitForOnSentinels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		saved := make(chan string)
		s := &Source{OnSentinels: func(addrs []string) { saved <- addrs[0] }}
		for _, addr := range []string{"first:1", "outdated:1", "last:1"} {
			s.reportSentinels([]string{addr})
			synctest.Wait()
		}
		if got := <-saved + " " + <-saved; got != "first:1 last:1" {
			t.Errorf("saved %s", got)
		}
		s.watchers.Wait()
	})
}

func TestDamagedSentinelsAreNotFollowed(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, conf.CheckedJSON(learned{"g", "ours", []string{"a:1", "b:1"}, true}), 0o600); err != nil {
		t.Fatal(err)
	}
	testkit.EachDamage(t, file, func(damage string) {
		s := New(&conf.ProxyConfig{Group: "g", Sentinels: []string{"a:1"}}, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
		s.File = file
		if got := fmt.Sprint(s.recall()); got != "{g ours [a:1 b:1] true}" && s.group.recalledID != "" {
			t.Errorf("%s: it follows %s", damage, got)
		}
	})
}
