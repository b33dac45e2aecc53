package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/restore"
)

// Verify checks every object of every group, and rehearses a restore of the latest state. If maxAge is not 0,
// each group must have a snapshot or write that is at most so old.
func (s *Source) Verify(ctx context.Context, w io.Writer, maxAge time.Duration, now time.Time) error {
	var faults []error
	for _, t := range s.groups {
		if t.Branch().State == check.BranchOriginal && s.Branch == "" { // its objects are checked with the copy's
			faults = append(faults, fmt.Errorf("group %s may have two writers: its copied branch lacks writes of the branch %s. "+
				"Run holdfast backup keep for the copy if it replaces the original; if it is a clone, dismiss it", t.Group(), t.Branch().ID))
			continue
		}
		faults = append(faults, s.verifyGroup(ctx, w, t), s.checkAge(t, maxAge, now))
		if b := t.Branch(); b.State == check.BranchContested {
			faults = append(faults, fmt.Errorf("group %s has two writers, one of them with the branch %s. "+
				"holdfast status shows which branch a group writes. For the clone's, run: holdfast backup dismiss '%s' BRANCH", t.Group(), b.ID, s.Name))
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return errors.Join(faults...)
}

func (s *Source) verifyGroup(ctx context.Context, w io.Writer, t check.History) error {
	if stored, ok := t.(check.StoredHistory); ok && s.Quick {
		s.printGroup(w, t)
		return stored.VerifyListing(ctx)
	}
	var size int64
	for _, r := range t.Ranges() {
		size += r.Bytes
	}
	progress := restore.NewProgress(s.Progress, "Checking the objects", size)
	faults := t.Verify(ctx, progress)
	progress.End()
	s.printGroup(w, t)

	latest, err := t.Resolve(ctx, check.Target{})
	if err != nil {
		return errors.Join(append(faults, err)...)
	}
	count, err := (&Moment{Point: latest, timeline: t, progress: s.Progress}).Snapshot(ctx, io.Discard)
	if err == nil {
		fmt.Fprintf(w, "A rehearsed restore of the latest state has %v.\n", count)
	}
	return errors.Join(append(faults, err)...)
}

func (s *Source) checkAge(t check.History, maxAge time.Duration, now time.Time) error {
	ranges, advice := surviving(t.Ranges()), "ask holdfast status why the master uploads nothing"
	if maxAge == 0 || len(ranges) == 0 || now.Sub(ranges[len(ranges)-1].To) <= maxAge { // without a range, verifyGroup fails
		return nil
	}
	if len(s.groups) > 1 {
		advice += ". If that group is abandoned, delete its directory, or name the current one with --group"
	}
	return fmt.Errorf("group %s: the backup ends at %s, more than %v ago: %s", t.Group(), stamp(ranges[len(ranges)-1].To), maxAge, advice)
}
