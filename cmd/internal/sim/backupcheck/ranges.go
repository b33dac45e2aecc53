package backupcheck

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/check"
)

// seconds returns the times that the ranges can restore.
func seconds(ranges []check.Range) (all []time.Time) {
	for _, r := range ranges {
		for at := r.From; !at.After(r.To); at = at.Add(time.Second) {
			all = append(all, at)
		}
	}
	return all
}

// checkCoverage returns the first gap within backup-retention that the manual does not allow.
func (b *Backup) checkCoverage(ranges []check.Range) (err error) {
	covered := time.Now().Add(-min(time.Since(b.began), b.duration("backup-retention"))).UTC()
	var offset uint64 // unknown before the first range, whose predecessor may have expired
	for _, r := range ranges {
		if r.From.Sub(covered) > time.Second && !b.retained.ExcusesGap(offset, covered, r.From) {
			return fmt.Errorf("the backup has a gap between %s and %s", covered.Format(time.TimeOnly), r.From.Format(time.TimeOnly))
		}
		if r.To.After(covered) {
			covered = r.To
		}
		_, end, _ := strings.Cut(r.End, "@")
		if offset, err = strconv.ParseUint(end, 10, 64); err != nil {
			return err
		}
	}
	return nil
}
