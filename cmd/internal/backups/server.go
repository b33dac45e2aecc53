package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

// uploadPatience is how long a restore waits for the master's uploads. It exceeds the default backup-interval, and
// the time after which a stalled upload fails.
const uploadPatience = 12 * time.Second

// Server is the server that a moment is restored into.
type Server struct {
	Info    resp.Info                                // from before the source was opened; nil if it did not answer
	Ask     func(context.Context) (resp.Info, error) // returns the current INFO
	Replace bool                                     // the restore deletes keys
}

// FindFor is like Find for a restore into a server. The source may lack that server's last writes. A target would
// then stand for an older state than the operator means: last-flush for the flush of last week. FindFor waits for
// uploads. If writes are still missing, it refuses a restore that deletes keys, and warns of any other.
func (s *Source) FindFor(ctx context.Context, server Server, target check.Target, now time.Time) (*Moment, error) {
	t, err := s.only(server.Info)
	if err != nil {
		return nil, err
	}
	needed := neededUpTo(target, t.Ranges(), now)
	mayLag, lag := !needed.IsZero() && isOwn(t, server.Info), ""
	if mayLag && !s.live {
		if lag, err = s.awaitUploads(ctx, server, target, needed, now); err != nil {
			return nil, err
		}
	}
	m, err := s.Find(ctx, target, now)
	if mayLag && s.live && err == nil {
		lag = filesLag(server.Info, m.Point, needed)
	}
	switch {
	case lag == "":
	case err != nil:
		err = fmt.Errorf("%w. The source may lack the server's last writes: %s", err, lag)
	case server.Replace && target != check.Target{}:
		m.Describe(s.Progress)
		err = fmt.Errorf("that state may be older than you mean, because the source may lack the server's last writes: %s. "+
			"Give the directory of a running node as the source, or confirm this state with --to %s", lag, m.Position)
	default:
		m.Warnings = append(m.Warnings, fmt.Sprintf("The source may lack the server's last writes: %s.", lag))
	}
	return m, err
}

// isOwn reports whether t is the history of the server with the given INFO. Without a group, only the
// replication IDs tell.
func isOwn(t check.Timeline, server resp.Info) bool {
	if group := server["holdfast_group"]; group != "" || server == nil {
		return group == t.Group()
	}
	return slices.ContainsFunc(t.Ranges(), func(r check.Range) bool {
		return strings.Contains(r.End, "-"+server["master_replid"]+"@") || strings.Contains(r.End, "-"+server["master_replid2"]+"@")
	})
}

// neededUpTo returns the time before which a target depends on all writes, or the zero time if later uploads
// cannot change what it stands for.
func neededUpTo(target check.Target, ranges []check.Range, now time.Time) time.Time {
	ranges = surviving(ranges)
	switch {
	case target.Position != "", !target.Time.IsZero() && len(ranges) > 0 && !target.Time.After(ranges[len(ranges)-1].To):
		return time.Time{}
	case !target.Time.IsZero() && target.Time.Before(now):
		return target.Time
	}
	return now
}

// awaitUploads waits until the listing has the server's writes from before a time. Otherwise it returns why not.
// server.Info is not older than asked.
func (s *Source) awaitUploads(ctx context.Context, server Server, target check.Target, needed, asked time.Time) (lag string, err error) {
	info := server.Info
	if info["holdfast_backup_state"] == "" {
		return "its master has no backup-url, or is an earlier release", nil
	}
	if hasUploaded(info, asked.Sub(needed)) {
		return "", nil
	}
	fmt.Fprintln(s.Progress, "Waiting for the master to upload its last writes")
	for end := time.Now().Add(uploadPatience); !hasUploaded(info, asked.Sub(needed)) && time.Now().Before(end); {
		poll.Sleep(ctx, 100*time.Millisecond)
		asked = time.Now()
		if info, err = server.Ask(ctx); err != nil {
			return "", err
		}
	}
	return uploadLag(info, target, asked.Sub(needed)), s.Open(ctx)
}

// hasUploaded reports whether the store has accepted all writes that were older than minAge when the server
// answered. A new master knows that only once it has found or stored a snapshot: the previous one may have left a gap.
func hasUploaded(server resp.Info, minAge time.Duration) bool {
	age := time.Duration(server.Int("holdfast_backup_age_seconds")) * time.Second // rounded up
	return server.Int("holdfast_backup_last_snapshot_time") > 0 && (age == 0 || age <= minAge)
}

// uploadLag says why the backup lacks writes that a target depends on, or returns "" if it lacks none.
func uploadLag(server resp.Info, target check.Target, minAge time.Duration) string {
	age := server.Int("holdfast_backup_age_seconds")
	onTime := server["holdfast_backup_state"] == "ok" && age <= server.Int("holdfast_backup_interval_seconds")
	if hasUploaded(server, minAge) || onTime && target.LastFlush && server.Int("holdfast_backup_flush_pending") == 0 {
		return ""
	}
	lag := fmt.Sprintf("those of the last %v are not uploaded", time.Duration(age)*time.Second)
	if server.Int("holdfast_backup_last_snapshot_time") == 0 {
		lag = "its master has not yet found or stored a snapshot of its data"
	}
	if cause := server["holdfast_backup_error"]; cause != "" {
		lag += " (" + cause + ")"
	}
	return lag
}

// filesLag is like uploadLag for a node's files. It accepts a copy that the operator has just made.
func filesLag(server resp.Info, p check.Point, needed time.Time) string {
	if needed.Sub(p.FilesTime) < time.Minute || uint64(server.Int("master_repl_offset")) <= p.FilesEnd {
		return ""
	}
	return "its files were last written at " + stamp(p.FilesTime)
}
