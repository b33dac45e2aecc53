package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"holdfast/conf"
)

// The names of the state files whose content other packages define.
const (
	AloneFile      = "alone"
	ComparisonFile = "comparison"
	CutoffFile     = "cutoff"
	siteFile       = "site"
)

// DamagedFiles returns the paths of the damaged state files in dir. The reader of each does without it, except that
// ReadPromise needs ReplaceLostPromise first.
func DamagedFiles(dir string) (paths []string) {
	for _, name := range []string{PromiseFile, IDFile, ProofFile, AloneFile, CutoffFile, SentinelsFile, TokensFile, siteFile, savesFile, ComparisonFile} {
		if path := filepath.Join(dir, name); errors.Is(conf.ReadCheckedJSON(path, new(struct{})), conf.ErrDamaged) {
			paths = append(paths, path)
		}
	}
	return paths
}

// RemoveEvidence durably removes the files that tell the sentinels which writes the node has.
func RemoveEvidence(dir string) error {
	for _, name := range []string{ProofFile, AloneFile, CutoffFile} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return conf.SyncDir(dir)
}

// ReplaceLostPromise writes a Promise without an epoch if a member's file is damaged, or is required but missing. The node
// may then follow a master that has been replaced, so it first loses the incarnation that such a master counts. The
// group's ID comes from the list of sentinels: without it, the node would ignore the users and settings in its data.
func ReplaceLostPromise(dir string, required bool) (replaced bool, err error) {
	_, found, err := ReadPromise(dir)
	known, _ := ReadSentinels(dir)
	if lost := errors.Is(err, conf.ErrDamaged) || required && !found; !lost || known.Group == "" {
		return false, err
	}
	if err := RemoveEvidence(dir); err != nil {
		return false, err
	}
	return true, Promise{Group: known.Group}.Write(dir)
}
