package snapshot

import "io"

// File is a file that can be synced.
type File interface {
	io.Writer
	Sync() error
}

// SyncedWriter writes to a file and syncs it every few MiB, so that the last sync does not take
// minutes (rdb-save-incremental-fsync, aof-rewrite-incremental-fsync).
type SyncedWriter struct {
	File     File
	Size     int64 // bytes written
	unsynced int
}

// Write implements io.Writer.
func (f *SyncedWriter) Write(p []byte) (int, error) {
	const step = 4 << 20
	n, err := f.File.Write(p)
	f.Size += int64(n)
	if f.unsynced += n; err == nil && f.unsynced >= step {
		f.unsynced = 0
		err = f.File.Sync()
	}
	return n, err
}
