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
// the most recently written group must have a snapshot or write that is at most so old.
func (s *Source) Verify(ctx context.Context, w io.Writer, maxAge time.Duration, now time.Time) error {
	var faults []error
	for _, t := range s.groups {
		faults = append(faults, s.verifyGroup(ctx, w, t))
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if maxAge > 0 {
		faults = append(faults, checkAge(s.groups[len(s.groups)-1].Ranges(), maxAge, now))
	}
	return errors.Join(faults...)
}

func (s *Source) verifyGroup(ctx context.Context, w io.Writer, t check.Timeline) error {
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

func checkAge(ranges []check.Range, maxAge time.Duration, now time.Time) error {
	if ranges = surviving(ranges); len(ranges) == 0 {
		return nil // the rehearsal has failed
	}
	if last := ranges[len(ranges)-1].To; now.Sub(last) > maxAge {
		return fmt.Errorf("the backup ends at %s, more than %v ago: ask holdfast status why the master uploads nothing", stamp(last), maxAge)
	}
	return nil
}
