package backups

import (
	"context"
	"fmt"
	"io"

	"holdfast/backend/check"
)

// branched is a Timeline in a store. A node's files have no branches.
type branched interface {
	Branch() check.Branch
	Dismiss(context.Context) error
	Keep(context.Context) error
}

func branchOf(t check.Timeline) check.Branch {
	if b, ok := t.(branched); ok {
		return b.Branch()
	}
	return check.Branch{}
}

// Declare keeps or dismisses s.Branch.
func (s *Source) Declare(ctx context.Context, w io.Writer, keep bool) error {
	if err := s.Open(ctx); err != nil {
		return err
	}
	b, ok := s.groups[0].(branched)
	if !ok || len(s.groups) > 1 || s.Branch == "" {
		return fmt.Errorf("%q does not name one branch: holdfast backup list shows their ids", s.Branch)
	}
	declare := b.Dismiss
	if keep {
		declare = b.Keep
	}
	err := declare(ctx)
	if err == nil {
		fmt.Fprintln(w, "Stored. The masters follow at their next check of the store, within 30 times backup-interval.")
	}
	return err
}
