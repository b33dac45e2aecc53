package conf

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// DamagedFile describes a file that a sentinel or `holdfast serve` has set aside. The folder's name is the only record.
type DamagedFile struct {
	Name   string // such as "raft.db"
	At     time.Time
	Folder string
}

const (
	damagedPrefix = "unused-damaged-"
	damagedTime   = "20060102T150405.000"
	maxRepairs    = 3 // of one file; a dying disk would otherwise be repaired without end
)

// DamagedFiles lists the files that were set aside in dir, oldest first.
func DamagedFiles(dir string) (all []DamagedFile) {
	entries, _ := os.ReadDir(filepath.Clean(dir)) // nothing runs in a directory that cannot be read
	for _, e := range entries {
		rest, is := strings.CutPrefix(e.Name(), damagedPrefix)
		when, name, _ := strings.Cut(rest, "-")
		if at, err := time.Parse(damagedTime, when); is && err == nil {
			all = append(all, DamagedFile{name, at, filepath.Join(dir, e.Name())})
		}
	}
	return all
}

// CheckRepairs returns an error if dir has too many folders for the damaged file of that name.
func CheckRepairs(dir, name string) error {
	repairs := 0
	for _, f := range DamagedFiles(dir) {
		if f.Name == name {
			repairs++
		}
	}
	if repairs >= maxRepairs {
		return fmt.Errorf("it was repaired %d times already: replace the disk, or delete %s*", repairs, filepath.Join(dir, damagedPrefix))
	}
	return nil
}

// SetAside creates a folder in dir for the damaged file of that name, and has move fill it, unless CheckRepairs objects.
func SetAside(dir, name string, move func(folder string) error) (folder string, _ error) {
	if err := CheckRepairs(dir, name); err != nil {
		return "", err
	}
	folder = filepath.Join(dir, damagedPrefix+time.Now().UTC().Format(damagedTime)+"-"+name)
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.Mkdir(folder, 0o700)); err != nil {
		return "", err
	}
	err := SyncDir(dir)
	if err == nil {
		err = move(folder)
	}
	if err != nil {
		os.Remove(folder) // succeeds only if it is empty
	}
	return folder, err
}
