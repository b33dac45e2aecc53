package backupcheck

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/sim/kernel"
)

// seconds returns the times that the ranges can restore.
func seconds(ranges []check.Range) (all []time.Time) {
	for _, r := range ranges {
		for at := r.From; !at.After(r.To); at = nextSecond(at) {
			all = append(all, at)
		}
	}
	return all
}

// nextSecond leaves out all but the ends of the weeks that the simulation has skipped.
func nextSecond(at time.Time) time.Time {
	const margin = 2 * time.Second
	for _, p := range kernel.Skipped {
		if resume := p.To.Add(-margin).Truncate(time.Second); at.Sub(p.From) > margin && at.Before(resume) {
			return resume
		}
	}
	return at.Add(time.Second)
}

// skipsMonth reports whether the simulation has skipped more than a month between two ranges. The backup takes an upload
// that is so late for a clock that was set, and lists no time until the next write. covered is where the gap begins to count.
func skipsMonth(end, covered, next time.Time) bool {
	const margin = 30 * time.Second
	return slices.ContainsFunc(kernel.Skipped, func(p kernel.Period) bool {
		return p.To.Sub(p.From) >= 30*24*time.Hour && end.Before(p.To) && p.From.Sub(covered) < margin && next.After(p.From) && next.Sub(p.To) < margin
	})
}

// checkCoverage returns the first gap within backup-retention that the manual does not allow.
func (b *Backup) checkCoverage(ranges []check.Range) (err error) {
	covered := time.Now().Add(-min(time.Since(b.began), b.duration("backup-retention"))).UTC()
	var previous check.Range
	var offset uint64 // unknown before the first range, whose predecessor may have expired
	for _, r := range ranges {
		if r.From.Sub(covered) > time.Second && !skipsMonth(previous.To, covered, r.From) && !b.retained.ExcusesGap(offset, covered, r.From) {
			return fmt.Errorf("the backup has a gap between %s and %s", covered.Format(time.TimeOnly), r.From.Format(time.TimeOnly))
		}
		if previous = r; r.To.After(covered) {
			covered = r.To
		}
		_, end, _ := strings.Cut(r.End, "@")
		if offset, err = strconv.ParseUint(end, 10, 64); err != nil {
			return err
		}
	}
	return nil
}
