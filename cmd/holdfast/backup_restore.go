package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/check"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/argv"
	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/restore"
)

// backupRestore is one run of holdfast backup restore.
type backupRestore struct {
	source     backups.Source
	server     reach.Flags
	scope      restoreFlags
	to, output string
	force      bool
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
  last-flush                    just before the last FLUSHALL or FLUSHDB of the selected keys
  "2026-03-14 09:26:53 +01:00"  before the first write of that second; the zone is required
  "10m ago", 1773476813         the same, as a length of time or in Unix seconds
  7-3f9c…@81034                 a position that list or restore has printed

Restore changes nothing until it has verified the data and seen that it fits. Before it
deletes a key, it prints the command that finishes the job after an interruption.`,
		Example: `  holdfast backup restore s3://backups/holdfast --to last-flush --replace
  holdfast backup restore /var/lib/holdfast/data --to "10m ago" --pattern 'order:*' --keep-existing
  holdfast backup restore file:///mnt/backup --to "yesterday 18:00 UTC" --output then.rdb`,
		RunE: withSource(&r.source, r.run),
	}
	flags := cmd.Flags()
	flags.StringVar(&r.to, "to", "latest", "the `moment` to restore")
	flags.StringVarP(&r.output, "output", "o", "", "write a snapshot to this `file` instead of restoring into a server; -: to standard output")
	flags.BoolVar(&r.force, "force", false, "accept a source of the server's group that has another history, or lacks its last writes")
	registerSource(cmd, &r.source)
	r.server.RegisterRedisCLI(flags)
	r.scope.register(flags, "")
	return cmd
}

func (r *backupRestore) run(cmd *cobra.Command) error {
	now := time.Now()
	target, err := backups.ParseTarget(r.to, now)
	r.source.AllBranches = target.Position != ""
	switch {
	case err != nil:
		return err
	case cmd.Flags().Changed("output"):
		return orInterrupted(r.toFile(cmd, target, now))
	}
	r.server.Risk = r.scope.risk()
	server, err := r.server.Server(cmd.Context())
	if err != nil {
		return err
	}
	return server.Explain(cmd.Context(), r.toServer(cmd, server, target, now))
}

func (r *backupRestore) toServer(cmd *cobra.Command, server reach.Server, target check.Target, now time.Time) error {
	ctx, flags := cmd.Context(), cmd.Flags()
	o, err := r.scope.options(flags, server)
	if err != nil {
		return err
	}
	o.Out = cmd.OutOrStdout()
	o.RefuseEmpty = target.Time.IsZero() && target.Position == "" // the accident may be the latest write, or have been repeated
	o.ResumeFrom = func(file string) string {
		words := []string{os.Args[0], "cli", "--restore", file, fmt.Sprint("--functions=", o.Functions)}
		return resumeCommand(flags, words, "group", "branch", "credentials", "identity", "to", "force", "functions")
	}
	m, err := r.findFor(ctx, o, target, now)
	switch {
	case errors.Is(err, check.ErrOtherFile) && target == check.Target{}:
		o.Resume = resumeCommand(flags, []string{os.Args[0], "backup", "restore", r.source.Name})
		return restore.File(ctx, r.source.Name, o)
	case err != nil && r.source.Live():
		return unchanged(withKeptFiles(err))
	case err != nil:
		return unchanged(err)
	case r.source.Live():
		return r.throughKeptFile(ctx, m, o)
	}
	file, err := restore.TempFile()
	if err != nil {
		return unchanged(err)
	}
	defer file.Close()
	o.Resume = resumeCommand(flags, []string{os.Args[0], "backup", "restore", r.source.Name, "--group", m.Group(), "--to", m.Position}, "group", "branch", "to")
	return r.through(ctx, m, file, o)
}

// findFor resolves a target for a restore into a server, and prints the result. Mistakes in the source are
// reported before those in the connection.
func (r *backupRestore) findFor(ctx context.Context, o restore.Options, target check.Target, now time.Time) (*backups.Moment, error) {
	ask := func(ctx context.Context) (resp.Info, error) { return restore.Reach(ctx, o) }
	info, unreachable := ask(ctx)
	if err := r.source.Open(ctx); err != nil {
		return nil, err
	}
	m, err := r.source.Find(ctx, backups.Server{Info: info, Ask: ask, Scope: o.Scope, Replace: o.Replace, Force: r.force}, target, now)
	if err != nil {
		return nil, err
	}
	m.WarnOfCleartext(false, info)
	m.Describe(o.Out)
	return m, unreachable
}

// throughKeptFile keeps the snapshot in a file until the restore is complete. The restore's own writes can
// make the node rewrite its append-only file, and the position is then gone.
func (r *backupRestore) throughKeptFile(ctx context.Context, m *backups.Moment, o restore.Options) error {
	file, err := restore.NamedTempFile()
	if err != nil {
		return unchanged(err)
	}
	defer file.Close()
	o.Resume = o.ResumeFrom(file.Name())
	if err = r.through(ctx, m, file, o); err == nil || errors.Is(err, restore.ErrUnchanged) {
		os.Remove(file.Name())
	}
	return err
}

// withKeptFiles adds to an error the files that throughKeptFile has left. The command that names such a file may
// have been lost with its terminal.
func withKeptFiles(err error) error {
	for _, name := range restore.LeftTempFiles() {
		err = fmt.Errorf("%w\nAn interrupted restore has left its snapshot. To finish it, give its flags to: holdfast cli --restore %s --functions=false", err, argv.Quote(name))
	}
	return err
}

// through builds a moment's snapshot in an empty file, and restores it into the server.
func (r *backupRestore) through(ctx context.Context, m *backups.Moment, file *os.File, o restore.Options) error {
	_, err := m.Snapshot(ctx, file)
	r.source.Close()
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return unchanged(fmt.Errorf("%w. Set TMPDIR to a directory with room for the snapshot", err))
	case err != nil:
		return unchanged(err)
	}
	return restore.Snapshot(ctx, file, "the backup", o)
}

// unchanged adds to an error that the server is as it was.
func unchanged(err error) error {
	switch err = orInterrupted(err); {
	case errors.Is(err, restore.ErrUnchanged):
		return err
	case strings.Contains(err.Error(), "\n"): // it ends with a list
		return fmt.Errorf("%w\n%w", err, restore.ErrUnchanged)
	}
	return fmt.Errorf("%w. %w", err, restore.ErrUnchanged)
}
