package consensus

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc64"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

// snapshotFiles is the store of raft snapshots. raft.FileSnapshotStore defines the format and writes the
// snapshots. It creates a test file whenever it is opened, which would keep a sentinel from starting on a
// full or read-only disk, so snapshotFiles does the reading itself.
type snapshotFiles struct {
	dir string // the sentinel's directory
	log *slog.Logger
}

const keptSnapshots = 2

// snapshotHeader is the content of a snapshot's meta.json.
type snapshotHeader struct {
	raft.SnapshotMeta
	CRC []byte // of state.bin
}

func (s snapshotFiles) folder() string { return filepath.Join(s.dir, "snapshots") }

// prepare creates the folder, or makes it private: snapshots contain the passwords given to SENTINEL SET,
// and the raft library lets everybody read them.
func (s snapshotFiles) prepare() error {
	if info, err := os.Stat(s.folder()); err == nil && info.Mode().Perm() == 0o700 {
		return nil
	}
	return cmp.Or(os.MkdirAll(s.folder(), 0o700), os.Chmod(s.folder(), 0o700))
}

func (s snapshotFiles) Create(v raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	_ = s.prepare() // the start has warned of a folder that is not private, and the next call reports a missing one
	writer, err := raft.NewFileSnapshotStoreWithLogger(s.dir, keptSnapshots, newLogger(s.log))
	if err != nil {
		return nil, err
	}
	return writer.Create(v, index, term, members, membersIndex, t)
}

// List returns the finished snapshots that have a readable header, newest first.
func (s snapshotFiles) List() (all []*raft.SnapshotMeta, _ error) {
	entries, err := os.ReadDir(s.folder())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if h, err := s.header(e.Name()); err == nil && filepath.Ext(e.Name()) != ".tmp" && h.Version >= 0 && h.Version <= raft.SnapshotVersionMax {
			all = append(all, &h.SnapshotMeta)
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return all[:min(len(all), keptSnapshots)], nil
}

// Open returns a snapshot's state, if its checksum is right.
func (s snapshotFiles) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	h, err := s.header(id)
	if err != nil {
		return nil, nil, err
	}
	state, err := os.ReadFile(filepath.Join(s.folder(), id, "state.bin"))
	if err != nil {
		return nil, nil, err
	}
	if sum := crc64.Checksum(state, crc64.MakeTable(crc64.ECMA)); !bytes.Equal(h.CRC, binary.BigEndian.AppendUint64(nil, sum)) {
		return nil, nil, errors.New("wrong checksum")
	}
	return &h.SnapshotMeta, io.NopCloser(bytes.NewReader(state)), nil
}

func (s snapshotFiles) header(id string) (*snapshotHeader, error) {
	text, err := os.ReadFile(filepath.Join(s.folder(), id, "meta.json"))
	if err != nil {
		return nil, err
	}
	h := new(snapshotHeader)
	return h, json.NewDecoder(bytes.NewReader(text)).Decode(h)
}
