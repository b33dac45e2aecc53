package servercheck

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// Findings is a list of remarks about a server, one line each.
type Findings []string

func (f *Findings) add(format string, args ...any) { *f = append(*f, fmt.Sprintf(format, args...)) }

func (f Findings) print(w io.Writer, heading string) {
	if len(f) > 0 {
		fmt.Fprintf(w, "\n%s:\n  - %s\n", heading, strings.Join(f, "\n  - "))
	}
}

// Report is the result of a check. The server can move if Obstacles and Unchecked are both empty.
type Report struct {
	Obstacles Findings // what must change before a move
	Unchecked Findings // what could hide further obstacles
	Notes     Findings // differences that do not prevent a move

	facts *Facts
}

// Print writes what was examined, the findings, and the verdict as the last line.
func (r *Report) Print(w io.Writer) {
	f := r.facts
	name, version := f.product()
	fmt.Fprintf(w, "%s %s, up for %s\n", name, version, counted(f.Info.Int("uptime_in_days"), "day"))
	fmt.Fprintf(w, "Checked %s, %s in use, %s and %s.\n", describeKeys(f.Types), counted(len(f.calls()), "command"),
		counted(len(f.Settings), "setting"), counted(len(f.Users), "user"))
	fmt.Fprintln(w, "Command statistics begin at the last restart or CONFIG RESETSTAT, and do not show options.")
	r.Obstacles.print(w, "In the way")
	r.Unchecked.print(w, "Not checked")
	r.Notes.print(w, "Notes")
	fmt.Fprintf(w, "\n%s\n", r.verdict())
}

func (r *Report) verdict() string {
	switch {
	case len(r.Obstacles) > 0:
		return "This server cannot move to Holdfast as it is: " + counted(len(r.Obstacles), "obstacle") + "."
	case len(r.Unchecked) > 0:
		return "No obstacle was found, but the check is incomplete."
	}
	return "This server can move to Holdfast."
}

func describeKeys(types map[string]Keys) string {
	var total int64
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(types)) {
		total += types[kind].Count
		parts = append(parts, fmt.Sprintf("%s %d", kind, types[kind].Count))
	}
	if total == 0 {
		return "0 keys"
	}
	return counted(total, "key") + " (" + strings.Join(parts, ", ") + ")"
}

func counted[N int | int64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
