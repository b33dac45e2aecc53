package main

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"holdfast/backend/check"
)

const untilFlag = "truncate-to-timestamp"

// printAOF prints the result and a summary for each file. It uses the wording of redis-check-aof, because
// scripts match it.
func printAOF(w io.Writer, r check.AOFReport, o check.AOFOptions, err error) {
	head := "Start checking Old-Style AOF"
	if r.Manifest {
		head = "Start checking Multi Part AOF"
	}
	fmt.Fprintln(w, head)
	for i, file := range r.Files {
		if r.Manifest && !file.Base && (i == 0 || r.Files[i-1].Base) {
			fmt.Fprintln(w, "Start to check INCR files.")
		}
		printPart(w, file, r.Manifest)
		switch last := i == len(r.Files)-1; { // only the last file in the report can be corrupt or truncated
		case last && r.Kept != "":
			printCut(w, file, r.Kept, o.Until)
		case !last || err == nil:
			printValid(w, file, r.Manifest, o.Until)
		}
	}
	for _, file := range r.Dropped {
		fmt.Fprintln(w, "No longer in the manifest:", file)
	}
	if r.Accepted {
		fmt.Fprintln(w, "Accepted the edits: the files have new checksums")
	}
	printFault(w, r, err)
	if err == nil && r.Manifest {
		fmt.Fprintln(w, "All AOF files and manifest are valid")
	}
	if err == nil && (o.Until != 0 || r.Accepted) {
		printOutcome(w, r, o.Until)
	}
}

// printOutcome says if a truncation at a time, or an edit, will not have the effect that the user expects.
func printOutcome(w io.Writer, r check.AOFReport, until int64) {
	switch {
	case r.Kept == "" && !r.Accepted:
		fmt.Fprintf(w, "Nothing was cut: no write is later than %s\n", time.Unix(until, 0).UTC().Format(time.RFC3339))
	case r.Member != "":
		fmt.Fprintf(w, `Warning: this node belongs to a group. When it starts, it replicates the removed writes again from any
node that has them. To give the group the remaining data instead, run this before you start the node, with the
address of a proxy, or with --output FILE if the group is stopped:
  holdfast backup restore %s --to latest --replace
`, r.Member)
	}
}

func printPart(w io.Writer, file check.Report, manifest bool) {
	switch {
	case manifest && file.Base && file.Version > 0:
		fmt.Fprintln(w, "Start to check BASE AOF (RDB format).")
	case manifest && file.Base:
		fmt.Fprintln(w, "Start to check BASE AOF (RESP format).")
	}
	if file.Preamble {
		fmt.Fprintln(w, "RDB preamble is OK, proceeding with AOF tail...")
	}
	printReport(w, file)
}

func printValid(w io.Writer, file check.Report, manifest bool, until int64) {
	name, kind, is := filepath.Base(file.File), "AOF", "valid"
	switch {
	case manifest && file.Base:
		kind = "BASE AOF"
	case manifest:
		kind = "INCR AOF"
	}
	if file.Size == 0 {
		is = "empty"
	} else if until != 0 {
		fmt.Fprintf(w, "Truncate nothing in AOF %s to timestamp %d\n", name, until)
	}
	fmt.Fprintln(w, kind, name, "is", is)
}

func printCut(w io.Writer, file check.Report, kept string, until int64) {
	fmt.Fprint(w, "Successfully truncated AOF ", filepath.Base(file.File))
	if until != 0 {
		fmt.Fprint(w, " to timestamp ", until)
	}
	fmt.Fprintln(w, "\nThe removed data was saved in", kept)
}

// printFault prints the position of the first error.
func printFault(w io.Writer, r check.AOFReport, err error) {
	var f *check.Fault
	if !errors.As(err, &f) || len(r.Files) == 0 {
		return
	}
	line, err := f.Line()
	if err != nil {
		return // the caller still reports the corruption itself
	}
	size := r.Files[len(r.Files)-1].Size
	fmt.Fprintf(w, "AOF analyzed: filename=%s, size=%d, ok_up_to=%d, ok_up_to_line=%d, diff=%d\n", filepath.Base(f.File), size, f.Good, line, size-f.Good)
}
