package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"holdfast/conf"
	"holdfast/election/internal/consensus"
)

// record is the content of dir/discovery.json.
type record struct {
	Vote    Vote               `json:"vote"`
	Self    consensus.Member   `json:"self,omitzero"`     // the ID and address under which the vote was cast
	Initial []consensus.Member `json:"initial,omitempty"` // the members of this sentinel's bootstrap, until they have a leader
	Pending []Pending          `json:"pending,omitempty"`
}

// recordFile keeps a record on disk. Readers never wait for the disk.
type recordFile struct {
	path    string
	mu      sync.Mutex // serializes updates
	current atomic.Pointer[record]
}

// openRecord reads the record in dir. The record belongs to the raft log, so it is discarded if an
// operator has removed the log.
func openRecord(dir string) (*recordFile, error) {
	f, r := &recordFile{path: filepath.Join(dir, "discovery.json")}, new(record)
	f.current.Store(r)
	_, err := os.Stat(f.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return f, nil
	case err == nil && !consensus.Exists(dir):
		err = f.update(func(*record) error { return nil })
	case err == nil:
		err = conf.ReadCheckedJSON(f.path, r)
	}
	if err != nil {
		return nil, fmt.Errorf("%w. To start as a new sentinel, move that file, raft.db and snapshots aside", err)
	}
	return f, nil
}

func (f *recordFile) get() record { return *f.current.Load() }

// update applies change to a shallow copy of the record, which becomes visible once it is on disk.
func (f *recordFile) update(change func(*record) error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	next := f.get()
	if err := change(&next); err != nil {
		return err
	}
	if err := conf.WriteAtomic(f.path, conf.CheckedJSON(next), 0o600); err != nil {
		return err
	}
	f.current.Store(&next)
	return nil
}
