package consensus

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// reopeningDisk writes to a raft.db that may have been opened on a read-only disk. The sentinel then runs as
// on a full disk: every write fails, so it neither votes nor leads. Once the disk is writable, the writer's
// next attempt opens the file again.
type reopeningDisk struct {
	file *boltFile // only the writer's goroutine uses it after the start
	cfg  *Config
}

func (d reopeningDisk) write(values map[string][]byte, changes []logChange) error {
	if d.file.IsReadOnly() {
		if err := checkReadOnly(d.cfg.storePath()); err != nil {
			return err
		}
		_ = d.file.Close() // nothing was written; releases the lock that openFile needs
		db, err := openFile(d.cfg)
		if err != nil {
			return err
		}
		d.file.DB = db
	}
	return d.file.write(values, changes)
}

// checkReadOnly returns an error if the file exists on a read-only disk.
func checkReadOnly(path string) error {
	if err := unix.Access(path, unix.W_OK); errors.Is(err, unix.EROFS) {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}
