package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/cli"
	"holdfast/cmd/internal/restore"
)

// backupRestore is one run of holdfast backup restore.
type backupRestore struct {
	from       sourceFlags
	server     connectionFlags
	scope      restoreFlags
	to, output string
}

func backupRestoreCommand() *cobra.Command {
	var r backupRestore
	cmd := &cobra.Command{
		Use:   "restore SOURCE",
		Short: "Restore a moment into a file or a running group",
		Long: `Restore builds the state of a moment in memory, of which it needs as much as a node. It
writes that state to the snapshot file --output, or else loads it into a running server:
all of it, one database, or the keys of a pattern. Other keys are left alone.

--to names the moment:

  latest                        the last write that was stored
  last-flush                    just before the last FLUSHALL or FLUSHDB
  "2026-03-14 09:26:53 +01:00"  before the first write of that second; the zone is required
  "10m ago", 1773476813         the same, as a length of time or in Unix seconds
  7-3f9c…@81034                 a position that list or restore has printed

Restore changes nothing until it has verified the data and seen that it fits. Before it
deletes a key, it prints the command that finishes the job after an interruption.`,
		Example: `  holdfast backup restore s3://backups/holdfast --to last-flush --replace
  holdfast backup restore /var/lib/holdfast/data --to "10m ago" --pattern 'order:*' --keep-existing
  holdfast backup restore file:///mnt/backup --to "yesterday 18:00 UTC" --output then.rdb`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("output") {
				return r.toFile(cmd, args[0])
			}
			return r.toServer(cmd, args[0])
		},
	}
	flags := cmd.Flags()
	flags.Bool("help", false, "help for restore")
	flags.StringVar(&r.to, "to", "latest", "the `moment` to restore")
	flags.StringVarP(&r.output, "output", "o", "", "write a snapshot to this `file` instead of restoring into a server; -: to standard output")
	r.from.register(cmd)
	r.server.register(flags)
	r.scope.register(flags, "")
	return cmd
}

// find resolves --to in the source, and says to what.
func (r *backupRestore) find(cmd *cobra.Command, name string, out io.Writer) (m *backups.Moment, live bool, err error) {
	now := time.Now()
	target, err := backups.ParseTarget(r.to, now)
	if err != nil {
		return nil, false, err
	}
	source, err := r.from.open(cmd, name)
	if err != nil {
		return nil, false, err
	}
	if m, err = source.Find(cmd.Context(), target, now); err != nil {
		return nil, false, err
	}
	m.Describe(out, target)
	return m, source.Live, nil
}

func (r *backupRestore) toFile(cmd *cobra.Command, source string) error {
	if err := r.checkOutput(cmd.Flags(), source); err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if r.output == "-" {
		out = cmd.ErrOrStderr()
	}
	m, _, err := r.find(cmd, source, out)
	if err != nil {
		return err
	}
	var count backups.Count
	fill := func(w io.Writer) (err error) {
		count, err = m.Snapshot(cmd.Context(), w)
		return err
	}
	result := "Wrote %s with %v.\n"
	if r.scope.dryRun {
		result, err = "Dry run: would write %s with %v.\n", fill(io.Discard)
	} else {
		_, err = cli.Save(r.output, cmd.OutOrStdout(), fill)
	}
	if err == nil {
		fmt.Fprintf(out, result, r.output, count)
	}
	return err
}

// checkOutput refuses the flags that a file would ignore, and a file that would replace a part of the source.
func (r *backupRestore) checkOutput(flags *pflag.FlagSet, source string) error {
	if r.output == "" {
		return errors.New("--output needs the name of a file, or - for standard output")
	}
	for _, name := range serverFlagNames() {
		if flags.Changed(name) && name != "dry-run" {
			return fmt.Errorf("--%s does not apply to --output, which holds all keys, users, functions and settings. "+
				"Leave out one of them; holdfast cli --restore can load a part of the file later", name)
		}
	}
	if _, err := os.Stat(r.output); err == nil && isBelow(r.output, source) {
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

func (r *backupRestore) toServer(cmd *cobra.Command, source string) error {
	ctx, flags := cmd.Context(), cmd.Flags()
	server, err := r.server.options(flags)
	if err != nil {
		return err
	}
	o, err := r.scope.options(flags, server, r.server.namesDatabase(flags))
	if err != nil {
		return err
	}
	m, live, err := r.find(cmd, source, o.Out)
	if err != nil {
		return err
	}
	if err := restore.Reach(ctx, o); err != nil {
		return err
	}
	if live {
		return restoreThroughFile(ctx, m, flags, o)
	}
	file, err := restore.TempFile()
	if err != nil {
		return err
	}
	defer file.Close()
	o.Resume = resumeCommand(flags, []string{os.Args[0], "backup", "restore", source, "--group", m.Group(), "--to", m.Position}, "group", "to")
	return restoreMoment(ctx, m, file, o)
}

// restoreThroughFile keeps the snapshot in a file until the restore is complete. The restore's own writes can
// make the node rewrite its append-only file, and the position is then gone.
func restoreThroughFile(ctx context.Context, m *backups.Moment, flags *pflag.FlagSet, o restore.Options) error {
	file, err := restore.NamedTempFile()
	if err != nil {
		return err
	}
	defer file.Close()
	words := []string{os.Args[0], "cli", "--restore", file.Name(), fmt.Sprint("--functions=", o.Functions)}
	o.Resume = resumeCommand(flags, words, "group", "credentials", "to", "functions")
	if err = restoreMoment(ctx, m, file, o); err == nil || errors.Is(err, restore.ErrUnchanged) {
		os.Remove(file.Name())
	}
	return err
}

// restoreMoment builds a moment's snapshot in an empty file, and restores it into the server.
func restoreMoment(ctx context.Context, m *backups.Moment, file *os.File, o restore.Options) error {
	if _, err := m.Snapshot(ctx, file); err != nil {
		return fmt.Errorf("%w. %w", err, restore.ErrUnchanged)
	}
	return restore.Snapshot(ctx, file, "the backup", o)
}
