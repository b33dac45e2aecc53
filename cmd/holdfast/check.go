package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"text/tabwriter"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"

	"holdfast/backend/check"
)

// Exit statuses of check-rdb and check-aof.
const (
	exitBroken     exitStatus = 1
	exitUnreadable exitStatus = 2
)

func checkRDBCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "check-rdb FILE",
		Short: "Check a snapshot file and summarize its contents",
		Long: `Check-rdb reads a Holdfast or Redis snapshot and summarizes its contents. If the file
is corrupt, it prints the offset of the first error.

It exits 0 if the file is valid, 1 if it is corrupt, and 2 if it cannot be read or holds
a type that Holdfast does not support.`,
		Example: "  holdfast check-rdb data/n1/dump.rdb",
		Args:    oneArgument("file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			bar := newBar()
			r, err := check.RDB(args[0], bar)
			bar.end()
			printReport(cmd.OutOrStdout(), r)
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "Valid.")
			}
			return verdict(cmd, err)
		},
	}
}

func checkAOFCommand() *cobra.Command {
	var o check.AOFOptions
	cmd := &cobra.Command{
		Use:   "check-aof FILE",
		Short: "Check an append-only file and summarize its contents",
		Long: `Check-aof reads a Holdfast or Redis append-only file: either a single file or all files
listed in a manifest. If one is corrupt, it prints the offset of the first error.

--fix truncates the files before the first damaged batch of commands, or after the last
complete command, and sets later files aside. --truncate-to-timestamp removes, without
checking it, everything written after the given Unix time. It fails if the file has no
timestamps around that time (aof-timestamp-enabled), or was rewritten since.
The removed data is saved in the same directory. Stop the node first.

--accept-edits computes the checksums again after you have edited a file, for example to
remove a FLUSHALL. It would also accept a value that the disk has changed.

A member of a group replicates the removed writes again when it starts. To undo writes in
a group, leave the files as they are, and use holdfast backup restore DIR --to TIME.

It exits 0 if the files are valid or were truncated, 1 if one is corrupt or cannot be
truncated at that time, and 2 if one cannot be read or its snapshot holds a type that
Holdfast does not support.`,
		Example: `  holdfast check-aof --fix data/n1/appendonlydir/appendonly.aof.manifest
  holdfast check-aof --truncate-to-timestamp $(date -d '10 minutes ago' +%s) data/n1/appendonlydir/appendonly.aof.manifest`,
		Args: oneArgument("file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed(untilFlag) && o.Until <= 0 {
				return fmt.Errorf("--%s: expected a Unix time in seconds above 0", untilFlag)
			}
			bar := newBar()
			o.Progress = bar
			r, err := check.AOF(args[0], o)
			bar.end()
			printAOF(cmd.OutOrStdout(), r, o, err)
			return verdict(cmd, err)
		},
	}
	cmd.Flags().BoolVar(&o.Fix, "fix", false, "truncate the files before the first damage")
	cmd.Flags().BoolVar(&o.AcceptEdits, "accept-edits", false, "give new checksums to files that were edited by hand")
	cmd.Flags().Int64Var(&o.Until, untilFlag, 0, "truncate the last file before the first command that was written after this Unix time in `seconds`")
	cmd.MarkFlagsMutuallyExclusive("fix", "accept-edits", untilFlag)
	return cmd
}

func verdict(cmd *cobra.Command, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, check.ErrBroken), errors.Is(err, check.ErrNotCut):
		fmt.Fprintln(cmd.ErrOrStderr(), "holdfast:", err)
		return exitBroken
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "holdfast:", err)
	return exitUnreadable
}

func printReport(w io.Writer, r check.Report) {
	if r.Size == 0 {
		return // empty or unreadable
	}
	fmt.Fprintf(w, "%s: %d bytes\n", r.File, r.Size)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	if r.Version > 0 {
		fmt.Fprintf(w, "RDB version %d, written by version %s: %d keys, %d of them expire\n", r.Version, cmp.Or(r.Writer, "unknown"), r.Keys, r.Expires)
		printCounts(t, "type\tkeys\telements\tbytes\t", r.Types)
	}
	for _, warning := range r.Warnings {
		fmt.Fprintf(w, "Warning: %s.\n", warning)
	}
	if r.Units > 0 {
		fmt.Fprintf(w, "%d commands and transactions\n", r.Units)
		printCounts(t, "command\tnumber\twords\tbytes\t", r.Names)
	}
}

func printCounts(t *tabwriter.Writer, head string, counts []check.Count) {
	fmt.Fprintln(t, head)
	for _, c := range counts {
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\t\n", c.Name, c.Number, c.Elements, c.Bytes)
	}
	t.Flush()
}

// bar displays the progress of reading a file, if standard error is a terminal.
type bar struct{ now *progressbar.ProgressBar }

func newBar() *bar { return new(bar) }

// File starts a new progress bar for a file of the given size in bytes.
func (b *bar) File(name string, size int64) {
	b.end()
	if info, err := os.Stderr.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return
	}
	b.now = progressbar.NewOptions64(size, progressbar.OptionSetWriter(os.Stderr), progressbar.OptionShowBytes(true),
		progressbar.OptionSetDescription(filepath.Base(name)), progressbar.OptionSetWidth(30), progressbar.OptionClearOnFinish())
}

// Write advances the bar by len(p) bytes.
func (b *bar) Write(p []byte) (int, error) {
	if b.now != nil {
		_ = b.now.Add(len(p)) // it can only fail to draw
	}
	return len(p), nil
}

func (b *bar) end() {
	if b.now != nil {
		_ = b.now.Clear()
		b.now = nil
	}
}
