package onlycopy

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/format/aof"
)

// record states that the append-only file was synced up to Offset, and that the master of Epoch wrote every
// later write there before it acknowledged it under these holders.
type record struct {
	Epoch          uint64 `json:"epoch"`
	HoldersVersion uint64 `json:"holders_version"`
	Offset         uint64 `json:"offset"`
	Cache          string `json:"cache"`            // see cacheOf
	Synced         bool   `json:"synced,omitempty"` // the master also synced each of those writes first
	datadir.Mark
}

// readRecord rejects a record that was copied, because the original may have acknowledged more writes since.
func readRecord(dir string) (r record, err error) {
	own, err := datadir.Read(recordPath(dir), &r)
	if err == nil && own != r.Mark {
		err = datadir.ErrCopied
	}
	return r, err
}

func (r record) write(dir string) error {
	return datadir.Write(recordPath(dir), func(m datadir.Mark) any {
		r.Cache, r.Mark = cacheOf(dir), m
		return r
	})
}

func recordPath(dir string) string { return filepath.Join(dir, aof.AloneFile) }

func (r record) cached(dir string) bool { return r.Cache != "" && r.Cache == cacheOf(dir) }

// cacheOf names the page cache that holds the unsynced writes in dir: this boot of the machine, and this mount
// of the file system. While the name is the same, they are not lost. It returns "" if it cannot tell.
func cacheOf(dir string) string {
	var s unix.Statx_t
	const mountID = unix.STATX_MNT_ID | unix.STATX_MNT_ID_UNIQUE // kernels before 6.8 have only the first, which they reuse
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil || unix.Statx(unix.AT_FDCWD, dir, 0, mountID, &s) != nil {
		return ""
	}
	return fmt.Sprintf("%s/%d", strings.TrimSpace(string(boot)), s.Mnt_id)
}
