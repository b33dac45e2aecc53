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
	Force   bool                                     // a failed proof is only a warning
}

// FindFor is like Find for a restore into a server. A source of the server's own group must pass a proof, for
// which FindFor waits if uploads are missing.
func (s *Source) FindFor(ctx context.Context, server Server, target check.Target, now time.Time) (*Moment, error) {
	t, err := s.only(server.Info)
	if err != nil {
		return nil, err
	} else if !isOwn(t, server.Info) || s.live && strings.HasSuffix(s.Name, ".rdb") { // a snapshot is meant to be old
		return s.find(ctx, t, target, now)
	}
	p := proof{target, server.Info, neededOffset(server.Info, target, now)}
	ranges := surviving(t.Ranges())
	covered := target.Position != "" || !target.Time.IsZero() && len(ranges) > 0 && !target.Time.After(ranges[len(ranges)-1].To)
	if o := check.Compare(t, "", p.master); !o.Own || !covered && o.Reach < p.needed {
		if t, err = s.catchUp(ctx, server, &p, now); err != nil {
			return nil, err
		}
	}
	m, err := s.find(ctx, t, target, now)
	switch fault, older := p.fault(t, m); {
	case fault == "":
	case err != nil:
		err = fmt.Errorf("%w. The source %s", err, fault)
	case server.Force, older && !server.Replace && !target.LastFlush:
		m.Warnings = append(m.Warnings, "The source "+fault+".")
	default:
		m.Describe(s.Progress)
		err = fmt.Errorf("the source %s. Give the group's current backup-url or the directory of a running node, or confirm this state with --force", fault)
	}
	return m, err
}

// isOwn reports whether t belongs to the group of the server with the given INFO. Without a group, only the
// replication IDs tell.
func isOwn(t check.Timeline, server resp.Info) bool {
	if group := server["holdfast_group"]; group != "" {
		return group == t.Group()
	}
	return server["holdfast_role"] != "" && check.Compare(t, "", server).Related
}

// catchUp waits until the master has uploaded what p needs, and opens the source again. It updates p.master, since a
// failover may have begun another term.
func (s *Source) catchUp(ctx context.Context, server Server, p *proof, began time.Time) (_ check.Timeline, err error) {
	fmt.Fprintln(s.Progress, "Waiting for the master's last writes to reach the source")
	for end, done := time.Now().Add(uploadPatience), false; !done; {
		poll.Sleep(ctx, 250*time.Millisecond)
		asked := time.Now()
		if p.master, err = server.Ask(ctx); err != nil {
			return nil, err
		}
		url, uploaded := p.master["holdfast_backup_url"], hasUploaded(p.master, asked.Sub(began))
		if uploaded && p.master["holdfast_uploaded_offset"] == "" && slices.Contains([]string{s.Name, "file://" + s.Name}, url) {
			p.needed = 0 // a master of 0.2.0 can only vouch for its own store
		}
		done = s.live || url == "" || uploaded || asked.After(end)
	}
	s.Close()
	if err := s.Open(ctx); err != nil {
		return nil, err
	}
	return s.only(p.master)
}

// hasUploaded reports whether the store has accepted all writes that were older than minAge when the server
// answered. A new master knows that only once it has found or stored a snapshot: the previous one may have left a gap.
func hasUploaded(server resp.Info, minAge time.Duration) bool {
	age := time.Duration(server.Int("holdfast_backup_age_seconds")) * time.Second // rounded up
	return server.Int("holdfast_backup_last_snapshot_time") > 0 && (age == 0 || age <= minAge)
}
