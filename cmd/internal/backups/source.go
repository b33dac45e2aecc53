// Package backups implements `holdfast backup`: it lists and verifies a continuous backup, and turns a moment
// of it into a snapshot. Package restore loads that snapshot into a server.
//
// A snapshot is built in memory, so the command needs about as much of it as a node with the same data.
package backups

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/restore"
)

// Source is a continuous backup, or the directory of a node.
type Source struct {
	Name        string // a URL or a path
	Credentials string // as backup-credentials
	Identities  check.Identities
	Group       string    // if not empty, only the group whose id begins so is used
	Branch      string    // likewise for a branch; a dismissed one is used only by its id
	AllBranches bool      // also the dismissed ones, and any will do for a restore: a position is the same in each
	Quick       bool      // Verify downloads no data from a store
	Progress    io.Writer // receives a line every few seconds

	groups []check.History
	live   bool // a node may replace the files, and with them a position
}

// Open reads the listing of the source, or reads it again.
func (s *Source) Open(ctx context.Context) (err error) {
	s.Close()
	progress := restore.NewProgress(s.Progress, "Finding what can be restored", 0)
	defer progress.End()
	if err := poll.Connect(ctx, func() error {
		s.groups, s.live, err = check.BackupOptions{Credentials: s.Credentials, Progress: s.Progress, Identities: s.Identities}.Open(ctx, s.Name)
		return err
	}); err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(s.groups), func(t check.History) bool {
		b := t.Branch()
		return !strings.HasPrefix(t.Group(), s.Group) || !strings.HasPrefix(b.ID, s.Branch) || b.State == check.BranchDismissed && s.Branch == "" && !s.AllBranches
	})
	if len(chosen) == 0 && (s.Branch != "" || s.Group == "") {
		return fmt.Errorf("%s has no branch %s. It has:%s", s.Name, cmp.Or(s.Branch, "that is not dismissed"), s.choices(nil))
	}
	if len(chosen) == 0 {
		return fmt.Errorf("%s has no group %s. It has:%s", s.Name, s.Group, s.choices(nil))
	}
	s.groups = chosen
	return nil
}

// Live reports whether the source is a node's own files. The node may replace them at any time.
func (s *Source) Live() bool { return s.live }

// Close closes a node's files, which otherwise keep their disk space after a rewrite. It may be called again.
func (s *Source) Close() {
	for _, t := range s.groups {
		if files, ok := t.(io.Closer); ok {
			_ = files.Close() // they were only read
		}
	}
}

// only returns the one group of the source. It does not guess: after a rebuild, the newest group is the empty one.
// server is the INFO of the server to restore into, or nil. Of several branches, it gets its own.
func (s *Source) only(server resp.Info) (check.History, error) {
	groups := slices.CompactFunc(slices.Clone(s.groups), func(a, b check.History) bool { return a.Group() == b.Group() })
	if len(groups) > 1 {
		return nil, fmt.Errorf("%s holds %d groups. Which one should be restored? Add one of:%s", s.Name, len(groups), s.choices(server))
	}
	if i := slices.IndexFunc(s.groups, func(t check.History) bool { return t.Compare("", server).Own }); i >= 0 {
		return s.groups[i], nil
	} else if len(s.groups) > 1 && !s.AllBranches {
		return nil, fmt.Errorf("the backup has the branches of two writers, as when a copy of the group uses its backup-url. Which branch should be restored? Add one of:%s", s.choices(server))
	}
	return s.groups[len(s.groups)-1], nil
}

// choices returns a line for each group.
func (s *Source) choices(server resp.Info) string {
	var b strings.Builder
	for _, t := range s.groups {
		if branch := t.Branch(); branch.State != "" {
			fmt.Fprintf(&b, "\n  --branch %s  (group %s: %s)", branch.ID, t.Group(), s.summary(t))
			continue
		}
		fmt.Fprintf(&b, "\n  --group %s  (%s)", t.Group(), s.summary(t))
		if s.isOwn(t, server) {
			b.WriteString(": the group that you restore into")
		}
	}
	return b.String()
}
