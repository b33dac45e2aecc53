package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// TempFile returns the name under which this process writes a snapshot file before it is complete.
func TempFile(dir string) string { return filepath.Join(dir, fmt.Sprintf("temp-%d.rdb", os.Getpid())) }

// RemoveTempFiles removes the unfinished snapshot files that dead processes have left in dir. It keeps
// the files of other running processes, which may still be writing them.
func RemoveTempFiles(dir string, log *slog.Logger) {
	names, _ := fs.Glob(os.DirFS(filepath.Clean(dir)), "temp-*.rdb") // Glob fails only for a bad pattern
	for _, name := range names {
		file := filepath.Join(dir, name)
		word := strings.TrimSuffix(strings.TrimPrefix(name, "temp-"), ".rdb")
		pid, err := strconv.Atoi(word)
		if err != nil || pid <= 0 || pid != os.Getpid() && !errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			continue
		}
		if err := os.Remove(file); err != nil {
			log.Warn("Cannot remove an unfinished snapshot left by a previous process; delete the file to free disk space", "file", file, "err", err)
			continue
		}
		log.Info("Removed an unfinished snapshot left by a previous process", "file", file)
	}
}
