package consensus

import (
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterr "go.etcd.io/bbolt/errors"
)

// store is everything that a member keeps in its directory.
type store struct {
	*writeBehind
	file      boltFile
	snapshots raft.SnapshotStore
	base      logBase
}

// initialSize is the initial size of raft.db in bytes; the file is sparse. A generous size avoids
// growing the file, which adds a third fsync to a transaction's usual two.
const initialSize = 1 << 20

// openStore opens raft.db and the snapshots in cfg.Dir, creating them if necessary. The caller must
// start a goroutine that calls the store's writer.run.
func openStore(ctx context.Context, cfg *Config, waitFor func([]*raft.Log) diskWait) (*store, error) {
	db, err := openFile(cfg)
	if err != nil {
		return nil, err
	}
	s := &store{file: boltFile{db}}
	var d disk = reopeningDisk{&s.file, cfg}
	if cfg.wrapDisk != nil {
		d = cfg.wrapDisk(d)
	}
	s.writeBehind = &writeBehind{LogStore: raft.NewInmemStore(), writer: newWriter(d, cfg.Logger), ctx: ctx, waitFor: waitFor, voted: make(chan struct{})}
	s.base.log = s.writeBehind
	if err := s.load(cfg); err != nil {
		db.Close()
		return nil, err
	}
	return s, nil
}

func (s *store) load(cfg *Config) error {
	values, entries, err := s.file.read()
	if err != nil {
		return loadError(cfg.storePath(), err)
	}
	snapshots := snapshotFiles{cfg.Dir, cfg.Logger}
	if err := checkContinuity(cfg, snapshots, values[termKey], entries); err != nil {
		return err
	}
	if err := snapshots.prepare(); err != nil {
		cfg.Logger.Warn("Cannot make the snapshots private: other local users may be able to read the passwords in the raft snapshots directory", "error", err.Error())
	}
	snapshots.removeUnfinished("")
	if err := cfg.syncNames(len(values) == 0); err != nil {
		return err
	}
	if len(values) > 0 {
		// If the last sync of the previous process has failed, its transaction is readable, but not on disk.
		// An empty transaction stores it before this member confirms anything.
		s.writer.add(lazyWriteDelay, nil)
	}
	s.values, s.snapshots = values, syncedSnapshots{snapshots, s.writeBehind, cfg}
	if err := s.LogStore.StoreLogs(entries); err != nil {
		return err
	}
	return s.base.restore(snapshots)
}

func openFile(cfg *Config) (*bbolt.DB, error) {
	path := cfg.storePath()
	if err := inspectFile(path, cfg.Logger); err != nil {
		return nil, err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: checkReadOnly(path) != nil, Timeout: openTimeout, NoSync: cfg.NoSync, InitialMmapSize: initialSize})
	if errors.Is(err, bolterr.ErrTimeout) {
		return nil, fmt.Errorf("raft: another sentinel uses %s: give each sentinel a dir of its own", path)
	}
	if errors.Is(err, bolterr.ErrInvalid) || errors.Is(err, bolterr.ErrChecksum) {
		return nil, loadError(path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("raft: cannot open %s: %w", path, err)
	}
	return db, nil
}
