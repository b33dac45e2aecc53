package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/drill"
	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/status"
	supervisor "holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

func drillCommand() *cobra.Command {
	o, named := new(drill.Options), new(reach.GroupFlags)
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "drill",
		Short: "Inject a failure into a group under load and report its effect on clients",
		Long: `Drill sends load through the proxies of a group started by "holdfast up", injects a
failure, waits for the group to recover, and reads all data back. It reports the pause,
errors by kind, and lost and duplicated writes. It exits 1 if a write was lost,
duplicated, or is present although it must not be.

On a machine of "holdfast serve" it drills that group, through the machine's endpoint.
It can kill or pause only that machine's node and sentinel.

In a proxy's container it drills that proxy's group, with switchover or kill-master. The
latter sends SHUTDOWN NOW NOSAVE, and relies on the master's container being restarted.

With -h, -p or -u the load goes to that endpoint of the group only.`,
		Example: `  holdfast up --down-after-milliseconds 1000 &
  holdfast drill kill-master --runs 10`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				_, err := drill.Find(args[0])
				return err
			}
			return cmd.Help()
		},
	}
	f := cmd.PersistentFlags()
	named.Register(f)
	f.IntVar(&o.Writers, "writers", 16, "total number of connections to the proxies")
	f.IntVar(&o.Pipeline, "pipeline", 1, "pipeline depth of each connection")
	f.Float64Var(&o.Reads, "reads", 0.2, "fraction of requests that are reads")
	f.IntVar(&o.Runs, "runs", 1, "number of runs")
	f.DurationVar(&o.Duration, "duration", time.Second, "how long to load the group before the failure, and again after it has recovered")
	f.DurationVar(&o.Deadline, "deadline", time.Minute, "how long to wait for the group to recover")
	f.BoolVar(&asJSON, "json", false, "print a JSON object for each run")
	for _, fault := range drill.Faults {
		cmd.AddCommand(&cobra.Command{
			Use:   fault.Name,
			Short: fault.Help,
			Args:  noArguments,
			RunE: func(cmd *cobra.Command, _ []string) error {
				if err := connectDrill(cmd.Context(), o, named); err != nil {
					return err
				}
				if o.Fault = fault.Name; o.Dir == reach.UnitDir() && o.Fault != "switchover" && !f.Changed("dir") {
					return fmt.Errorf("this would strike a group in production: confirm that with --dir %s", o.Dir)
				}
				return runDrill(cmd, o, asJSON)
			},
		})
	}
	return cmd
}

// connectDrill sets the group, the endpoint and the logins of a drill.
func connectDrill(ctx context.Context, o *drill.Options, named *reach.GroupFlags) error {
	if o.Dir = named.NameMachine(ctx); o.Dir != "" {
		return connectDrillToMachine(ctx, o, named)
	}
	state, err := up.ReadState(named.Dir)
	if err != nil && named.Dir == supervisor.DefaultDir {
		return connectDrillToContainer(ctx, o, named, err)
	}
	if err != nil {
		return err
	}
	if err := named.Resolve(ctx, conf.Proxy); err != nil {
		return err
	}
	o.Dir, o.Endpoint = named.Dir, cmp.Or(named.Proxies...)
	if o.Access, err = state.Access(o.Dir); err != nil {
		return err
	}
	if o.Access, err = named.Access(o.Access, append(up.Addrs(state.Proxies), named.Proxies...)...); err != nil {
		return err
	}
	return named.Diagnose(ctx, up.Addrs(state.Sentinels)...) // the drill would wait for them until its deadline
}

// connectDrillToMachine is connectDrill for holdfast serve. The machine's own endpoint is the last of named.Proxies.
func connectDrillToMachine(ctx context.Context, o *drill.Options, named *reach.GroupFlags) (err error) {
	if err := named.Resolve(ctx, conf.Proxy); err != nil {
		return err
	}
	if named.Group == "" {
		return fmt.Errorf("%s is no endpoint of the machines of the group in %s", named.Proxies[0], o.Dir)
	}
	o.Endpoint, o.Machine = named.Proxies[0], &drill.Machine{Group: named.Group, Endpoint: named.Proxies[len(named.Proxies)-1]}
	if o.Access, err = named.Access(view.Access{}, named.Proxies...); err != nil {
		return err
	}
	return named.Diagnose(ctx)
}

// connectDrillToContainer is connectDrill for a proxy's container. Elsewhere it returns notFound.
func connectDrillToContainer(ctx context.Context, o *drill.Options, named *reach.GroupFlags, notFound error) error {
	c, err := status.OwnContainer(notFound)
	if err != nil {
		return err
	}
	if err := named.Resolve(ctx, conf.Proxy); err != nil {
		return err
	}
	o.Endpoint, o.Remote = cmp.Or(named.Proxies...), &drill.Remote{Group: c.Group, Sentinels: c.Sentinels, Endpoint: c.Proxy}
	if o.Access, err = named.Access(c.Access, named.Proxies...); err != nil {
		return err
	}
	o.Access.At[c.Proxy] = c.ProxyAccess
	return named.Diagnose(ctx, c.Sentinels...)
}

func runDrill(cmd *cobra.Command, o *drill.Options, asJSON bool) error {
	row := func(out *drill.Outcome) {
		if out.Run == 1 {
			drill.PrintHead(cmd.OutOrStdout())
		}
		drill.PrintRow(cmd.OutOrStdout(), out)
	}
	if asJSON {
		row = func(out *drill.Outcome) { json.NewEncoder(cmd.OutOrStdout()).Encode(out) }
	}
	o.Waits = func(missing error) {
		fmt.Fprintf(cmd.ErrOrStderr(), "waiting until the group is fully available: %v\n", missing)
	}
	all, err := drill.Run(cmd.Context(), *o, row)
	if !asJSON {
		drill.PrintSummary(cmd.OutOrStdout(), all)
	}
	if errors.Is(err, drill.ErrDirty) {
		return exitStatus(1) // the summary has the details
	}
	return err
}
