// Package backups implements `holdfast backup`: it lists and verifies a continuous backup, and turns a moment
// of it into a snapshot. Package restore loads that snapshot into a server.
//
// A snapshot is built in memory, so the command needs about as much of it as a node with the same data.
package backups

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"holdfast/backend/check"
)

// Source is a continuous backup, or the directory of a node.
type Source struct {
	Live bool // a node may replace the files, and with them a position

	name     string
	groups   []check.Timeline
	progress io.Writer
}

// Open reads the listing of a source. If group is not empty, it keeps only the group whose id begins so. The
// source writes its progress to the given writer.
func Open(ctx context.Context, name, credentials, group string, progress io.Writer) (*Source, error) {
	groups, live, err := check.OpenBackup(ctx, name, credentials)
	if err != nil {
		return nil, err
	}
	s := &Source{Live: live, name: name, groups: groups, progress: progress}
	chosen := slices.DeleteFunc(slices.Clone(groups), func(t check.Timeline) bool { return !strings.HasPrefix(t.Group(), group) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("%s has no group %s. It has:%s", name, group, s.choices())
	}
	s.groups = chosen
	return s, nil
}

// only returns the one group of the source. It does not guess: after a rebuild, the newest group is the empty one.
func (s *Source) only() (check.Timeline, error) {
	if len(s.groups) > 1 {
		return nil, fmt.Errorf("%s holds %d groups. Which one should be restored? Add one of:%s", s.name, len(s.groups), s.choices())
	}
	return s.groups[0], nil
}

// choices returns a line for each group.
func (s *Source) choices() string {
	var b strings.Builder
	for _, t := range s.groups {
		fmt.Fprintf(&b, "\n  --group %s  (%s)", t.Group(), summary(t.Ranges()))
	}
	return b.String()
}
