package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"holdfast/backend/internal/datadir"
)

const (
	manifestSuffix = ".manifest"
	singleLog      = "appendonly.aof" // the append-only file of Redis before 7.0
	usualSnapshot  = "dump.rdb"
)

var (
	// nodeDirName matches the directories of nodes in that of `holdfast serve` and `holdfast up`.
	nodeDirName = regexp.MustCompile(`^(node|n[0-9]+)$`)
	// setAside matches the names of files that a node or its operator has taken out of use.
	setAside = regexp.MustCompile(`^(unused|temp)-|\.old(-|$)`)
)

// nodePaths names the data files of one node.
type nodePaths struct {
	dir      string // the node's directory
	log      string // a manifest or singleLog; "" if there is none
	snapshot string // "" if there is none
}

// findNodes returns the files of the nodes that a path stands for.
func findNodes(path string) ([]nodePaths, error) {
	var f nodeFinder
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	switch stat, err := os.Stat(path); {
	case err != nil:
		f.noteDenied(err)
	case stat.Mode().IsRegular():
		f.addFile(path)
	case stat.IsDir():
		f.addTree(path)
	}
	switch {
	case len(f.found) > 0:
		return f.found, nil
	case f.denied != nil:
		return nil, fmt.Errorf("%w. Run the command as root, or as the user that runs the node", f.denied)
	}
	return nil, fmt.Errorf("%s has %w", path, ErrNoNode)
}

type nodeFinder struct {
	found  []nodePaths
	denied error // the first directory that the user may not read
}

// addFile adds a file that the user has named. A part of an append-only file stands for all parts.
func (f *nodeFinder) addFile(path string) {
	dir, name := filepath.Dir(path), filepath.Base(path)
	switch manifest := f.newest(f.manifestsIn(dir)); {
	case strings.HasSuffix(name, manifestSuffix):
		f.add(nodePaths{dir: filepath.Dir(dir), log: path})
	case isPartOf(manifest, path):
		f.addFile(manifest)
	case name == singleLog:
		f.add(nodePaths{dir: dir, log: path})
	case strings.HasSuffix(name, ".rdb"):
		f.add(nodePaths{dir: dir, snapshot: path})
	}
}

// addTree adds the nodes below a directory, or else the directory itself. An operator may have saved a snapshot
// or a copy of the append-only files beside the nodes' directories.
func (f *nodeFinder) addTree(dir string) {
	if f.addNodesIn(dir); len(f.found) > 0 {
		return
	}
	own := f.filesIn(dir)
	if own.log == "" {
		f.addNodesIn(filepath.Join(dir, "data"))
	}
	if len(f.found) == 0 {
		f.add(own)
	}
}

func (f *nodeFinder) addNodesIn(dir string) {
	for _, name := range f.list(dir) {
		if nodeDirName.MatchString(name) {
			f.add(f.filesIn(filepath.Join(dir, name)))
		}
	}
}

func (f *nodeFinder) add(p nodePaths) {
	if p.log != "" || p.snapshot != "" {
		f.found = append(f.found, p)
	}
}

// filesIn returns the data files in the directory of a node, or in that of its append-only files.
func (f *nodeFinder) filesIn(dir string) nodePaths {
	if manifest := f.newest(f.manifestsIn(dir)); manifest != "" {
		return nodePaths{dir: filepath.Dir(dir), log: manifest}
	}
	var manifests []string
	for _, name := range f.list(dir) {
		manifests = append(manifests, f.manifestsIn(filepath.Join(dir, name))...)
	}
	return nodePaths{dir: dir, snapshot: existing(dir, usualSnapshot), log: cmp.Or(f.newest(manifests), existing(dir, singleLog))}
}

func (f *nodeFinder) manifestsIn(dir string) (paths []string) {
	for _, name := range f.list(dir) {
		if strings.HasSuffix(name, manifestSuffix) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

// list returns the names in a directory that are in use, or none if it is not a directory.
func (f *nodeFinder) list(dir string) (names []string) {
	if filepath.Base(dir) == "lost+found" {
		return nil
	}
	entries, err := os.ReadDir(dir)
	f.noteDenied(err)
	for _, e := range entries {
		if !setAside.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

func (f *nodeFinder) noteDenied(err error) {
	if errors.Is(err, fs.ErrPermission) {
		f.denied = cmp.Or(f.denied, err)
	}
}

// newest returns the manifest whose files were written last, or "". The others are copies, or were left behind
// when appenddirname or appendfilename changed.
func (f *nodeFinder) newest(manifests []string) (newest string) {
	var written time.Time
	for _, manifest := range manifests {
		for _, name := range f.list(filepath.Dir(manifest)) {
			path := filepath.Join(filepath.Dir(manifest), name)
			if stat, err := os.Stat(path); err == nil && isPartOf(manifest, path) && stat.ModTime().After(written) {
				newest, written = manifest, stat.ModTime()
			}
		}
	}
	return newest
}

func isPartOf(manifest, path string) bool {
	return manifest != "" && strings.HasPrefix(path, strings.TrimSuffix(manifest, manifestSuffix))
}

// existing returns the path of a file in dir, or "" if there is none.
func existing(dir, name string) string {
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		return ""
	}
	return path
}

// open returns the history of the append-only files, and that of the snapshot if it is the only one or
// continues them, as it does after appendonly was turned off.
func (p nodePaths) open(ctx context.Context) (all []*nodeHistory, err error) {
	if p.log == "" {
		h, err := p.openHistory(ctx, p.snapshot, openSnapshotFile)
		if err != nil {
			return nil, err
		}
		return []*nodeHistory{h}, nil
	}
	var snapshot *nodeHistory
	if p.snapshot != "" {
		snapshot, _ = p.openHistory(ctx, p.snapshot, openSnapshotFile) // a node, too, ignores a snapshot that it cannot read
	}
	log, err := p.openHistory(ctx, p.log, openLogFiles)
	if err == nil {
		all = append(all, log)
	}
	switch {
	case snapshot == nil:
	case err == nil && snapshot.continues(log):
		all = append(all, snapshot)
	default:
		_ = snapshot.files.close() // it was only read
	}
	return all, err
}

func (p nodePaths) openHistory(ctx context.Context, path string, open func(string) (*nodeFiles, error)) (*nodeHistory, error) {
	files, err := open(path)
	if err != nil {
		return nil, err
	}
	s := newNodeScanner(files)
	if err := s.scan(ctx); err != nil {
		return nil, errors.Join(err, files.close())
	}
	promise, _, _ := datadir.ReadPromise(p.dir) // the data is usable without the group's id
	s.dir, s.group = p.dir, cmp.Or(promise.Group, s.lineage, "unknown")
	return s.nodeHistory, nil
}
