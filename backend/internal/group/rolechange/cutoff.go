package rolechange

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/protocol"
	"holdfast/conf"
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
	mayExist bool
}

// Store replaces the file durably.
func (f *CutoffFile) Store(c protocol.Cutoff) error {
	return datadir.Write(filepath.Join(f.Dir, datadir.CutoffFile), func(m datadir.Mark) any {
		f.mayExist = true
		return markedCutoff{c, m}
	})
}

// Remove durably removes what Store may have written.
func (f *CutoffFile) Remove() error {
	if !f.mayExist {
		return nil
	}
	err := os.Remove(filepath.Join(f.Dir, datadir.CutoffFile))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = conf.SyncDir(f.Dir)
	}
	f.mayExist = err != nil
	return err
}
