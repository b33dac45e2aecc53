package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bolterr "go.etcd.io/bbolt/errors"
	"golang.org/x/sys/unix"
)

// store is everything that a member keeps in its directory.
type store struct {
	*writeBehind
	file      boltFile
	snapshots raft.SnapshotStore
}

// initialSize of raft.db, which is sparse. It costs a third fsync each time the file grows.
const initialSize = 1 << 20

// learnAnew is the way out for a sentinel that lost a part of its files.
const learnAnew = "restore the dir whole, or remove raft.db and the folder snapshots from it " +
	"while the other sentinels run: this one then learns everything from them"

// openStore opens a directory, and creates what is missing there. The caller runs the store's writer.
func openStore(ctx context.Context, cfg *Config, mayCommitAlone func([]*raft.Log) bool) (*store, error) {
	db, err := openFile(cfg)
	if err != nil {
		return nil, err
	}
	s := &store{file: boltFile{db}}
	var d disk = s.file
	if cfg.wrapDisk != nil {
		d = cfg.wrapDisk(d)
	}
	s.writeBehind = &writeBehind{LogStore: raft.NewInmemStore(), writer: newWriter(d, cfg.Logger), ctx: ctx, mayCommitAlone: mayCommitAlone, voted: make(chan struct{})}
	if err := s.load(cfg); err != nil {
		db.Close()
		return nil, err
	}
	return s, nil
}

func (s *store) load(cfg *Config) error {
	values, entries, err := s.file.read()
	if err != nil {
		return fmt.Errorf("raft: %s is damaged (%w): %s", cfg.storePath(), err, learnAnew)
	}
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, 2, newLogger(cfg.Logger))
	if err != nil {
		return fmt.Errorf("raft: snapshots in %s: %w", cfg.Dir, err)
	}
	s.values, s.snapshots = values, syncedSnapshots{snapshots, s.writeBehind}
	return s.LogStore.StoreLogs(entries)
}

func openFile(cfg *Config) (*bbolt.DB, error) {
	path := cfg.storePath()
	if err := discardUnfinished(path); err != nil {
		return nil, fmt.Errorf("raft: cannot read %s: %w", path, err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: openTimeout, NoSync: cfg.NoSync, InitialMmapSize: initialSize})
	if errors.Is(err, bolterr.ErrTimeout) {
		return nil, fmt.Errorf("raft: another sentinel uses %s: give each sentinel a dir of its own", path)
	}
	if errors.Is(err, bolterr.ErrInvalid) || errors.Is(err, bolterr.ErrChecksum) || errors.Is(err, bolterr.ErrVersionMismatch) {
		return nil, fmt.Errorf("raft: %s is damaged (%w): %s", path, err, learnAnew)
	}
	if err != nil {
		return nil, fmt.Errorf("raft: cannot open %s: %w", path, err)
	}
	return db, nil
}

// discardUnfinished empties a raft.db whose making was cut short, by a full disk or a
// power cut. Nothing was ever stored in such a file: bbolt has its first pages on disk
// before it takes anything. As it is, bbolt would refuse it for good, or crash.
func discardUnfinished(path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil // somebody uses it; bbolt waits for them, or says so
	}
	pages := make([]byte, 4*os.Getpagesize()) // that bbolt makes a file with
	_, err = io.ReadFull(f, pages)
	cut := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if err != nil && !cut {
		return err
	}
	if written := slices.ContainsFunc(pages, func(b byte) bool { return b != 0 }); written && !cut {
		return nil
	}
	return f.Truncate(0)
}

// complete returns an error when the log continues a snapshot that is missing.
func (s *store) complete(dir string) error {
	first, err := s.FirstIndex()
	if err != nil || first <= 1 {
		return err
	}
	taken, err := s.snapshots.List()
	if err != nil || len(taken) > 0 && taken[0].Index+1 >= first {
		return err
	}
	return fmt.Errorf("raft.db in %s continues a snapshot that is missing from the folder snapshots there: %s", dir, learnAnew)
}
