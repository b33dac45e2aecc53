package main

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/backups"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/restore"
)

func backupNowCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "now", Short: "Make the master take a snapshot, and wait until it is stored", Args: cobra.NoArgs}
	flags := reach.Flags{Risk: reach.Fills}
	flags.Register(cmd.Flags())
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
		PreRun:  func(_ *cobra.Command, args []string) { source.Branch = args[1] },
		RunE: withOpenSource(&source, func(ctx context.Context, out io.Writer) error {
			return source.Declare(ctx, out, verb == "keep")
		}),
	}
	registerSource(cmd, &source)
	cmd.Args, cmd.Flag("branch").Hidden = cobra.ExactArgs(2), true
	return cmd
}
