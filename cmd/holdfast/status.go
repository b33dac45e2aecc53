package main

import (
	"cmp"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/up"
)

// proxyFile is where the packages install the proxy's configuration.
const proxyFile = "/etc/holdfast/proxy.toml"

func statusCommand() *cobra.Command {
	var wait time.Duration
	var history, asJSON bool
	cmd := &cobra.Command{
		Use:   "status [ADDR]",
		Short: "Show the state of a group's nodes, sentinels and proxies",
		Long: `Status shows the roles, epochs, offsets and memory of a group, what each component waits for,
and how to resolve it. It gives four verdicts, each with its reason:

  serving            a write through each proxy that it queries succeeds; at a standby, a read
  quorum             the sentinels have a leader, and enough of them can vote
  failover possible  the group would serve again if the master's machine were lost now
  whole              nothing is missing, so any one machine may be restarted

It exits 0 if no problem is reported, and the group is whole or else serves and could fail
over. With --wait it waits until the group is whole, and exits 0 only then.
At a standby and at its source, it shows the state and the lag.
It says when the nodes' copies of the data were last found equal.
It also shows the state and the age of the backup, each component's version, and whether an
upgrade is complete: all nodes, all sentinels and all proxies that are connected to the
sentinels run the same version, and this program is not newer. None of these changes the
exit status.

With --history it lists the group's last events instead, oldest first: failovers, lowered
write-acks, refused writes, members, changed users and settings. One sentinel must answer.

By default it queries the first of these: the group that "holdfast up" or "holdfast serve"
runs in this directory, that of the systemd unit holdfast, and that of ` + proxyFile + `.
Use --dir, --file, --sentinel or ADDR to select another group, and --proxy to include more
proxies. In a proxy's container, it queries that proxy's group.

ADDR is any proxy, node or sentinel of the group, or its floating address. Status goes on
from there to all sentinels and nodes. If it cannot, it says why and exits 1.

For a Redis or Valkey Cluster, Redis Sentinel or a fixed master, it shows the shards as the
proxy sees them, and exits 0 if all slots are served. Select the proxy with ADDR or --file.`,
		Example: `  holdfast status
  holdfast status --wait 1m
  holdfast status --history
  holdfast status 10.0.0.1:6380 --password-file password
  holdfast status --sentinel 10.0.0.1:26379,10.0.0.2:26379,10.0.0.3:26379`,
		Args: optionalAddress,
	}
	f := cmd.Flags()
	f.DurationVar(&wait, "wait", 0, "wait up to this long for the group to be whole; exit 1 on timeout")
	f.BoolVar(&history, "history", false, "list the group's last events")
	f.BoolVar(&asJSON, "json", false, "print the same as JSON")
	runOnGroup(cmd, true, func(o status.Options, _ []string) error {
		switch o.Wait, o.JSON = wait, asJSON; {
		case history && wait > 0:
			return seeHelp(cmd, errors.New("--wait does not work with --history"))
		case history:
			return status.History(cmd.Context(), o, cmd.OutOrStdout())
		}
		if columns, rows, err := term.GetSize(int(os.Stdout.Fd())); err == nil {
			o.Terminal = &status.Terminal{Columns: columns, Rows: rows}
		}
		return status.Run(cmd.Context(), o, cmd.OutOrStdout())
	})
	return cmd
}

// runOnGroup gives cmd the flags that select a group. With byAddress, so does the argument.
func runOnGroup(cmd *cobra.Command, byAddress bool, run func(o status.Options, args []string) error) {
	group := new(reach.GroupFlags)
	o := status.Options{Access: group.Access}
	f := cmd.Flags()
	f.StringVar(&o.File, "file", proxyFile, "proxy configuration that identifies the group, if none runs in the directory")
	f.StringArrayVar(&group.Sentinels, "sentinel", nil, "query these sentinels (`addresses`) instead")
	f.StringVar(&o.Group, "group", up.Group, "name of the group, with --sentinel")
	f.StringArrayVar(&group.Proxies, "proxy", nil, "also query these proxies (`addresses`)")
	group.Register(f)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var addr []string
		if byAddress {
			addr = args
		}
		if err := group.Resolve(cmd.Context(), 0, addr...); err != nil {
			return err
		}
		selectGroup(&o, group, cmd.Flags())
		err := group.Explain(cmd.Context(), run(o, args))
		if errors.Is(err, status.ErrUnhealthy) {
			return exitStatus(1)
		}
		return err
	}
}

// selectGroup completes o with what the flags have resolved.
func selectGroup(o *status.Options, g *reach.GroupFlags, flags *pflag.FlagSet) {
	o.Dir, o.DirGiven, o.FileGiven = g.Dir, flags.Changed("dir"), flags.Changed("file")
	o.Sentinels, o.Proxies, o.OnlyProxies = g.Sentinels, g.Proxies, g.Elsewhere && !o.DirGiven && !o.FileGiven
	o.Entrance = g.Entrance
	switch named := len(o.Sentinels) > 0; {
	case named && o.FileGiven:
		warn("--file has no effect with the address of a sentinel")
	case named && o.DirGiven && g.Group == "":
		warn("--dir has no effect: these are not the sentinels of a group that runs there")
	case !named && flags.Changed("group"):
		warn("--group has no effect without --sentinel")
	}
	if !flags.Changed("group") {
		o.Group = cmp.Or(g.Group, g.SoleGroup, o.Group)
	}
}
