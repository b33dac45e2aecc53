package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"holdfast/conf"
)

// errStartAgain ends a run of the machine whose files have changed, so that the next run reads them.
var errStartAgain = errors.New("the machine starts again")

// rejoining ends a run of a machine that has found its real group.
type rejoining struct {
	machines []string // of that group
	keepNode bool     // the node has no writes that the group may lack
}

func (r *rejoining) Error() string { return "this machine belongs to the group of " + list(r.machines) }

// asidePrefix begins the name of a folder with files that a component no longer uses.
const asidePrefix = "unused-"

// prepare turns the stopped machine into a member that has lost its raft log, and deletes nothing. It moves
// the log last: after a crash the machine then gets the same claim again. It returns the new folders.
func (r *rejoining) prepare(p plan, cfg *configs) (folders []string, _ error) {
	sentinels := conf.Change{Key: "sentinels", Text: strings.Join(p.addrs(r.machines, sentinelPort), " ")}
	if err := conf.Rewrite(File(p.dir, conf.Proxy), conf.Proxy, sentinels); err != nil { // for recall
		return nil, err
	}
	parts := []conf.Part{conf.Node, conf.Sentinel}
	if r.keepNode {
		parts = parts[1:]
	}
	name := asidePrefix + "machine-" + time.Now().UTC().Format("20060102-150405.000")
	for _, kind := range parts {
		folder := filepath.Join(componentDir(p.dir, kind), name) // the directory itself may be a mount point
		keep := []string{File(p.dir, kind), passwordMark(p.dir, kind), below(cfg.node.Dir, cfg.node.ACLFile), below(cfg.sentinel.Dir, cfg.sentinel.ACLFile)}
		if err := moveAside(folder, keep...); err != nil {
			return nil, fmt.Errorf("%w, but cannot move its outdated files aside: %w", r, err)
		}
		folders = append(folders, folder)
	}
	return folders, nil
}

// moveAside creates folder, and moves everything next to it into it, apart from earlier such folders and
// the files in keep.
func moveAside(folder string, keep ...string) error {
	dir := filepath.Dir(folder)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if err := os.Mkdir(folder, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		kept := func(file string) bool { return file == path || strings.HasPrefix(file, path+"/") }
		if strings.HasPrefix(e.Name(), asidePrefix) || e.Name() == "lost+found" || slices.ContainsFunc(keep, kept) {
			continue
		}
		if err := os.Rename(path, filepath.Join(folder, e.Name())); err != nil {
			return err
		}
	}
	return errors.Join(conf.SyncDir(folder), conf.SyncDir(dir))
}
