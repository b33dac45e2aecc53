package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
)

// generatedFiles returns the files that the supervisor writes again if they are missing.
func generatedFiles(dir string) []string {
	return []string{filepath.Join(dir, recordFile), File(dir, conf.Node), File(dir, conf.Sentinel), File(dir, conf.Proxy)}
}

// findDamage returns the generated files that are damaged. If one cannot be restored, it returns an error with the remedy.
func findDamage(dir string) (files []string, _ error) {
	for _, file := range generatedFiles(dir) {
		restorable, damage := conf.VerifyGenerated(file)
		if dir == "" || !errors.Is(damage, conf.ErrDamaged) {
			continue
		}
		if !restorable {
			return nil, fmt.Errorf("%w, and it has no intact copy. Move it aside, make sure that peers lists the current machines, and start again, which generates it. "+
				"The users and settings that commands had saved in it are then lost: set them again", damage)
		}
		if err := conf.CheckRepairs(componentDir(dir, conf.Sentinel), filepath.Base(file)); err != nil {
			return nil, fmt.Errorf("%w, and %w", damage, err)
		}
		files = append(files, file)
	}
	return files, nil
}

func hasSettings(file string) bool {
	entries, _ := conf.ReadEntries(file) // a syntax error leaves none
	return len(entries) > 0
}

// restoreDamaged restores the damaged generated files from their copies, because after a power failure the other machines
// may wait for this one's node. It keeps the damaged content where the sentinel reports it.
func (m *machine) restoreDamaged(ctx context.Context, dir string) error {
	files, err := findDamage(dir)
	if len(files) == 0 {
		return err
	}
	lock, err := supervise.LockDir(ctx, dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	for _, file := range files {
		name := filepath.Base(file)
		folder, err := conf.SetAside(componentDir(dir, conf.Sentinel), name, func(folder string) error {
			content, err := os.ReadFile(file)
			if err := cmp.Or(err, conf.WriteAtomic(filepath.Join(folder, name), content, 0o600)); err != nil { // the folder may be on another disk
				return err
			}
			return conf.RestoreGenerated(file)
		})
		if err != nil {
			return fmt.Errorf("%s: %w, and cannot be restored from its copy: %w. Make the disk writable, and start again", file, conf.ErrDamaged, err)
		}
		m.log.Warn("A damaged file was restored from its copy. If you had edited it, repeat the edit and delete the file's checksum", "file", file, "folder", folder)
	}
	return nil
}
