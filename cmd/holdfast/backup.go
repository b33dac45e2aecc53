package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/restore"
	"holdfast/conf"
)

func backupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "List, verify and restore a continuous backup",
		Long: `Backup reads what the nodes have stored at their backup-url. Its SOURCE is that URL. It
may also be the directory of a node or of holdfast serve, whose append-only file reaches
back to its last rewrite. The node may keep running.`,
		Args: followedBy("now, list, find, verify, restore, dismiss or keep"),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(backupNowCommand(), backupListCommand(), backupFindCommand(), backupVerifyCommand(), backupRestoreCommand(),
		backupDeclareCommand("dismiss", "Declare a branch a clone's, so that it stops and expires"),
		backupDeclareCommand("keep", "Declare a copied or dismissed branch the real one"))
	return cmd
}

// registerSource adds the flags that say how to read the SOURCE of a backup command.
func registerSource(cmd *cobra.Command, s *backups.Source) {
	cmd.Args = oneArgument("URL or directory")
	cmd.Flags().StringVar(&s.Group, "group", "", "only the group whose `id` begins like this")
	cmd.Flags().StringVar(&s.Branch, "branch", "", "of a group with two writers, only the branch whose `id` begins like this")
	cmd.Flags().StringVar(&s.Credentials, "credentials", "",
		"`file` with the keys for S3, or \"instance\" for the machine's role; default: HOLDFAST_BACKUP_CREDENTIALS, or the AWS_* variables")
	cmd.Flags().StringArray("identity", nil, "`file` with private keys for the data of an encrypted backup; repeatable; default: HOLDFAST_BACKUP_IDENTITY")
}

// withSource returns a RunE that completes s with the command's argument, calls run, and closes s.
func withSource(s *backups.Source, run func(*cobra.Command) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		s.Name, s.Progress = args[0], cmd.ErrOrStderr()
		if s.Credentials != "" && !strings.HasPrefix(s.Name, "s3://") {
			fmt.Fprintln(s.Progress, "Warning: --credentials has no effect without an s3:// source")
		}
		s.Credentials = cmp.Or(s.Credentials, os.Getenv(conf.Variable("backup-credentials")))
		files, _ := cmd.Flags().GetStringArray("identity") // registerSource has defined it
		if file := os.Getenv("HOLDFAST_BACKUP_IDENTITY"); len(files) == 0 && file != "" {
			files = []string{file}
		}
		if err := s.Identities.ReadFiles(files); err != nil {
			return err
		}
		defer s.Close()
		return run(cmd)
	}
}

// orInterrupted returns err, or a plain error if a signal has caused it.
func orInterrupted(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	}
	return err
}

func backupNowCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "now", Short: "Make the master take a snapshot, and wait until it is stored", Args: cobra.NoArgs}
	flags := reach.Flags{Risk: reach.Fills}
	flags.RegisterRedisCLI(cmd.Flags())
	timeout := cmd.Flags().Duration("timeout", time.Hour, "how long to wait")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		server, err := flags.Server(ctx)
		if err != nil {
			return err
		}
		return server.Explain(ctx, restore.BackUp(ctx, restore.Options{Server: clientOptions(server), Out: cmd.OutOrStdout()}))
	}
	return cmd
}

func backupDeclareCommand(verb, short string) *cobra.Command {
	var source backups.Source
	cmd := &cobra.Command{
		Use:     verb + " SOURCE BRANCH",
		Short:   short,
		Long:    short + ".\nList shows the branches. The command adds a small object to the store, and deletes nothing.",
		Example: "  holdfast backup " + verb + " s3://backups/holdfast 733c3b92",
		RunE: withSource(&source, func(cmd *cobra.Command) error {
			source.Branch = cmd.Flags().Arg(1)
			return orInterrupted(source.Declare(cmd.Context(), cmd.OutOrStdout(), verb == "keep"))
		}),
	}
	registerSource(cmd, &source)
	cmd.Args, cmd.Flag("branch").Hidden = cobra.ExactArgs(2), true
	return cmd
}

func backupListCommand() *cobra.Command {
	source := backups.Source{AllBranches: true}
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "list SOURCE",
		Short: "Print the times that can be restored",
		Long: `List prints, for each group, the ranges of time that can be restored and the gaps between
them. A range ends with the last write or snapshot. Writes that a failover has undone are
listed apart: only their position restores them.`,
		Example: "  holdfast backup list s3://backups/holdfast",
		RunE: withSource(&source, func(cmd *cobra.Command) error {
			if err := source.Open(cmd.Context()); err != nil {
				return orInterrupted(err)
			}
			if asJSON {
				return source.ListJSON(cmd.OutOrStdout())
			}
			source.List(cmd.OutOrStdout())
			return nil
		}),
	}
	registerSource(cmd, &source)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func backupVerifyCommand() *cobra.Command {
	var source backups.Source
	var maxAge time.Duration
	cmd := &cobra.Command{
		Use:   "verify SOURCE",
		Short: "Check every object, and rehearse a restore",
		Long: `Verify reads and checks every object, and then restores the latest state in memory, of
which it needs as much as a node. It changes nothing.

It exits 1 if an object is damaged or missing, or if any group is older than --max-age.
So it does for two writers. A gap after an outage of the store is listed, but is no error.`,
		Example: "  holdfast backup verify s3://backups/holdfast --max-age 26h",
		RunE: withSource(&source, func(cmd *cobra.Command) error {
			err := source.Open(cmd.Context())
			if err == nil {
				err = source.Verify(cmd.Context(), cmd.OutOrStdout(), maxAge, time.Now())
			}
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), "Valid.")
			}
			return orInterrupted(err)
		}),
	}
	registerSource(cmd, &source)
	cmd.Flags().BoolVar(&source.Quick, "quick", false, "download no data from a store: check only the age, and that no object is missing or in cold storage")
	cmd.Flags().Func("max-age", "fail if the last snapshot or write is older than this `duration`; an idle group stores only snapshots",
		func(text string) (err error) {
			maxAge, err = backups.ParseSpan(text)
			return err
		})
	return cmd
}

func backupFindCommand() *cobra.Command {
	var source backups.Source
	var db int
	cmd := &cobra.Command{
		Use:   "find SOURCE KEY",
		Short: "Print the commands that changed a key",
		Long: `Find prints each command that changed KEY, and each flush and SWAPDB, with its time and
the position just before it. A KEY in double quotes may have escapes: '"id:\x00\xff"'.
It exits 1 if a part of the stream is missing or cannot be read.`,
		Example: "  holdfast backup find s3://backups/holdfast order:1042",
		RunE: withSource(&source, func(cmd *cobra.Command) error {
			key := cmd.Flags().Arg(1)
			if plain, err := strconv.Unquote(key); err == nil && key[0] == '"' {
				key = plain
			}
			err := source.Open(cmd.Context())
			if err == nil {
				err = source.FindKey(cmd.Context(), cmd.OutOrStdout(), key, db)
			} else if _, absent := os.Stat(key); absent == nil || strings.Contains(key, "://") {
				err = fmt.Errorf("%w. SOURCE comes first, and then KEY", err)
			}
			return orInterrupted(err)
		}),
	}
	registerSource(cmd, &source)
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 {
			return seeHelp(cmd, errors.New("find takes a SOURCE, which is the backup-url or a node's directory, and then a KEY"))
		}
		return nil
	}
	cmd.Flags().IntVarP(&db, "db", "n", -1, "only the database with this `number`; -1: all")
	return cmd
}
