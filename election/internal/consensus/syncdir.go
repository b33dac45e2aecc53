package consensus

import (
	"errors"
	"fmt"
	"path/filepath"
	"syscall"

	"holdfast/conf"
)

// An fsync of a file does not make its name durable. If raft.db vanished in a power failure, the member would
// start empty and could vote a second time in a term.

// syncNames makes the names of raft.db and of the snapshots' directory durable. For a new store it does the
// same for Dir and its ancestors, which the sentinel or its supervisor may just have created.
func (c *Config) syncNames(isNew bool) error {
	if err := c.syncDir(c.Dir); err != nil {
		return fmt.Errorf("raft: cannot sync the directory %s: %w", c.Dir, err)
	}
	dir, err := filepath.Abs(c.Dir)
	for isNew && err == nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		_ = c.syncDir(dir) // an ancestor that others created may be unreadable
	}
	return err
}

// syncDir makes the names in a directory durable, if the file system supports that.
func (c *Config) syncDir(dir string) error {
	switch {
	case c.dirSyncer != nil:
		return c.dirSyncer(dir)
	case c.NoSync:
		return nil
	}
	if err := conf.SyncDir(dir); !errors.Is(err, syscall.EINVAL) && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}
