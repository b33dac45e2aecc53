package persist

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/conf"
)

// Disk monitors the health of the disk that holds the node's files. It is safe for concurrent use.
type Disk struct {
	*engine.State
	diskMonitor
	FS aof.Disk // nil means the operating system's file system
}

// Probe returns the status of this node's disk for the reply to a sentinel's PROBE command, and starts
// a test write if one is due. asked is true if the sentinel leader requested a test, because it is
// looking for a node with a working disk.
func (d *Disk) Probe(asked bool) DiskReport {
	cfg := d.Config()
	if !d.Tasks.Canceled() {
		if size := d.Begin(asked, time.Now()); size > 0 {
			go func() { d.End(d.check(cfg, size), time.Now()) }() // Close waits for this test write, but only for a limited time
		}
	}
	r := d.Report(d.Needs(), time.Now())
	switch {
	case !d.IsNews(r.Fault):
	case r.Fault != "":
		d.Log.Error("The disk fails: " + r.Fault)
	default:
		d.Log.Warn("The disk has recovered")
	}
	return r
}

// Needs returns which files the configuration requires the node to write.
func (d *Disk) Needs() DiskNeeds {
	cfg := d.Config()
	return DiskNeeds{Dir: cfg.Dir, Snapshots: len(cfg.Save) > 0 && cfg.StopWritesOnSaveError, Log: cfg.AppendOnly}
}

// check tests the disk by writing and syncing size bytes in the data directory and, if appendonly is
// on, in the AOF directory.
func (d *Disk) check(cfg *conf.NodeConfig, size int) error {
	disk := d.FS
	if disk == nil {
		disk = aof.OS
	}
	err := writeDurably(disk, cfg.Dir, size)
	if err == nil && cfg.AppendOnly {
		err = writeDurably(disk, filepath.Join(cfg.Dir, cfg.AppendDirname), size)
		if errors.Is(err, fs.ErrNotExist) { // the append-only file is about to be created
			err = nil
		}
	}
	return err
}
