package persist

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/conf"
)

const (
	damagedPrefix = unusedPrefix + "damaged-"
	// maxDamaged limits the copies, and with them the repairs: a disk that is dying would be repaired without end.
	maxDamaged = 3
)

// DamagedFiles is the data files of a node that could not load them. The manifest may be the damaged one, so the files
// are found by their names.
type DamagedFiles struct {
	root     string
	paths    []string // the manifest is the last, so the damage stays visible if a crash interrupts Remove
	modified time.Time
}

// FindDamagedFiles lists the files that a node with this configuration loads.
func FindDamagedFiles(cfg *conf.NodeConfig) (DamagedFiles, error) {
	paths, logDir := []string{snapshotPath(cfg)}, filepath.Join(cfg.Dir, cfg.AppendDirname)
	entries, err := os.ReadDir(logDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return DamagedFiles{}, err
	}
	for _, e := range entries {
		if cfg.AppendOnly && strings.HasPrefix(e.Name()+".", cfg.AppendFilename+".") {
			paths = append(paths, filepath.Join(logDir, e.Name()))
		}
	}
	f := DamagedFiles{root: cfg.Dir}
	for _, path := range paths {
		if info := statOrNil(path); info != nil && info.Mode().IsRegular() {
			if f.paths = append(f.paths, path); info.ModTime().After(f.modified) {
				f.modified = info.ModTime()
			}
		}
	}
	return f, nil
}

// Keep links the files into a directory, which it returns. Repeated calls make one copy.
func (f DamagedFiles) Keep() (dir string, err error) {
	dir = unusedDir(f.root, "damaged", f.modified)
	earlier := slices.DeleteFunc(unusedDirs(f.root), func(d string) bool { return d == dir || !strings.HasPrefix(filepath.Base(d), damagedPrefix) })
	if len(earlier) >= maxDamaged {
		return dir, fmt.Errorf("the files in %s have been damaged %d times before. Replace the disk, or move the directories %s… elsewhere to allow another repair",
			f.root, len(earlier), damagedPrefix)
	}
	return dir, preserve(dir, slices.DeleteFunc(slices.Clone(f.paths), func(path string) bool { return statOrNil(path) == nil })...)
}

// Remove durably removes the files.
func (f DamagedFiles) Remove(files *datadir.Ledger) error {
	for _, path := range f.paths {
		if err := files.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot remove a damaged file: %w", err)
		}
	}
	return nil
}
