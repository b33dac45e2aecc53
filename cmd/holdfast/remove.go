package main

import (
	"github.com/spf13/cobra"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

func removeCommand() *cobra.Command {
	login := new(loginFlags)
	o := status.Options{Access: login.access}
	cmd := &cobra.Command{
		Use:   "remove HOST",
		Short: "Remove a machine from a group of holdfast serve",
		Long: `Remove takes a running or lost machine out of its group. It moves the master to another
machine, removes the sentinel and the node, and lowers the quorum to at most a majority
of the remaining machines. A running machine stops, and keeps its files.

Run it on any machine of the group, or elsewhere with --sentinel and the password.`,
		Example: `  holdfast remove 10.0.0.3
  holdfast remove 10.0.0.3 --sentinel 10.0.0.1:26379 --password-file password`,
		Args: oneArgument("host"),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.DirGiven = cmd.Flags().Changed("dir")
			group, sentinels, access, err := o.FindGroup()
			if err != nil {
				return err
			}
			return serve.Remove(view.WithAccess(cmd.Context(), access), args[0], group, sentinels, cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", up.Defaults().Dir, "directory of holdfast serve on this machine")
	f.StringSliceVar(&o.Sentinels, "sentinel", nil, "use these sentinels (host:port) instead")
	f.StringVar(&o.Group, "group", up.Group, "name of the group, with --sentinel")
	login.register(f)
	return cmd
}
