package main

import (
	"github.com/spf13/cobra"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/up"
)

func confirmCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "confirm",
		Short: "Let a machine of holdfast serve continue with the data that it has",
		Long: `Confirm declares that this machine's data is the one that counts. A single machine waits
for it if its directory was copied or restored. A machine that bootstrapped alone needs it
to start again after its earlier group has claimed it.

Make sure that no other machine of the group serves: both would acknowledge writes.`,
		Example: "  holdfast confirm --dir /var/lib/holdfast/data",
		Args:    noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dirs := []string{dir}
			if !cmd.Flags().Changed("dir") {
				dirs = append(dirs, reach.UnitDir())
			}
			return serve.Confirm(cmd.Context(), dirs, cmd.OutOrStdout())
		},
	}
	cmd.Flags().StringVar(&dir, "dir", up.Defaults().Dir, "directory of holdfast serve on this machine")
	return cmd
}
