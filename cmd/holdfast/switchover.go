package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/switchover"
)

func switchoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "switchover",
		Short: "Move the master to another machine, without loss",
		Long: `Switchover makes a replica the master, waits for the result, and prints how long writes paused.
If the machine of --to cannot take over without loss, it says why and changes nothing. It exits 0
only if that machine is the master, or without --to, if the master has moved.

Run it on any machine of the group, or elsewhere with --sentinel and the password.`,
		Example: "  holdfast switchover\n  holdfast switchover --to 10.0.0.3",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("switchover takes no argument: name the next master with --to %s", args[0])
			}
			return nil
		},
	}
	var wish switchover.Options
	f := cmd.Flags()
	f.StringVar(&wish.To, "to", "", "the next master: a `machine`, or a node's host:port (default: the sentinels choose)")
	f.BoolVar(&wish.MayDiffer, "keep-its-data", false, "with --to, accept a node whose data differs from the master's")
	runOnGroup(cmd, false, func(o status.Options, _ []string) error {
		switch o.OnlyProxies = o.OnlyProxies || f.Changed("proxy"); { // a proxy must not seem to select one group while this machine's is changed
		case wish.To == "" && (f.Changed("to") || wish.MayDiffer):
			return errors.New("name the next master with --to MACHINE")
		case !o.OnlyProxies && o.StoppedMachine() != "":
			return fmt.Errorf("holdfast serve does not run in %s: run this command on a running machine of the group", o.StoppedMachine())
		}
		ctx, g, err := status.Components(cmd.Context(), o)
		if err != nil {
			return err
		}
		return switchover.Run(ctx, g, wish, cmd.OutOrStdout())
	})
	cmd.Flag("proxy").Hidden = true
	return cmd
}
