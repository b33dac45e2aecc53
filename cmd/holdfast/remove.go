package main

import (
	"github.com/spf13/cobra"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

func removeCommand() *cobra.Command {
	named := &reach.GroupFlags{Flags: reach.Flags{Port: 26379}}
	o := status.Options{Access: named.Access}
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
			if err := named.Resolve(cmd.Context(), conf.Sentinel); err != nil {
				return err
			}
			selectGroup(&o, named, cmd.Flags())
			group, sentinels, access, err := o.FindGroup(cmd.Context())
			if err == nil {
				err = serve.Remove(view.WithAccess(cmd.Context(), access), args[0], group, sentinels, cmd.OutOrStdout())
			}
			return named.Explain(cmd.Context(), err)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&named.Sentinels, "sentinel", nil, "use these sentinels (`addresses`) instead")
	f.StringVar(&o.Group, "group", up.Group, "name of the group, with --sentinel")
	named.Register(f)
	return cmd
}
