package datadir

import (
	"errors"
	"path/filepath"
	"slices"

	"holdfast/conf"
)

// The names of the state files whose content other packages define.
const (
	AloneFile        = "alone"
	ComparisonFile   = "comparison"
	CutoffFile       = "cutoff"
	SetupFile        = "setup"
	UserVersionsFile = "user-versions"
	siteFile         = "site"
)

// checkedFiles is the state files that hold JSON with a checksum.
var checkedFiles = []string{PromiseFile, IDFile, ProofFile, AloneFile, CutoffFile, SentinelsFile, TokensFile, siteFile, savesFile, ComparisonFile, UserVersionsFile}

// evidenceFiles is the state files that tell the sentinels which writes the node has.
var evidenceFiles = []string{ProofFile, AloneFile, CutoffFile}

// IsStateFile reports whether path has the name of a state file.
func IsStateFile(path string) bool {
	name := filepath.Base(path)
	return name == SetupFile || slices.Contains(checkedFiles, name)
}

// DamagedFiles returns the paths of the damaged state files in dir. The reader of each does without it, except that
// ReadPromise needs ReplaceLostPromise first.
func DamagedFiles(dir string) (paths []string) {
	for _, name := range checkedFiles {
		if path := filepath.Join(dir, name); errors.Is(conf.ReadCheckedJSON(path, new(struct{})), conf.ErrDamaged) {
			paths = append(paths, path)
		}
	}
	return paths
}

// RemoveEvidence durably removes the files that tell the sentinels which writes the node has.
func (l *Ledger) RemoveEvidence(dir string) error {
	for _, name := range evidenceFiles {
		if err := l.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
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
	if err := new(Ledger).RemoveEvidence(dir); err != nil {
		return false, err
	}
	return true, Promise{Group: known.Group}.Write(dir)
}
