package backupcheck

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"slices"
	"time"

	"holdfast/backend"
	"holdfast/backend/check"
	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/restore"
	"holdfast/cmd/internal/sim/dataset"
	"holdfast/conf"
)

// The node into which a snapshot is restored runs on the operator's simulated machine.
const (
	scratchDir  = "/var/lib/restored"
	scratchAddr = "127.0.0.1:6379"
)

// store runs the commands of `holdfast backup` for one group.
type store struct{ *backups.Source }

func openStore(ctx context.Context, group string) (store, error) {
	s := store{&backups.Source{Name: storeURL, Group: group, Progress: io.Discard}}
	return s, s.Open(ctx)
}

// ranges returns those that `list` calls restorable.
func (s store) ranges() ([]check.Range, error) {
	var out bytes.Buffer
	if err := s.ListJSON(&out); err != nil {
		return nil, err
	}
	var groups []struct{ Ranges []check.Range }
	if err := json.Unmarshal(out.Bytes(), &groups); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(groups[0].Ranges, func(r check.Range) bool { return r.Undone }), nil
}

// snapshot returns what `restore --output` writes.
func (s store) snapshot(ctx context.Context, target check.Target) (snapshot, error) {
	moment, err := s.Find(ctx, backups.Server{}, target, time.Now())
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	_, err = moment.Snapshot(ctx, &out)
	return out.Bytes(), err
}

// snapshot is the content of an RDB file.
type snapshot []byte

func (s snapshot) journal() (journal, error) {
	values := map[string]string{}
	_, err := check.Keys(io.NewSectionReader(bytes.NewReader(s), 0, int64(len(s))), "the snapshot", nil, func(k *check.Key) error {
		if text, ok := k.Text(); ok && k.DB == 0 {
			values[string(k.Name)] = string(text)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return parseJournal(values)
}

// restore loads s into an empty node, and returns what that has afterwards.
func (s snapshot) restore(ctx context.Context) (dataset.Set, error) {
	const file = scratchDir + "/backup.rdb"
	node, err := startScratchNode()
	if err != nil {
		return nil, err
	}
	defer node.Close()
	if err := os.WriteFile(file, s, 0o600); err != nil {
		return nil, err
	}
	if err := restore.File(ctx, file, restore.Options{Server: cli.Options{Addr: scratchAddr}, Out: io.Discard, Progress: io.Discard}); err != nil {
		return nil, err
	}
	return dataset.Read(ctx, scratchAddr, "")
}

func startScratchNode() (*backend.Node, error) {
	if err := os.MkdirAll(scratchDir, 0o700); err != nil {
		return nil, err
	}
	settings, err := conf.New[conf.NodeConfig]("--bind", "127.0.0.1", "--dir", scratchDir, "--save", "", "--event-loops", "1", "--enable-debug-command", "yes")
	if err != nil {
		return nil, err
	}
	node, err := backend.New(settings, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return node, node.Start()
}
