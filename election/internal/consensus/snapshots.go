package consensus

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"holdfast/conf"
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
	created, err := writer.Create(v, index, term, members, membersIndex, t)
	if err != nil {
		s.removeUnfinished(fmt.Sprintf(snapshotPrefix, term, index))
		return nil, err
	}
	sink := tidySink{created, s}
	sum := metaChecksum(&raft.SnapshotMeta{Version: v, Configuration: members, ConfigurationIndex: membersIndex})
	if err := conf.WriteAtomic(filepath.Join(s.folder(), sink.ID()+".tmp", metaChecksumFile), sum, 0o600); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// removeUnfinished deletes the unfinished snapshots whose names have the prefix. After most errors raft leaves them
// behind, so each attempt would take more of a full disk (hashicorp/raft issue 714). What cannot be deleted now is
// tried again at the next start.
func (s snapshotFiles) removeUnfinished(prefix string) {
	entries, _ := os.ReadDir(s.folder())
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) && filepath.Ext(e.Name()) == ".tmp" {
			_ = os.RemoveAll(filepath.Join(s.folder(), e.Name()))
		}
	}
}

// tidySink leaves nothing of a snapshot that could not be finished.
type tidySink struct {
	raft.SnapshotSink
	files snapshotFiles
}

func (s tidySink) Close() error {
	defer s.files.removeUnfinished(s.ID())
	return s.SnapshotSink.Close()
}

func (s tidySink) Cancel() error {
	defer s.files.removeUnfinished(s.ID())
	return s.SnapshotSink.Cancel()
}

// metaChecksumFile is next to meta.json, to which raft lets nobody add a field. Snapshots of 0.4.0 have none.
const metaChecksumFile = "meta.crc"

// metaChecksum covers the fields that neither the snapshot's name nor its state confirms.
func metaChecksum(m *raft.SnapshotMeta) []byte {
	fields := fmt.Appendf(nil, "%d %d", m.Version, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		fields = fmt.Appendf(fields, " %d %s %s", s.Suffrage, s.ID, s.Address)
	}
	return checksum(fields)
}

// snapshotPrefix is how raft begins the name of a snapshot: term and index.
const snapshotPrefix = "%d-%d-"

// List returns the intact snapshots, newest first. A leader sends only the first, so a damaged one must not be listed.
func (s snapshotFiles) List() ([]*raft.SnapshotMeta, error) {
	intact, _, err := s.scan()
	return intact, err
}

// scan is like List, and also returns why each other finished snapshot cannot be opened, by its index.
func (s snapshotFiles) scan() (all []*raft.SnapshotMeta, failures map[uint64]error, _ error) {
	entries, err := os.ReadDir(s.folder())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, err
	}
	failures = map[uint64]error{}
	for _, e := range entries {
		var term, index uint64
		if n, _ := fmt.Sscanf(e.Name(), snapshotPrefix, &term, &index); n < 2 || filepath.Ext(e.Name()) == ".tmp" {
			continue
		}
		if m, _, err := s.Open(e.Name()); err != nil {
			failures[index] = fmt.Errorf("snapshot %s: %w", e.Name(), err)
		} else {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return all[:min(len(all), keptSnapshots)], failures, nil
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
	if sum := crc64.Checksum(state, crc64.MakeTable(crc64.ECMA)); h.Size != int64(len(state)) || !bytes.Equal(h.CRC, binary.BigEndian.AppendUint64(nil, sum)) {
		return nil, nil, errors.New("state.bin has a wrong size or checksum")
	}
	return &h.SnapshotMeta, io.NopCloser(bytes.NewReader(state)), nil
}

func (s snapshotFiles) header(id string) (*snapshotHeader, error) {
	text, err := os.ReadFile(filepath.Join(s.folder(), id, "meta.json"))
	if err != nil {
		return nil, err
	}
	h := new(snapshotHeader)
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(h); err != nil {
		return nil, fmt.Errorf("meta.json: %w", err)
	}
	switch sum, err := os.ReadFile(filepath.Join(s.folder(), id, metaChecksumFile)); {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case err == nil && !bytes.Equal(sum, metaChecksum(&h.SnapshotMeta)):
		return nil, errors.New("meta.json has a wrong checksum")
	case h.Version > raft.SnapshotVersionMax:
		return nil, errNewerFormat
	case h.Version <= 0 || len(h.Configuration.Servers) == 0 || h.ID != id || !strings.HasPrefix(id, fmt.Sprintf(snapshotPrefix, h.Term, h.Index)):
		return nil, errors.New("meta.json is invalid")
	}
	return h, nil
}
