package archive

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"holdfast/backend/internal/member"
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
	switch stat, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case !stat.IsDir():
		f.addFile(path)
	case !f.addDir(path):
		f.addNodesIn(path)
		f.addNodesIn(filepath.Join(path, "data"))
	}
	switch {
	case len(f.found) > 0:
		return f.found, nil
	case f.denied != nil:
		return nil, fmt.Errorf("%w. Run the command as the user that runs the node", f.denied)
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
	manifest := newestFile(f.manifestsIn(dir))
	switch isPart := manifest != "" && strings.HasPrefix(path, strings.TrimSuffix(manifest, manifestSuffix)); {
	case strings.HasSuffix(name, manifestSuffix):
		f.found = append(f.found, nodePaths{dir: filepath.Join(dir, ".."), log: path})
	case isPart:
		f.addFile(manifest)
	case name == singleLog:
		f.found = append(f.found, nodePaths{dir: dir, log: path})
	case strings.HasSuffix(name, ".rdb"):
		f.found = append(f.found, nodePaths{dir: dir, snapshot: path})
	}
}

// addDir adds the directory of a node or of its append-only files, and reports whether dir is one.
func (f *nodeFinder) addDir(dir string) bool {
	if manifest := newestFile(f.manifestsIn(dir)); manifest != "" {
		f.addFile(manifest)
		return true
	}
	var manifests []string
	for _, name := range f.list(dir) {
		manifests = append(manifests, f.manifestsIn(filepath.Join(dir, name))...)
	}
	p := nodePaths{dir: dir, snapshot: newestFile([]string{filepath.Join(dir, usualSnapshot)}),
		log: cmp.Or(newestFile(manifests), newestFile([]string{filepath.Join(dir, singleLog)}))}
	if p.log == "" && p.snapshot == "" {
		return false
	}
	f.found = append(f.found, p)
	return true
}

func (f *nodeFinder) addNodesIn(dir string) {
	for _, name := range f.list(dir) {
		if nodeDirName.MatchString(name) {
			f.addDir(filepath.Join(dir, name))
		}
	}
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
	if errors.Is(err, fs.ErrPermission) {
		f.denied = cmp.Or(f.denied, err)
	}
	for _, e := range entries {
		if !setAside.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// newestFile returns the existing file that was written last, or "". A node leaves its old files behind when
// appenddirname or appendfilename changes.
func newestFile(paths []string) (newest string) {
	var written time.Time
	for _, path := range paths {
		if stat, err := os.Stat(path); err == nil && (newest == "" || stat.ModTime().After(written)) {
			newest, written = path, stat.ModTime()
		}
	}
	return newest
}

// open returns the history of the append-only files, and that of the snapshot if it is the only one or
// continues them, as it does after appendonly was turned off.
func (p nodePaths) open() (all []*nodeHistory, err error) {
	if p.log == "" {
		h, err := p.openHistory(p.snapshot, openSnapshotFile)
		if err != nil {
			return nil, err
		}
		return []*nodeHistory{h}, nil
	}
	var snapshot *nodeHistory
	if p.snapshot != "" {
		snapshot, _ = p.openHistory(p.snapshot, openSnapshotFile) // a node, too, ignores a snapshot that it cannot read
	}
	log, err := p.openHistory(p.log, openLogFiles)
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

func (p nodePaths) openHistory(path string, open func(string) (*nodeFiles, error)) (*nodeHistory, error) {
	files, err := open(path)
	if err != nil {
		return nil, err
	}
	h, err := scanNode(files)
	if err != nil {
		return nil, errors.Join(err, files.close())
	}
	promise, _, _ := member.ReadPromise(p.dir) // the data is usable without the group's id
	h.dir, h.group = p.dir, cmp.Or(promise.Group, h.lineage, "unknown")
	return h, nil
}
