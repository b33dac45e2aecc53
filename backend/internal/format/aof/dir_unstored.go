package aof

import (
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
		if last := parts[len(parts)-1].Name; filepath.Ext(last) != ".rdb" { // nobody appends to a snapshot
			err = d.disk.WriteAgain(d.file(last))
		}
	}
	d.stored.Store(err == nil)
	return err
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
