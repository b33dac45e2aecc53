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
// It is created anew whenever the holders change. Otherwise a restore that overwrites files in place, or
// skips unchanged ones, would leave it valid.
const markFile = "log-mark"

// restoredLog tracks whether the raft log may be out of date because the sentinel's directory is a copy, as
// after a restore from a backup. No node that is up may know that the holders have changed since. The doubt
// about a group ends when the master that the log names answers, because the leader then compares its holders
// with the log's. Only the main loop uses a restoredLog.
type restoredLog struct {
	file      string
	log       *slog.Logger
	confirmed map[string]bool // names of the groups whose master has answered; nil if the directory is no copy
	versions  uint64          // sum of the groups' versions of the holders when the mark was last due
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

// markDue reports whether the caller must call mark: the doubt has ended, or the holders have changed.
func (r *restoredLog) markDue(state *group.State, groups map[string]*monitored) bool {
	if r.confirmed != nil && !r.confirm(state, groups) {
		return false
	}
	before := r.versions
	r.versions = 0
	for _, g := range state.Groups {
		r.versions += g.LastVersion
	}
	return r.versions != before
}

// confirm notes which masters answer, and ends the doubt when all have.
func (r *restoredLog) confirm(state *group.State, groups map[string]*monitored) bool {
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
		r.log.Warn("Cannot write the file that tells this dir from a restored backup", "file", r.file, "err", err)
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
