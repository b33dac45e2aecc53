package aof

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"holdfast/backend/internal/format/damage"
)

// CheckUnlisted returns a *damage.Error if the directory has data files, but no manifest lists any. The node would
// otherwise start without their data, and overwrite them.
func (d *Dir) CheckUnlisted() error {
	if d.Exists() || d.exists(d.tempManifest()) {
		return nil
	}
	dataFile := regexp.MustCompile(`^\.\d+\.(base\.rdb|base\.aof|incr\.aof)$`)
	entries, _ := os.ReadDir(d.path) // creating the files reports a directory that cannot be used
	for _, e := range entries {
		if suffix, ok := strings.CutPrefix(e.Name(), d.cfg.Name); ok && dataFile.MatchString(suffix) && d.sizeOf([]Part{{Name: e.Name()}}) > 0 {
			return &damage.Error{File: d.ManifestName(), Err: fmt.Errorf("%s is missing or lists no file, although %s has data. %s. "+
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
