package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/backups"
)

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
		RunE: withOpenSource(&source, func(_ context.Context, out io.Writer) error {
			if asJSON {
				return source.ListJSON(out)
			}
			source.List(out)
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
Two writers fail it too. A gap after an outage of the store is listed, but is no error.`,
		Example: "  holdfast backup verify s3://backups/holdfast --max-age 26h",
		RunE: withOpenSource(&source, func(ctx context.Context, out io.Writer) error {
			err := source.Verify(ctx, out, maxAge, time.Now())
			if err == nil {
				fmt.Fprintln(out, "Valid.")
			}
			return err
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
				err = source.FindKey(cmd.Context(), cmd.OutOrStdout(), key)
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
	return cmd
}
