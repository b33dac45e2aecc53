package discovery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
)

func TestDamagedVoteIsRefused(t *testing.T) {
	dir, vote := t.TempDir(), Vote{Ballot{"a:1", "n"}, true}
	log := filepath.Join(dir, "raft.db")
	f, err := openRecord(dir)
	if err := errors.Join(err, os.WriteFile(log, nil, 0o600), f.update(func(r *record) error { r.Vote = vote; return nil })); err != nil {
		t.Fatal(err)
	}
	testkit.EachDamage(t, f.path, func(damage string) {
		if got, err := openRecord(dir); !errors.Is(err, conf.ErrDamaged) && (err != nil || got.get().Vote != vote) {
			t.Errorf("%s: %v", damage, err)
		}
	})
}
