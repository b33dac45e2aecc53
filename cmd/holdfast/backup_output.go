package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/backend/check"
	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/cli"
	"holdfast/conf"
)

// toFile implements --output.
func (r *backupRestore) toFile(cmd *cobra.Command, target check.Target, now time.Time) error {
	if err := r.checkOutput(cmd.Flags()); err != nil {
		return err
	}
	if err := r.source.Open(cmd.Context()); err != nil {
		return err
	}
	m, err := r.source.Find(cmd.Context(), backups.Server{}, target, now)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if r.output == "-" {
		out = cmd.ErrOrStderr()
	}
	m.WarnOfCleartext(true, nil)
	m.Describe(out)
	var count backups.Count
	fill := func(w io.Writer) (err error) {
		count, err = m.Snapshot(cmd.Context(), w)
		return err
	}
	result := "Wrote %s with %v.\n"
	if r.scope.dryRun {
		result, err = "Dry run: would write %s with %v.\n", fill(io.Discard)
	} else {
		_, err = cli.Save(r.output, os.Stdout, check.WarnOfDisputes(fill, cmd.ErrOrStderr()))
	}
	if err == nil {
		fmt.Fprintln(out, "The snapshot also holds that moment's users, functions and settings. A node that has served its group with 0.4.0 or later takes only the data.")
		fmt.Fprintf(out, result, r.output, count)
	}
	return err
}

// checkOutput refuses the flags that a file would ignore, and a file that would replace a part of the source.
func (r *backupRestore) checkOutput(flags *pflag.FlagSet) error {
	if r.output == "" {
		return errors.New("--output needs the name of a file, or - for standard output")
	}
	for _, name := range append(serverFlagNames(), "force") {
		if flags.Changed(name) && name != "dry-run" {
			return fmt.Errorf("--%s does not apply to --output, which holds all keys, users, functions and settings. "+
				"Leave out one of them; holdfast cli --restore can load a part of the file later", name)
		}
	}
	source, _ := conf.ParseBackupURL(r.source.Name) // opening the source reports the error
	stat, missing := os.Stat(r.output)
	switch _, err := os.Stat(filepath.Dir(r.output)); {
	case err != nil:
		return fmt.Errorf("cannot write --output %s: %w", r.output, err)
	case missing != nil || r.output == "-":
	case stat.IsDir():
		return fmt.Errorf("--output %s is a directory: name a file", r.output)
	case isBelow(r.output, source.Dir):
		return fmt.Errorf("--output would replace %s, which belongs to the source: choose another file", r.output)
	}
	return nil
}

// isBelow reports whether an existing file is in a directory, at any depth.
func isBelow(file, dir string) bool {
	top, err := os.Stat(dir)
	file, _ = filepath.EvalSymlinks(file)
	for file, _ = filepath.Abs(file); err == nil && file != "/"; file = filepath.Dir(file) {
		if info, err := os.Stat(file); err == nil && os.SameFile(info, top) {
			return true
		}
	}
	return false
}
