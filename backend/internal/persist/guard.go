package persist

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
)

// guardedDisk does for the append-only files what a datadir.Ledger does for the others. They need a type of their own,
// because they grow, are renamed, and belong together. It is safe for concurrent use.
type guardedDisk struct {
	aof.Disk
	dir, prefix string // the files' directory, and the beginning of their names
	vacate      func(path string) error

	mu    sync.Mutex
	files map[string]*guardedFile // by path
}

// guardDisk takes the files that are in dir now for the node's own.
func guardDisk(disk aof.Disk, dir, name string, vacate func(path string) error) *guardedDisk {
	g := &guardedDisk{Disk: disk, dir: dir, prefix: name, vacate: vacate, files: map[string]*guardedFile{}}
	for _, path := range g.present() {
		g.files[path] = &guardedFile{path: path, stamp: datadir.StampOf(path)}
	}
	return g
}

// present returns the paths in the directory.
func (g *guardedDisk) present() (paths []string) {
	entries, _ := os.ReadDir(g.dir) // creating the files reports a directory that cannot be used
	for _, e := range entries {
		paths = append(paths, filepath.Join(g.dir, e.Name()))
	}
	return paths
}

// isLost reports whether the node had a file at path, which is no longer as it has left it. The caller holds mu.
func (g *guardedDisk) isLost(path string) bool {
	f := g.files[path]
	return f != nil && f.isLost()
}

// lostAny reports whether one of the node's files at these paths is lost.
func (g *guardedDisk) lostAny(paths []string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(paths, g.isLost)
}

// disown records that somebody has overwritten the file that the node was appending to.
func (g *guardedDisk) disown(path string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if f := g.files[path]; f != nil {
		f.lost = true
	}
}

// sweep clears the paths.
func (g *guardedDisk) sweep(paths []string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, path := range paths {
		if err := g.clear(path); err != nil {
			return err
		}
	}
	return nil
}

// clear vacates path unless it is as the node has left it. A foreign manifest takes its files along, so that they can be
// loaded from where they are kept. The caller holds mu.
func (g *guardedDisk) clear(path string) error {
	if g.isTemp(path) || !g.isForeign(path) {
		return nil
	}
	paths := []string{path}
	if filepath.Ext(path) == ".manifest" && datadir.StampOf(path).Exists() {
		for _, other := range g.present() {
			if other != path && strings.HasPrefix(filepath.Base(other), g.prefix) && g.isForeign(other) {
				paths = append(paths, other)
			}
		}
	}
	for _, path := range paths {
		if err := g.vacate(path); err != nil {
			return err
		}
	}
	return nil
}

func (g *guardedDisk) isForeign(path string) bool {
	return g.isLost(path) || g.files[path] == nil && datadir.StampOf(path).Exists()
}

// isTemp reports whether path is a temporary file, which nothing loads.
func (g *guardedDisk) isTemp(path string) bool {
	name := filepath.Base(path)
	return strings.HasPrefix(name, "temp-") && !strings.HasPrefix(name, g.prefix)
}

// Create implements aof.Disk.
func (g *guardedDisk) Create(name string) (aof.File, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.clear(name); err != nil {
		return nil, err
	}
	f, err := g.Disk.Create(name)
	if err != nil {
		return nil, err
	}
	g.files[name] = &guardedFile{path: name, stamp: datadir.StampOf(name), writers: 1}
	return g.releasing(f, g.files[name]), nil
}

// releasing returns a file that ends the write to own when it is closed.
func (g *guardedDisk) releasing(f aof.File, own *guardedFile) aof.File {
	system, ok := f.(systemFile)
	if !ok || own == nil {
		return f
	}
	return releasingFile{system, func(overwritten bool) { g.release(own, overwritten) }}
}

// Rename implements aof.Disk. An incremental file may still be open.
func (g *guardedDisk) Rename(from, to string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.clear(to); err != nil {
		return err
	}
	own := cmp.Or(g.files[from], new(guardedFile))
	lost := g.isLost(from)
	if err := g.Disk.Rename(from, to); err != nil {
		return err
	}
	delete(g.files, from)
	own.path, own.stamp, own.lost = to, datadir.StampOf(to), lost
	g.files[to] = own
	return nil
}

// Remove implements aof.Disk.
func (g *guardedDisk) Remove(name string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.clear(name); err != nil {
		return err
	}
	err := g.Disk.Remove(name)
	if !datadir.StampOf(name).Exists() {
		delete(g.files, name)
	}
	return err
}

// Append implements aof.Disk.
func (g *guardedDisk) Append(name string) (aof.File, int64, error) {
	own, err := g.reopen(name)
	if err != nil {
		return nil, 0, err
	}
	f, size, err := g.Disk.Append(name)
	g.opened(own)
	if err != nil {
		g.release(own, false)
		return nil, 0, err
	}
	return g.releasing(f, own), size, nil
}

// Truncate implements aof.Disk.
func (g *guardedDisk) Truncate(name string, size int64) error {
	return g.change(name, func() error { return g.Disk.Truncate(name, size) })
}

// WriteAgain implements aof.Disk.
func (g *guardedDisk) WriteAgain(name string) error {
	return g.change(name, func() error { return g.Disk.WriteAgain(name) })
}

// change calls write, which opens an existing file, writes to it and closes it.
func (g *guardedDisk) change(name string, write func() error) error {
	own, err := g.reopen(name)
	if err != nil {
		return err
	}
	err = write()
	g.opened(own)
	g.release(own, false)
	return err
}

// reopen precedes a change to an existing file. It returns nil unless that is the node's own.
func (g *guardedDisk) reopen(name string) (own *guardedFile, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if own = g.files[name]; own == nil || g.isLost(name) {
		return nil, g.clear(name)
	}
	own.writers++
	return own, nil
}

// opened follows reopen, once the file was opened for writing. An overlay file system gives it a new identity then.
func (g *guardedDisk) opened(own *guardedFile) {
	if own == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := datadir.StampOf(own.path); now.Exists() {
		own.stamp = now
	}
}

// release ends a write that Create or reopen has begun. The file's present version is the node's own, unless the file
// was replaced or overwritten meanwhile.
func (g *guardedDisk) release(own *guardedFile, overwritten bool) {
	if own == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	own.lost = overwritten || own.isLost()
	own.writers--
}
