package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/restore"
)

// uploadPatience is how long a restore waits for the master's uploads. It exceeds the default backup-interval, and
// the time after which a stalled upload fails.
const uploadPatience = 12 * time.Second

// Server is the server that a moment is restored into. It is zero for a file.
type Server struct {
	Info    resp.Info                                // from before the source was opened; nil if it did not answer
	Ask     func(context.Context) (resp.Info, error) // returns the current INFO
	Scope   restore.Scope                            // the keys that are restored
	Replace bool                                     // the restore deletes keys
	Force   bool                                     // a failed proof is only a warning
}

// Find returns the moment that a target stands for. A source of the server's own group must pass a proof, for which
// Find waits if uploads are missing.
func (s *Source) Find(ctx context.Context, server Server, target check.Target, now time.Time) (*Moment, error) {
	t, err := s.only(server.Info)
	namesSnapshot := s.live && strings.HasSuffix(s.Name, ".rdb") && target == check.Target{} // which is meant to be old
	switch {
	case err != nil:
		return nil, err
	case server.Info["loading"] == "1":
		return nil, errors.New("the server is loading its data, and cannot be compared with the source: try again later")
	case namesSnapshot || !s.isOwn(t, server.Info):
		return s.find(ctx, t, target, server.Scope, now)
	}
	p := &proof{target, server.Info, neededOffset(server.Info, target, now)}
	if p.check(t, "") != nil {
		if t, err = s.catchUp(ctx, server, p, now); err != nil {
			return nil, err
		}
	}
	m, err := s.find(ctx, t, target, server.Scope, now)
	if err != nil {
		if fault := p.check(t, ""); fault != nil {
			err = fmt.Errorf("%w. The source %w", err, fault)
		}
		return nil, err
	}
	switch fault := p.check(t, m.Position); {
	case fault == nil:
	case server.Force, !server.Replace && p.tolerates(fault):
		m.Warnings = append(m.Warnings, fmt.Sprintf("The source %v.", fault))
	default:
		m.Describe(s.Progress)
		return nil, fmt.Errorf("the source %w. Give the group's current backup-url or the directory of a running node, or confirm this state with --force", fault)
	}
	return m, nil
}

// isOwn reports whether t belongs to the group of the server with the given INFO. The data's lineage stands for the
// group of a node that has none, and for that of files that were copied without the rest of their directory.
func (s *Source) isOwn(t check.History, server resp.Info) bool {
	group, lineage := server["holdfast_group"], server["holdfast_lineage"]
	if group == "" && lineage == "" { // Redis, or a node of 0.2.0
		return server["holdfast_role"] != "" && t.Compare("", server).Fork > 0
	}
	return t.Group() == cmp.Or(group, lineage) || s.live && t.Group() == lineage
}

// catchUp waits until the master has uploaded its writes from before a time, and opens the source again. It updates
// p.master, since a failover may have begun another term.
func (s *Source) catchUp(ctx context.Context, server Server, p *proof, began time.Time) (_ check.History, err error) {
	fmt.Fprintln(s.Progress, "Waiting for the master's last writes to reach the source")
	for end := time.Now().Add(uploadPatience); time.Now().Before(end); {
		poll.Sleep(ctx, 250*time.Millisecond)
		waited := time.Since(began)
		if p.master, err = server.Ask(ctx); err != nil {
			return nil, err
		}
		if s.live || p.master["holdfast_backup_url"] == "" { // the pause was enough for a replica
			break
		} else if hasUploaded(p.master, waited) {
			p.noteUploaded(s.Name)
			break
		}
	}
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
