package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"holdfast/backend"
	"holdfast/backend/check"
	"holdfast/cmd/internal/restore"
)

// Moment is a state of a group at a fixed position.
type Moment struct {
	check.Point
	target   check.Target
	timeline check.History
	progress io.Writer
}

// find returns the moment of t that a target stands for.
func (s *Source) find(ctx context.Context, t check.History, target check.Target, scope restore.Scope, now time.Time) (*Moment, error) {
	if ranges := t.Ranges(); isFuture(target.Time, now, ranges) {
		return nil, fmt.Errorf("%s is in the future: it is %s now. The backup covers %s", stamp(target.Time), stamp(now), extent(ranges))
	}
	if target.LastFlush && !scope.Whole() {
		target.Of = &check.Selection{OneDB: scope.OneDB, DB: scope.DB}
		if scope.Pattern != "" {
			target.Of.Databases = func(p check.Point) (map[int]bool, error) {
				return (&Moment{p, target, t, s.Progress}).databases(ctx, scope)
			}
		}
	}
	p, err := t.Resolve(ctx, target)
	return &Moment{p, target, t, s.Progress}, err
}

// databases returns the databases that have keys of a scope at this moment.
func (m *Moment) databases(ctx context.Context, scope restore.Scope) (map[int]bool, error) {
	file, err := restore.TempFile()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if _, err := m.Snapshot(ctx, file); err != nil {
		return nil, err
	}
	size, _ := file.Seek(0, io.SeekCurrent) // cannot fail for a regular file
	found := map[int]bool{}
	_, err = check.Keys(io.NewSectionReader(file, 0, size), "the backup", nil, func(k *check.Key) error {
		if scope.Has(k.DB, k.Name) {
			found[k.DB] = true
		}
		return ctx.Err()
	})
	return found, err
}

// FindKey prints the commands that changed a key.
func (s *Source) FindKey(ctx context.Context, w io.Writer, key string) error {
	t, err := s.only(nil)
	if err != nil {
		return err
	}
	ranges, recency := surviving(t.Ranges()), "an unknown time"
	if n := len(ranges); n > 0 && !ranges[n-1].To.IsZero() {
		recency = fmt.Sprintf("%s, %v ago", stamp(ranges[n-1].To), max(0, time.Since(ranges[n-1].To)).Truncate(time.Second))
	}
	if !s.live {
		recency += "; later writes may not have been uploaded yet"
	}
	fmt.Fprintf(w, "Changes of %q, each with the position just before it (restorable times: %s), as of %s:\n", key, extent(ranges), recency)
	if err := t.FindKey(ctx, key, w); err != nil {
		return fmt.Errorf("the list may be incomplete: %w", err)
	}
	return nil
}

// isFuture reports whether a time has not come yet, here or at the group. Such a time is a mistake, often in the
// zone, and would restore the latest state: that after the accident.
func isFuture(at, now time.Time, ranges []check.Range) bool {
	const skew = time.Minute
	for _, r := range ranges {
		if !at.After(r.To) {
			return false
		}
	}
	return at.After(now.Add(skew))
}

// Group returns the id of the group.
func (m *Moment) Group() string { return m.timeline.Group() }

// Describe prints what the target was resolved to.
func (m *Moment) Describe(w io.Writer) {
	if m.Files != "" {
		fmt.Fprintf(w, "Reading %s.\n", m.Files)
	}
	switch target := m.target; {
	case target.LastFlush && !m.FlushTime.IsZero():
		fmt.Fprintf(w, "The last flush was %s at %s, %v ago.\nThe state just before it", m.Flush, stamp(m.FlushTime), time.Since(m.FlushTime).Truncate(time.Second))
	case target.LastFlush:
		fmt.Fprintf(w, "The state just before the last %s", m.Flush)
	case !target.Time.IsZero():
		fmt.Fprintf(w, "The state at %s", stamp(target.Time))
	case target.Position != "":
		fmt.Fprint(w, "The requested state")
	default:
		fmt.Fprint(w, "The latest state")
	}
	fmt.Fprintf(w, " is at position %s", m.Position)
	if !m.Time.IsZero() {
		fmt.Fprintf(w, ", last written at %s", stamp(m.Time))
	}
	fmt.Fprintln(w, ".")
	if b := m.timeline.Branch(); b.Copy && m.target.Position == "" {
		fmt.Fprintf(w, "Warning: The branch %s began on copied disks, and may be a clone's.\n", b.ID)
	}
	for _, warning := range m.Warnings {
		fmt.Fprintln(w, "Warning:", warning)
	}
}

// Count is the number of keys in a snapshot.
type Count struct{ Keys, Expired int }

func (c Count) String() string {
	keys := restore.Count(c.Keys, "key")
	switch c.Expired {
	case 0:
		return keys
	case 1:
		return keys + ", of which 1 has expired since"
	}
	return fmt.Sprintf("%s, of which %d have expired since", keys, c.Expired)
}

// Snapshot writes the moment's data to w. It has read and checked all objects before it writes the first byte.
func (m *Moment) Snapshot(ctx context.Context, w io.Writer) (Count, error) {
	for {
		count, err := m.rebuild(ctx, w)
		if !errors.Is(err, check.ErrRetry) { // each attempt excludes one more object, so this ends
			return count, err
		}
		fmt.Fprintln(m.progress, "Warning:", err)
	}
}

func (m *Moment) rebuild(ctx context.Context, w io.Writer) (c Count, err error) {
	progress := restore.NewProgress(m.progress, "Reading the backup", m.Bytes)
	defer progress.End()
	in, err := m.timeline.Read(ctx, m.Point, progress)
	if err != nil {
		return c, err
	}
	c.Keys, c.Expired, err = backend.Rebuild(ctx, in, w)
	if cause := in.Close(); err != nil && cause != nil { // it names the damaged object, of which the loader knows nothing
		err = cause
	}
	return c, err
}
