package aof

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"
)

// After a failed sync, Linux still shows the bytes, but no later sync stores them. If a node loaded such a file and
// appended to it, a reboot would leave a hole before all newer writes. The previous process may have died without
// noticing the failure, so a node always writes the file again before it continues it. Only the last file can be
// affected, because a file is synced before the manifest lists its successor.

// unstoredFile is a file whose earlier contents may be missing on the disk. A Log treats it as after a failed sync.
type unstoredFile struct {
	File
	err error
}

// storeLast makes the last loaded file durable, unless this process knows that it is. The caller holds mu.
func (d *Dir) storeLast() (err error) {
	if parts := d.m.Loaded(); len(parts) > 0 && !d.stored.Load() {
		last := parts[len(parts)-1]
		if filepath.Ext(last.Name) != ".rdb" { // nobody appends to a snapshot
			err = d.disk.WriteAgain(d.file(last.Name))
		}
		if err == nil && last.Kind == Incr {
			err = d.verify(last.Name)
		}
	}
	d.stored.Store(err == nil)
	return err
}

// verify checks the format and the checksums of an incremental file. Linux may have evicted the unstored bytes since
// the load, and the node then has the only copy of those writes in its memory.
func (d *Dir) verify(name string) error {
	f, size, err := d.disk.Open(d.file(name))
	if err != nil {
		return err
	}
	defer f.Close()
	r := newUnitReader(bufio.NewReaderSize(f, SnapshotBuffer), 0)
	r.file, r.edited = io.NewSectionReader(f, 0, size), func(int64) bool { return true } // the load has judged any edits
	return r.each(func(*Unit) error { return nil }, func(Place) error { return nil })
}

func (osDisk) WriteAgain(name string) error {
	stat, err := os.Stat(name)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, stat.Size()))
	_ = os.Chtimes(name, time.Time{}, stat.ModTime()) // a restore dates the last write by it; only the owner can set it
	return errors.Join(err, f.Sync(), f.Close())
}
