package consensus

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/internal/consensus/memnet"
)

func TestNamesOfFilesAreSynced(t *testing.T) {
	t.Parallel()
	top := t.TempDir()
	dir := filepath.Join(top, "data", "sentinel")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	var durable sync.Map // the base names that were in a directory when it was synced
	cfg := Config{ID: "a", Members: []Member{{"a", "a:1"}}, Single: true, Dir: dir, Network: memnet.New[Greeting](), NoSync: true,
		Timeout: shortTimeout, Logger: slog.New(slog.DiscardHandler)}
	cfg.dirSyncer = func(dir string) error {
		if !strings.HasPrefix(dir, top) {
			return os.ErrPermission
		}
		entries, err := os.ReadDir(dir)
		for _, e := range entries {
			durable.Store(e.Name(), true)
		}
		return errors.Join(err, conf.SyncDir(dir))
	}
	want := func(names ...string) {
		t.Helper()
		for _, name := range names {
			if _, ok := durable.Load(name); !ok {
				t.Errorf("the name %s is not durable", name)
			}
		}
	}
	n, err := Open(cfg, &list{})
	if err != nil {
		t.Fatal(err)
	}
	want("data", "sentinel", "raft.db", "snapshots")
	testkit.Eventually(t, "a snapshot is taken", func() bool { return propose(n, "entry") == nil && n.raft.Snapshot().Error() == nil })
	want("meta.json", "state.bin")
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	cfg.dirSyncer = func(string) error { return errors.New("input/output error") }
	if _, err := Open(cfg, &list{}); err == nil || !strings.Contains(err.Error(), "cannot sync the directory") {
		t.Errorf("got %v, want a failed sync", err)
	}
}

// The file may show a transaction whose sync has failed, so only a new one proves that its contents are durable.
func TestReopenedStoreWritesBeforeItConfirms(t *testing.T) {
	t.Parallel()
	cfg := &Config{Dir: t.TempDir(), NoSync: true, Logger: slog.New(slog.DiscardHandler)}
	for _, reopened := range []bool{false, true} {
		s, err := openStore(t.Context(), cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		if waits := s.writer.flush() != nil; waits != reopened {
			t.Errorf("reopened is %v, but waiting for a write is %v", reopened, waits)
		}
		if err := errors.Join(s.file.write(map[string][]byte{termKey: bigEndian(1)}, nil), s.file.Close()); err != nil {
			t.Fatal(err)
		}
	}
}
