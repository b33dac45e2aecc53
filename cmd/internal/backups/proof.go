package backups

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/check"
	"holdfast/backend/resp"
)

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
	case master["holdfast_last_write_offset"] == "": // 0.2.0
		return uint64(master.Int("master_repl_offset"))
	case target.LastFlush:
		return uint64(master.Int("holdfast_last_flush_offset"))
	case !target.Time.IsZero() && master["holdfast_backup_state"] == "ok" && hasUploaded(master, now.Sub(target.Time)):
		return uint64(min(written, master.Int("holdfast_uploaded_offset")))
	}
	return uint64(written)
}

// fault says how the source of m differs from the master, or returns "". older is true if it only lacks writes.
// m has no position if the target could not be resolved.
func (p proof) fault(t check.Timeline, m *Moment) (_ string, older bool) {
	history, reach := check.Compare(t, p.target.Position, p.master), check.Compare(t, m.Position, p.master).Reach
	atEnd := slices.ContainsFunc(t.Ranges(), func(r check.Range) bool { return r.End == m.Position })
	switch {
	case !history.Own && history.Fork == 0:
		return "has this group's id, but no history in common with the master that either remembers: it is a clone's, or an old copy", false
	case !history.Own:
		return fmt.Sprintf("has another history than the master after offset %d: that of a clone, or writes that the group has lost", history.Fork), false
	case reach >= p.needed, !p.target.Time.IsZero() && !atEnd:
		return "", false
	}
	cause := "it is an old copy, or has a gap"
	if age := p.master.Int("holdfast_backup_age_seconds"); age > 0 && m.Files == "" && uint64(p.master.Int("holdfast_uploaded_offset")) < p.needed {
		cause = fmt.Sprintf("the master has not uploaded those of the last %v; holdfast backup now does, or says why not", time.Duration(age)*time.Second)
	}
	return fmt.Sprintf("may lack the server's last writes, so the state may be older than you mean. It reaches offset %d, and this target needs %d: %s", reach, p.needed, cause), true
}
