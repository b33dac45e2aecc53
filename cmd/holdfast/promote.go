package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/sites"
)

func promoteCommand() *cobra.Command {
	var o sites.PromoteOptions
	cmd := &cobra.Command{
		Use:   "promote",
		Short: "Move the writes from the source to this standby",
		Long: `Promote stops the writes at the source, waits until this group has all of them, and makes
this group the primary. The source then follows it, which is the way back. Nothing is lost.
After any interruption, repeat the command.

To go back to a group, run promote there. To go back to Redis or Valkey, run it here with --back.
Run it where "holdfast follow" can run.`,
		Example: `  holdfast promote
  holdfast promote --force`,
		Args: noArguments,
	}
	f := cmd.Flags()
	f.BoolVar(&o.Force, "force", false, "the source is lost: take writes without its last ones, and without fencing it")
	f.BoolVar(&o.NoWayBack, "no-way-back", false, "switch even if the source cannot follow afterwards; Redis or Valkey is only fenced")
	f.BoolVar(&o.WritersStopped, "writers-stopped", false, "the source forbids REPLICAOF, and you have stopped all that writes to it")
	f.BoolVar(&o.Back, "back", false, "return the writes to the Redis or Valkey server that follows this group")
	cmd.MarkFlagsMutuallyExclusive("force", "back", "no-way-back")
	cmd.MarkFlagsMutuallyExclusive("force", "back", "writers-stopped")
	reached := false
	runOnPair(cmd, func(ctx context.Context, p *sites.Pair, _ []string) error {
		reached = true
		return sites.Promote(ctx, p, o)
	})
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		err := run(cmd, args)
		if err != nil && o.Back && !reached {
			return fmt.Errorf("%w\n%s", err, sites.WayBackByHand)
		}
		return err
	}
	return cmd
}
