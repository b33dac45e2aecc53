package aof

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"holdfast/backend/internal/format/damage"
)

// CheckUnlisted returns a *damage.Error if the directory has data files, but no manifest lists any of them. The node
// might otherwise start without their data, and overwrite them.
func (d *Dir) CheckUnlisted() error {
	entries, _ := os.ReadDir(d.path) // creating the files reports a directory that cannot be used
	isPresent := func(p Part) bool {
		return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == p.Name })
	}
	if m := d.Manifest(); slices.ContainsFunc(m.Loaded(), isPresent) || d.exists(d.tempManifest()) {
		return nil
	}
	dataFile := regexp.MustCompile(`^\.\d+\.(base\.rdb|base\.aof|incr\.aof)$`)
	for _, e := range entries {
		if suffix, ok := strings.CutPrefix(e.Name(), d.cfg.Name); ok && dataFile.MatchString(suffix) && d.sizeOf([]Part{{Name: e.Name()}}) > 0 {
			return &damage.Error{File: d.ManifestName(), Err: fmt.Errorf("%s is missing or lists no file that exists, although %s has data. %s. "+
				"To start without that data, move %s away", d.ManifestName(), e.Name(), ManifestRemedy, d.path)}
		}
	}
	return nil
}

// allowUnlisted precedes a change during which data files exist without a manifest. It leaves an empty temporary
// manifest, so that CheckUnlisted does not take a crash for damage. The next manifest replaces it.
func (d *Dir) allowUnlisted() error {
	f, err := d.disk.Create(d.tempManifest())
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), d.disk.SyncDir(d.path))
}

func (d *Dir) tempManifest() string { return d.file(tempPrefix + d.cfg.Name + manifestSuffix) }
