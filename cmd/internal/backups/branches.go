package backups

import (
	"context"
	"fmt"
	"io"

	"holdfast/backend/check"
)

// Declare keeps or dismisses s.Branch.
func (s *Source) Declare(ctx context.Context, w io.Writer, keep bool) error {
	b, ok := s.groups[0].(check.StoredHistory)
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
