package election

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// markFile holds its own creation time, so a copy of the sentinel's directory has one that does not match.
// It is created again whenever the holders change. Otherwise a restore that overwrites files in place, or
// skips unchanged ones, would leave it valid. It also lists the versions of the holders, which reveals a
// raft log that was restored without it.
const markFile = "log-mark"

// restoredLog tracks whether the raft log may be out of date, as after a restore from a backup. No node that
// is up may know that the holders have changed since. The doubt about a group ends when the master that the
// log names answers, because the leader then compares its holders with the log's. Only the main loop uses a
// restoredLog.
type restoredLog struct {
	file      string
	log       *slog.Logger
	confirmed map[string]bool   // names of the groups whose master has answered; nil if the directory is no copy
	versions  map[string]uint64 // the latest version of the holders that this sentinel has seen, by log generation
}

// openRestoredLog reads the mark in dir. A directory without one is new or was written by an earlier
// release, and gets a mark.
func openRestoredLog(dir string, log *slog.Logger) *restoredLog {
	r := &restoredLog{file: filepath.Join(dir, markFile), log: log, versions: map[string]uint64{}}
	text, err := conf.ReadText(r.file)
	created, versions, _ := strings.Cut(text, "\n")
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r.marker()(context.Background())
	case err == nil && created != creationTime(r.file):
		log.Warn("This sentinel's dir is a copy, so its raft log may be out of date. Until the master answers, a failover waits for every node", "dir", dir)
		r.confirmed = map[string]bool{}
	default:
		for line := range strings.Lines(versions) {
			generation, version, _ := strings.Cut(strings.TrimSpace(line), " ")
			r.versions[generation], _ = strconv.ParseUint(version, 10, 64)
		}
	}
	return r
}

// doubts reports whether the log's record of a group may be out of date.
func (r *restoredLog) doubts(g *group.Group) bool {
	return r.confirmed != nil && !r.confirmed[g.Name] || g.LastVersion < r.versions[g.Founding]
}

// markDue notes which masters answer. It reports whether the caller must write the mark, because a doubt has
// ended or the holders have changed.
func (r *restoredLog) markDue(state *group.State, groups map[string]*monitored) (due bool) {
	all := len(state.Groups) > 0
	for name, g := range state.Groups {
		answers := masterAnswers(g, groups[name])
		if seen := r.versions[g.Founding]; g.Founding != "" && (g.LastVersion > seen || g.LastVersion < seen && answers) {
			r.versions[g.Founding], due = g.LastVersion, true
		}
		if answers && r.confirmed != nil {
			r.confirmed[name] = true
		}
		all = all && r.confirmed[name]
	}
	if all {
		r.confirmed = nil
	}
	return all || due && r.confirmed == nil
}

// masterAnswers reports whether the sentinel is connected to the process that the log names as the master.
func masterAnswers(g *group.Group, m *monitored) bool {
	w := m.nodes[g.Opened.Addr]
	return g.Serving() && w != nil && w.connected && w.hello != nil && w.hello.RunID == g.Opened.RunID
}

// marker returns a function that records the directory as an original. That function may run on any goroutine.
func (r *restoredLog) marker() func(context.Context) {
	var versions []byte
	for generation, version := range r.versions {
		versions = fmt.Appendf(versions, "%s %d\n", generation, version)
	}
	return func(context.Context) {
		err := conf.ReplaceFile(r.file, 0o600, func(temp *os.File) error {
			_, err := fmt.Fprintf(temp, "%s\n%s", creationTime(temp.Name()), versions)
			return err
		})
		if err != nil {
			r.log.Warn("Cannot write the file that tells this dir from a restored backup", "file", r.file, "err", err)
		}
	}
}

// creationTime returns the file's creation time, or "" if the file system records none.
func creationTime(file string) string {
	if m, _ := conf.MarkOf(file); !m.Born.IsZero() {
		return strconv.FormatInt(m.Born.UnixNano(), 10)
	}
	return ""
}
