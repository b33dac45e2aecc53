package backups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

// errOlder is wrapped by the error for a source that has the master's history, but not enough of it.
var errOlder = errors.New("may lack the server's last writes, so the state may be older than you mean")

// proof compares a source with the running master of its group. Without it, last-flush could stand for a clone's
// flush, or for that of last week in an old copy of the store.
type proof struct {
	target check.Target
	master resp.Info
	needed uint64 // the source must have the master's stream up to this offset
}

// neededOffset returns an offset after which nothing in the master's stream can change what a target stands for.
func neededOffset(master resp.Info, target check.Target, now time.Time) uint64 {
	written := master.Int("holdfast_last_write_offset")
	switch {
	case target.Position != "":
		return 0
	case !reportsOffsets(master):
		return uint64(master.Int("master_repl_offset"))
	case target.LastFlush:
		return uint64(master.Int("holdfast_last_flush_offset"))
	case !target.Time.IsZero() && master["holdfast_backup_state"] == "ok" && hasUploaded(master, now.Sub(target.Time)):
		return uint64(min(written, master.Int("holdfast_uploaded_offset")))
	}
	return uint64(written)
}

// reportsOffsets is false for a master of 0.2.0.
func reportsOffsets(master resp.Info) bool { return master["holdfast_last_write_offset"] != "" }

// noteUploaded takes note that the master has uploaded its writes. One of 0.2.0 does not say where they end, so
// its own store passes if it reaches the master's term, as another machine's part of an unshared directory does not.
func (p *proof) noteUploaded(source string) {
	plain := func(url string) string { return strings.TrimSuffix(strings.TrimPrefix(url, "file://"), "/") }
	if !reportsOffsets(p.master) && plain(source) == plain(p.master["holdfast_backup_url"]) {
		p.needed = min(p.needed, uint64(max(0, p.master.Int("second_repl_offset"))))
	}
}

// check says how t differs from the master, in words that follow "the source". position is that of the target, or
// empty if it is not known.
func (p *proof) check(t check.History, position string) error {
	history, reach := t.Compare(p.target.Position, p.master), t.Compare(position, p.master).Reach
	switch {
	case !history.Own && history.Fork == 0:
		return errors.New("has this group's id, but no history in common with the master that either remembers: it is a clone's, or an old copy")
	case !history.Own:
		return fmt.Errorf("has another history than the master after offset %d: that of a clone, or writes that the group has lost", history.Fork)
	case reach >= p.needed, continuesAfter(t.Ranges(), p.target.Time, position):
		return nil
	}
	cause := "it is an old copy, or has a gap"
	if age := p.master.Int("holdfast_backup_age_seconds"); age > 0 && uint64(p.master.Int("holdfast_uploaded_offset")) < p.needed {
		cause += fmt.Sprintf(", or lacks the last %v, which the master has not uploaded (see holdfast backup now)", time.Duration(age)*time.Second)
	}
	return fmt.Errorf("%w. It reaches offset %d, and this target needs %d: %s", errOlder, reach, p.needed, cause)
}

// tolerates reports whether a restore that deletes nothing may continue after a fault. It must not undo the wrong
// flush, but a master of 0.2.0 does not say whether there was another.
func (p *proof) tolerates(fault error) bool {
	return errors.Is(fault, errOlder) && (!p.target.LastFlush || !reportsOffsets(p.master))
}

// continuesAfter reports whether a source has a part of the stream after a time, so that nothing later matters. Only
// the time's position proves that, because a range may end with the time at which its files were copied.
func continuesAfter(ranges []check.Range, at time.Time, position string) bool {
	if at.IsZero() {
		return false
	} else if position == "" {
		return slices.ContainsFunc(surviving(ranges), func(r check.Range) bool { return at.Before(r.To) })
	}
	return !slices.ContainsFunc(ranges, func(r check.Range) bool { return r.End == position })
}
