package election

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// markFile holds its own creation time, so a copy of the sentinel's directory has one that does not match.
const markFile = "log-mark"

// restoredLog tracks whether the raft log may be out of date because the sentinel's directory is a copy, as
// after a restore from a backup. No node that is up may know that the holders have changed since. The doubt
// about a group ends when the master that the log names answers, because the leader then compares its holders
// with the log's. Only the main loop uses a restoredLog.
type restoredLog struct {
	file      string
	log       *slog.Logger
	confirmed map[string]bool // names of the groups whose master has answered; nil if the directory is no copy
}

// openRestoredLog reads the mark in dir. A directory without one is new or was written by an earlier
// release, and gets a mark.
func openRestoredLog(dir string, log *slog.Logger) *restoredLog {
	r := &restoredLog{file: filepath.Join(dir, markFile), log: log}
	switch text, err := conf.ReadText(r.file); {
	case errors.Is(err, fs.ErrNotExist):
		r.mark(context.Background())
	case err == nil && text != creationTime(r.file):
		log.Warn("This sentinel's dir is a copy, so its raft log may be out of date. Until the master answers, a failover waits for every node", "dir", dir)
		r.confirmed = map[string]bool{}
	}
	return r
}

// doubts reports whether the log's record of the named group may be out of date.
func (r *restoredLog) doubts(name string) bool { return r.confirmed != nil && !r.confirmed[name] }

// confirm notes which masters answer. It returns true once, when all have; the caller then calls mark.
func (r *restoredLog) confirm(state *group.State, groups map[string]*monitored) bool {
	if r.confirmed == nil {
		return false
	}
	all := len(state.Groups) > 0
	for name, g := range state.Groups {
		if w := groups[name].nodes[g.Opened.Addr]; g.Serving() && w != nil && w.connected && w.hello != nil && w.hello.RunID == g.Opened.RunID {
			r.confirmed[name] = true
		}
		all = all && r.confirmed[name]
	}
	if all {
		r.confirmed = nil
	}
	return all
}

// mark records that the directory is an original. It may run on any goroutine.
func (r *restoredLog) mark(context.Context) {
	err := conf.ReplaceFile(r.file, 0o600, func(temp *os.File) error {
		_, err := temp.WriteString(creationTime(temp.Name()))
		return err
	})
	if err != nil {
		r.log.Warn("Cannot write the file that tells this dir from a restored backup; the next start tries again", "file", r.file, "err", err)
	}
}

// creationTime returns a line with the file's creation time, or "" if the file system records none.
func creationTime(file string) string {
	var s unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, file, 0, unix.STATX_BTIME, &s) != nil || s.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return strconv.FormatInt(time.Unix(s.Btime.Sec, int64(s.Btime.Nsec)).UnixNano(), 10) + "\n"
}
