package copies

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	keptPrefix = "unused-differing-"
	maxKept    = 3 // ends the repairs of a node that differs again and again
)

// repair replaces a replica's data by its master's. The replica stays fit, so if the transfer fails, or the master
// changes, it continues the stream with the data that it has. The engine lock guards it.
type repair struct {
	running  string // the round of the order
	resyncIn uint64 // the epoch in which the replica asks for a full resync; 0 until its data is saved

	ended   string // the round of the last order that is done with
	failure string // why that one replaced nothing
	used    bool   // the data has been replaced, and not been found equal since
}

func (r *repair) begin(c *Copy, o order) {
	r.running, r.resyncIn = o.Round, 0
	if r.used && !o.Forced {
		r.end(errors.New("it differs again after a repair"))
		return
	}
	c.Tasks.Go(func() {
		if err := keep(c.Tasks.Context(), c, o); r.afterKeep(c, o, err) {
			c.Reconnect()
		}
	})
}

// keep saves the replica's data. The caller does not hold the engine lock.
func keep(ctx context.Context, c *Copy, o order) error {
	root := c.Config().Dir
	if kept, _ := fs.Glob(os.DirFS(root), keptPrefix+"*"); len(kept) >= maxKept && !o.Forced {
		return fmt.Errorf("it already has %d directories %s…", len(kept), keptPrefix)
	}
	if !o.Forced && !hasRoom(c, root) {
		return errors.New("saving its data would leave too little room on its disk")
	}
	dir := filepath.Join(root, filepath.Base(keptPrefix+o.Round))
	c.Log.Warn("This replica's data may differ from its master's. Keeping it before a full resync", "dir", dir)
	if err := c.Keeper.KeepData(ctx, dir); err != nil {
		return fmt.Errorf("its data cannot be saved: %w", err)
	}
	return nil
}

// hasRoom reports whether the disk takes both the saved data and the files that follow the resync.
func hasRoom(c *Copy, dir string) bool {
	c.Mu.Lock()
	size := uint64(c.Store.UsedMemory())
	c.Mu.Unlock()
	var disk unix.Statfs_t
	return unix.Statfs(dir, &disk) != nil || disk.Bavail*uint64(disk.Bsize) > 2*size
}

// afterKeep reports whether the full resync may begin. It acquires the engine lock.
func (r *repair) afterKeep(c *Copy, o order, err error) bool {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	defer c.publish()
	switch {
	case r.running != o.Round:
		return false
	case err != nil:
		r.end(err)
	case o.Epoch != c.Role.Epoch:
		r.end(errNotMaster)
	case c.Changed && !o.Forced:
		r.end(errors.New("it has changed its own data"))
	default:
		r.resyncIn = o.Epoch
	}
	return r.resyncIn != 0
}

func (r *repair) end(err error) {
	if r.ended, r.running, r.resyncIn, r.failure = r.running, "", 0, ""; err != nil {
		r.failure = err.Error()
	}
}

func (r *repair) resynced() {
	if r.running != "" {
		r.used = true
		r.end(nil)
	}
}

// BeforeResync saves the data while any copy differs, if a full resync that is no repair is about to replace it. A failure
// does not stop that resync, because writes may wait for it. The caller does not hold the engine lock.
func (c *Copy) BeforeResync(ctx context.Context) {
	c.Mu.Lock()
	v := c.Verdict
	atRisk := v.alarming() && c.repair.resyncIn == 0 && c.Fitness.Fit() && c.Store.Len() > 0
	c.Mu.Unlock()
	if !atRisk {
		return
	}
	if err := keep(ctx, c, order{Round: v.Round, Forced: v.Disputant == c.NodeID()}); err != nil && ctx.Err() == nil {
		c.Log.Error("Replacing data that may differ from the master's without keeping it", "err", err)
	}
}

// WantsResync reports whether the replica should ask its master for a full resync.
func (c *Copy) WantsResync() bool {
	defer c.publish()
	switch r := &c.repair; {
	case r.resyncIn == 0:
	case r.resyncIn != c.Role.Epoch:
		r.end(errNotMaster)
	case c.Link().Refusal != "":
		r.end(errors.New(c.Link().Refusal))
	default:
		return true
	}
	return false
}
