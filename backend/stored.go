package backend

import (
	"errors"
	"path/filepath"
	"time"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/engine"
)

// IsCopy reports whether a node's dir was copied or restored from a backup, and no node has run in it since.
func IsCopy(dir string) bool {
	_, err := datadir.ReadID(dir)
	return errors.Is(err, datadir.ErrCopied)
}

// RenumbersInodes reports whether the kernel numbers the inodes anew at each start, so that they reveal no copy.
func RenumbersInodes() bool { return datadir.RenumbersInodes() }

// StoredGroup returns the ID of the group and the addresses of its sentinels, as the node in dir last knew
// them. What the node has not stored, or cannot be read, is empty.
func StoredGroup(dir string) (id string, sentinels []string) {
	p, _, _ := datadir.ReadPromise(dir)
	if l, _ := datadir.ReadSentinels(dir); l.Group == p.Group {
		sentinels = l.Addrs
	}
	return p.Group, sentinels
}

// captureSetup returns a function that updates the file with the group's setup, or nil if there is nothing to do. The
// engine lock is held, and the caller must call the function without it.
func captureSetup(n *Node, final bool) func() {
	path := filepath.Join(n.dirs.Home(), datadir.SetupFile)
	write := n.setup.Capture(final || n.Files.Lacks(path))
	if write == nil {
		return nil
	}
	return func() { // no further capture is possible until write has run
		for n.Files.Update(path, func() error { write(); return nil }) != nil {
			if engine.Sleep(n.Tasks.Context(), time.Second) != nil {
				return
			}
		}
	}
}
