package backups

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
	"time"

	"holdfast/backend/check"
	"holdfast/cmd/internal/restore"
)

// List prints the times that can be restored, and the gaps between them.
func (s *Source) List(w io.Writer) {
	for i, t := range s.groups {
		if i > 0 {
			fmt.Fprintln(w)
		}
		s.printGroup(w, t)
	}
}

func (s *Source) printGroup(w io.Writer, t check.History) {
	fmt.Fprintf(w, "group %s: %s\n", t.Group(), s.summary(t))
	if b := t.Branch(); b.State != "" {
		fmt.Fprintf(w, "branch %s: the master_replid in INFO of its last master\n", b.ID)
	}
	printRanges(w, t.Ranges())
	for _, p := range keyPeriods(t) {
		if p.Recipients != "" {
			fmt.Fprintf(w, "encrypted: %s to %s, for %s\n", stamp(p.From), stamp(p.To), p.Recipients)
		} else if slices.ContainsFunc(s.groups, hasEncrypted) {
			fmt.Fprintf(w, "in the clear: %s to %s\n", stamp(p.From), stamp(p.To))
		}
	}
}

func printRanges(w io.Writer, ranges []check.Range) {
	if len(ranges) == 0 {
		return
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "\tFROM\tTO\tSNAPSHOTS\tSEGMENTS\tSIZE\tLAST POSITION")
	var last time.Time
	for _, r := range ranges {
		kind := "undone"
		if !r.Undone {
			if from, to := last.Add(time.Second), r.From.Add(-time.Second); !last.IsZero() && !to.Before(from) {
				fmt.Fprintf(table, "gap\t%s\t%s\t–\t–\t–\t–\n", stamp(from), stamp(to))
			}
			kind, last = "restorable", r.To
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\t%s\t%s\n", kind, stamp(r.From), stamp(r.To), r.Snapshots, r.Segments, restore.Bytes(r.Bytes), r.End)
	}
}

// summary describes a group in a few words, which tell it from the others.
func (s *Source) summary(t check.History) string {
	text := extent(t.Ranges())
	if b := t.Branch(); b.Copy && b.State != check.BranchCopied {
		text += ", copied, " + b.State
	} else if b.State != "" {
		text += ", " + b.State
	} else if t.Group() != s.groups[0].Group() && t == s.groups[len(s.groups)-1] {
		text += ", most recently written"
	}
	return text
}

// extent returns the first and the last time of ranges, and their size.
func extent(ranges []check.Range) string {
	ranges = surviving(ranges)
	if len(ranges) == 0 {
		return "nothing can be restored"
	}
	var size int64
	for _, r := range ranges {
		size += r.Bytes
	}
	text := fmt.Sprintf("%s to %s, %s", stamp(ranges[0].From), stamp(ranges[len(ranges)-1].To), restore.Bytes(size))
	if len(ranges) > 1 {
		text += fmt.Sprintf(", in %d ranges", len(ranges))
	}
	return text
}

// surviving returns the ranges that no failover has undone.
func surviving(ranges []check.Range) []check.Range {
	return slices.DeleteFunc(slices.Clone(ranges), func(r check.Range) bool { return r.Undone })
}

// stamp formats a time as --to accepts it.
func stamp(t time.Time) string {
	if t.IsZero() {
		return "unknown"
	}
	return t.UTC().Format(time.RFC3339)
}

// ListJSON is List for programs.
func (s *Source) ListJSON(w io.Writer) error {
	type period struct {
		From      time.Time `json:"from"`
		To        time.Time `json:"to"`
		Snapshots int       `json:"snapshots"`
		Segments  int       `json:"segments"`
		Bytes     int64     `json:"bytes"`
		End       string    `json:"end"`
		Undone    bool      `json:"undone"`
		Encrypted bool      `json:"encrypted"`
	}
	type group struct {
		Group  string            `json:"group"`
		Branch string            `json:"branch"`
		State  string            `json:"state"`
		Ranges []period          `json:"ranges"`
		Keys   []check.KeyPeriod `json:"keys,omitempty"`
	}
	var groups []group
	for _, t := range s.groups {
		g := group{t.Group(), t.Branch().ID, t.Branch().State, []period{}, keyPeriods(t)}
		for _, r := range t.Ranges() {
			g.Ranges = append(g.Ranges, period{r.From.UTC(), r.To.UTC(), r.Snapshots, r.Segments, r.Bytes, r.End, r.Undone, r.Encrypted})
		}
		groups = append(groups, g)
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(groups)
}
