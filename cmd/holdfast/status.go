package main

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
)

// proxyFile is where the packages install the proxy's configuration.
const proxyFile = "/etc/holdfast/proxy.toml"

func statusCommand() *cobra.Command {
	login := new(loginFlags)
	o := status.Options{Access: login.access}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of a group's nodes, sentinels and proxies",
		Long: `Status shows the roles, epochs and offsets of a group, what each component is waiting for,
and how to resolve it. It gives four verdicts, each with its reason:

  serving            a write through each proxy that it queries succeeds
  quorum             the sentinels have a leader, and enough of them can vote
  failover possible  the group would serve again if the master's machine were lost now
  whole              nothing is missing, so any one machine may be restarted

It exits 0 if the group is whole, or if it is serving, a failover is possible and no problem
is reported. With --wait it waits until the group is whole, and exits 0 only then.
It also shows the state and the age of the backup, which do not change the exit status.

By default it queries the first of these: the group that "holdfast up" or "holdfast serve"
runs in this directory, that of the systemd unit holdfast, and that of ` + proxyFile + `.
Use --dir, --file or --sentinel to select another group, and --proxy to include more
proxies. In a proxy's container, it queries that proxy's group.

For a Redis or Valkey Cluster, Redis Sentinel or a fixed master, it shows the shards as the
proxy sees them, and exits 0 if all slots are served. Select the proxy with --file or --proxy.`,
		Example: `  holdfast status
  holdfast status --wait 1m
  holdfast status --proxy 127.0.0.1:6380
  holdfast status --sentinel 10.0.0.1:26379,10.0.0.2:26379,10.0.0.3:26379`,
		Args: noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseURLs(slices.Concat(o.Sentinels, o.Proxies)); err != nil {
				return err
			}
			o.DirGiven, o.FileGiven = cmd.Flags().Changed("dir"), cmd.Flags().Changed("file")
			err := status.Run(cmd.Context(), o, cmd.OutOrStdout())
			if errors.Is(err, status.ErrUnhealthy) {
				return exitStatus(1)
			}
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", up.Defaults().Dir, "directory of the running group")
	f.StringVar(&o.File, "file", proxyFile, "proxy configuration that identifies the group, if none runs in the directory")
	f.StringSliceVar(&o.Sentinels, "sentinel", nil, "query these sentinels (host:port) instead")
	f.StringVar(&o.Group, "group", up.Group, "name of the group, with --sentinel")
	f.StringSliceVar(&o.Proxies, "proxy", nil, "also query these proxies (host:port)")
	f.DurationVar(&o.Wait, "wait", 0, "wait up to this long for the group to be whole; exit 1 on timeout")
	login.register(f)
	return cmd
}
