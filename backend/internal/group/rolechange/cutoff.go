package rolechange

import (
	"path/filepath"
	"sync/atomic"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
)

type markedCutoff struct {
	protocol.Cutoff
	datadir.Mark
}

// readCutoff returns the cutoff in dir, if any. A copy does not count, because the master may have removed the original.
func readCutoff(dir string) protocol.Cutoff {
	var c markedCutoff
	if own, err := datadir.Read(filepath.Join(dir, datadir.CutoffFile), &c); err != nil || own != c.Mark || !own.Proves() {
		return protocol.Cutoff{}
	}
	return c.Cutoff
}

// CutoffFile stores the cutoff of this process. That of an earlier process stays true, so it may stay on disk.
type CutoffFile struct {
	Dir      string
	Files    *datadir.Ledger
	mayExist atomic.Bool // the Ledger may repeat a write on another goroutine
}

// Store replaces the file durably.
func (f *CutoffFile) Store(c protocol.Cutoff) error {
	path := filepath.Join(f.Dir, datadir.CutoffFile)
	return f.Files.Write(path, func() error {
		return datadir.Write(path, func(m datadir.Mark) any {
			f.mayExist.Store(true)
			return markedCutoff{c, m}
		})
	})
}

// Remove durably removes what Store may have written.
func (f *CutoffFile) Remove() error {
	if !f.mayExist.Load() {
		return nil
	}
	err := f.Files.Remove(filepath.Join(f.Dir, datadir.CutoffFile))
	f.mayExist.Store(err != nil)
	return err
}
