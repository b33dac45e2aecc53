package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/backups"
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

// withOpenSource is like withSource, but also opens s.
func withOpenSource(s *backups.Source, run func(ctx context.Context, out io.Writer) error) func(*cobra.Command, []string) error {
	return withSource(s, func(cmd *cobra.Command) error {
		if err := s.Open(cmd.Context()); err != nil {
			return orInterrupted(err)
		}
		return orInterrupted(run(cmd.Context(), cmd.OutOrStdout()))
	})
}

// orInterrupted returns err, or a plain error if a signal has caused it.
func orInterrupted(err error) error {
	if errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	}
	return err
}
