package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/compare"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/view"
)

func compareCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "compare [ADDR]",
		Short: "Check that all nodes of a group have the same data",
		Long: `Compare has all nodes hash their data at one position of the replication stream, while they
serve. It names the replicas that differ from the master, and some of the keys. It exits 0 only
if all nodes took part and are equal. It finds the group as "holdfast status" does.

Before --repair, read docs/recovery.md#copies-that-differ: the master's data may be the wrong one.`,
		Example: "  holdfast compare\n  holdfast compare --repair",
		Args:    optionalAddress,
	}
	repair := cmd.Flags().Bool("repair", false, "have each replica that differs save its data and copy the master's, then compare again")
	runOnGroup(cmd, true, func(o status.Options, _ []string) error {
		// A proxy must not seem to select one group while the command changes this machine's.
		if o.OnlyProxies = o.OnlyProxies || cmd.Flags().Changed("proxy"); *repair && !o.OnlyProxies && o.StoppedMachine() != "" {
			return fmt.Errorf("holdfast serve does not run in %s: run this command on a running machine of the group", o.StoppedMachine())
		}
		ctx, g, err := status.Components(cmd.Context(), o)
		if err != nil {
			return err
		}
		master := func() (string, error) { return findMaster(ctx, g) }
		err = compare.Run(ctx, compare.Options{Master: master, Repair: *repair, Out: cmd.OutOrStdout(), Progress: cmd.ErrOrStderr()})
		if errors.Is(err, compare.ErrNotEqual) {
			return status.ErrUnhealthy
		}
		return err
	})
	cmd.Flag("proxy").Hidden = true
	return cmd
}

// findMaster asks the sentinels for the current master.
func findMaster(ctx context.Context, g *view.Group) (string, error) {
	if err := status.Unseen(g); err != nil {
		return "", err
	}
	if g.Topology == nil {
		return "", errors.New("only a group with Holdfast's sentinels compares its copies: name one of its components")
	}
	t, err := view.AskTopology(ctx, g.Answering(), g.Name)
	if err != nil {
		return "", err
	}
	if t.Master.Addr == "" {
		return "", errors.New("the group has no master; see holdfast status")
	}
	return t.Master.Addr, nil
}
