package backupcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/sim/dataset"
)

const (
	uploadTime     = 500 * time.Millisecond
	checkLimit     = time.Minute
	earlierMoments = 2
)

// Check restores the latest state and some earlier ones. The group must be whole, and all writers must have stopped.
// mayLose says that the group may have lost acknowledged writes. copying says when it may have had only a part of its
// data, as a standby that takes a new copy.
func (b *Backup) Check(mayLose bool, copying func(time.Time) bool) error {
	info, err := b.awaitReady()
	if err := cmp.Or(b.startErr, err); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	time.Sleep(b.duration("backup-interval") + uploadTime)
	err = b.group.Operate(checkLimit, func(ctx context.Context) error {
		s, err := openStore(ctx, info["holdfast_group"])
		if err != nil {
			return fmt.Errorf("restore: %w", err)
		}
		defer s.Close()
		if err := b.checkStore(ctx, s, mayLose, copying); err != nil {
			var listing strings.Builder
			s.List(&listing)
			return fmt.Errorf("restore: %w\n%s", err, &listing)
		}
		return nil
	})
	if err != nil { // the requests that read a full master can make it evict keys, which the backup gets only afterwards
		if now, _ := b.awaitReady(); now["evicted_keys"] != info["evicted_keys"] {
			return b.Check(mayLose, copying)
		}
	}
	return err
}

func (b *Backup) checkStore(ctx context.Context, s store, mayLose bool, copying func(time.Time) bool) error {
	if err := s.Verify(ctx, io.Discard, 0, time.Now()); err != nil {
		return fmt.Errorf("holdfast backup verify fails: %w", err)
	}
	final, err := b.checkLatest(ctx, s)
	if err != nil {
		return fmt.Errorf("the latest state is not that of the group %s: %w", b.group.Spec.Name, err)
	}
	ranges, err := s.ranges()
	moments := slices.DeleteFunc(seconds(ranges), copying)
	if err != nil || len(moments) == 0 {
		return cmp.Or(err, errors.New("no time is listed"))
	}
	for range earlierMoments {
		at := pick(b.r, moments...)
		if err := b.checkMoment(ctx, s, at, final, mayLose); err != nil {
			if now, _ := s.ranges(); len(now) > 0 && at.Before(now[0].From) && time.Since(at) > b.duration("backup-retention") {
				return b.checkStore(ctx, s, mayLose, copying) // the moment has expired since it was listed
			}
			return fmt.Errorf("the state at %s: %w", at.Format(time.TimeOnly), err)
		}
	}
	return b.checkCoverage(ranges)
}

// checkLatest compares the latest state with all of the group's data, and returns its journal.
func (b *Backup) checkLatest(ctx context.Context, s store) (journal, error) {
	latest, err := s.snapshot(ctx, check.Target{})
	if err != nil {
		return nil, err
	}
	got, err := latest.restore(ctx)
	if err != nil {
		return nil, err
	}
	want, err := dataset.OfGroup(b.group)
	if err != nil {
		return nil, err
	}
	if err := got.Compare(want, time.Now()); err != nil {
		return nil, err
	}
	return latest.journal()
}

func (b *Backup) checkMoment(ctx context.Context, s store, at time.Time, final journal, mayLose bool) error {
	state, err := s.snapshot(ctx, check.Target{Time: at})
	if err != nil {
		return err
	}
	restored, err := state.journal()
	if err != nil {
		return err
	}
	return b.history.check(restored, final, at, mayLose)
}
