package main

import (
	"cmp"
	"encoding/json"
	"errors"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/inforce"
	"holdfast/cmd/internal/status"
)

func configCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config [ADDR]",
		Short: "Show the settings that are in force, and where they came from",
		Long: `Config shows each setting that is not the default, with its value and its source at
every node, proxy and sentinel, the users with their origins, and the lines that are not
in force. Secrets are hidden.
It finds the group as "holdfast status" does, and exits 1 if a component does not answer.`,
		Args: optionalAddress,
	}
	asJSON := cmd.Flags().Bool("json", false, "print JSON")
	runOnGroup(cmd, true, func(o status.Options, _ []string) error {
		ctx, g, err := status.Components(cmd.Context(), o)
		if err != nil {
			return err
		}
		r := inforce.Collect(ctx, g)
		if *asJSON {
			err = json.NewEncoder(cmd.OutOrStdout()).Encode(r)
		} else {
			r.Print(cmd.OutOrStdout())
		}
		if err == nil && len(r.Missing()) > 0 {
			return status.ErrUnhealthy
		}
		return cmp.Or(err, status.Unseen(g))
	})
	cmd.AddCommand(configResetCommand())
	return cmd
}

func configResetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reset SETTING…",
		Short: "Undo CONFIG SET, so that each machine's file counts again",
		Long: `Reset gives every node, proxy and sentinel the value of its own flags and file again, or
else the default. A machine that is down drops the group's value when it returns.

user:NAME undoes the ACL commands for one user, who then has the rules of the files.`,
		Example: "  holdfast config reset maxmemory maxmemory-policy",
	}
	runOnGroup(cmd, false, func(o status.Options, names []string) error {
		if len(names) == 0 {
			return seeHelp(cmd, errors.New("name the settings to reset"))
		}
		ctx, g, err := status.Components(cmd.Context(), o)
		if err != nil {
			return err
		}
		return inforce.Reset(ctx, g, names, cmd.OutOrStdout())
	})
	return cmd
}
