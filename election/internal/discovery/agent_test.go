package discovery

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/conf"
)

func configOf(t *testing.T, flags string) *conf.SentinelConfig {
	t.Helper()
	s, err := conf.New[conf.SentinelConfig](append(strings.Fields(flags), "--monitor.m.master", "127.0.0.1:6379", "--dir", t.TempDir())...)
	if err != nil {
		t.Fatal(err)
	}
	return s.Config()
}

func TestAddresses(t *testing.T) {
	for flags, want := range map[string]string{
		"":                              "127.0.0.1:26379 127.0.0.1:27379 127.0.0.1:27379",
		"--bind * --port 5000":          "127.0.0.1:5000 0.0.0.0:6000 127.0.0.1:6000",
		"--bind * --protected-mode yes": "127.0.0.1:26379 127.0.0.1:27379 127.0.0.1:27379",
		"--bind ::1 192.0.2.1":          "192.0.2.1:26379 192.0.2.1:27379 192.0.2.1:27379",
		"--bind * --announce-ip h --announce-port 1": "h:1 0.0.0.0:27379 h:1001",
		"--raft.listen 0.0.0.0:7":                    "127.0.0.1:26379 0.0.0.0:7 127.0.0.1:7",
		"--raft.id a --raft.advertise h:7":           "a h:7 h:7",
	} {
		cfg := configOf(t, flags)
		if r := Addresses(cfg, true); r.ID+" "+r.Listen+" "+r.Advertise != want {
			t.Errorf("%q: %+v, want %s", flags, r, want)
		}
	}
}

func TestAVoteLastsAsLongAsTheRaftLog(t *testing.T) {
	cfg := configOf(t, "")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	restart := func() *recordFile {
		a, err := Open(cfg, false, slog.New(slog.DiscardHandler))
		must(err)
		return a.file
	}
	log, vote := filepath.Join(cfg.Dir, "raft.db"), Vote{Ballot{"a:1", "n"}, true}
	must(os.WriteFile(log, nil, 0o600))
	must(restart().update(func(r *record) error { r.Vote = vote; return nil }))
	if got := restart().get().Vote; got != vote {
		t.Errorf("after a restart: %+v", got)
	}
	must(os.Remove(log))
	if got := restart().get().Vote; got.cast() {
		t.Errorf("without a log: %+v", got)
	}
}
