package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/sites"
	"holdfast/cmd/internal/status"
	"holdfast/cmd/internal/view"
)

func followCommand() *cobra.Command {
	var o sites.FollowOptions
	var stop bool
	cmd := &cobra.Command{
		Use:   "follow SOURCE",
		Short: "Make this group a standby of another group, or of Redis or Valkey",
		Long: `Follow makes this group a read-only copy of SOURCE, which is the machines of another group,
a Redis or Valkey master, or its Redis Sentinels. It checks the source, waits for the first
copy, and prints commands that copy the users and settings that differ. It is safe to
interrupt and to repeat.

Run it on a machine of this group, or in a node's container. The login and TLS for the source
come from that node's settings source-password-file, source-user, source-ca and source-tls.
The flags for those are for this group, which is selected as for "holdfast status".`,
		Example: `  holdfast follow 10.0.0.1,10.0.0.2,10.0.0.3
  holdfast follow redis.example.com:6379
  holdfast follow 10.0.0.1,10.0.0.2,10.0.0.3 --master-name mymaster
  holdfast follow --stop`,
		Args: func(cmd *cobra.Command, args []string) error {
			if o.Force && !o.Replace {
				return seeHelp(cmd, errors.New("--force needs --replace"))
			}
			if !stop {
				return oneArgument("source")(cmd, args)
			}
			if len(args) > 0 || o.Replace || o.MasterName != "" {
				return seeHelp(cmd, errors.New("--stop takes no source, --replace or --master-name"))
			}
			return nil
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.Replace, "replace", false, "replace this group's data, after saving it in a file")
	f.BoolVar(&o.Force, "force", false, "with --replace, even if the source has no keys")
	f.StringVar(&o.MasterName, "master-name", "", "SOURCE is Redis Sentinels, by default at port 26379: follow the master of this `name`")
	f.BoolVar(&stop, "stop", false, "forget the source or the standby, keep the data, and take writes")
	runOnPair(cmd, func(ctx context.Context, p *sites.Pair, args []string) error {
		if stop {
			return sites.Stop(ctx, p)
		}
		o.Source, o.CLI = args[0], []string{"holdfast", "cli"}
		if dir := f.Lookup("dir"); dir.Changed {
			o.CLI = append(o.CLI, "--dir", dir.Value.String())
		}
		return sites.Follow(ctx, p, o)
	})
	return cmd
}

// runOnPair is like runOnGroup for a command that also connects to the group's source.
func runOnPair(cmd *cobra.Command, run func(context.Context, *sites.Pair, []string) error) {
	runOnGroup(cmd, false, func(o status.Options, args []string) error {
		name, sentinels, access, err := o.FindGroup(cmd.Context())
		if err != nil {
			return err
		}
		// A proxy must not seem to select one group while the command changes this machine's.
		if len(sentinels) == 0 || len(o.Sentinels) == 0 && o.OnlyProxies || cmd.Flags().Changed("proxy") {
			return seeHelp(cmd, errors.New("name the group with --dir, --file or --sentinel, not by a proxy"))
		}
		// The files of a cloned machine name the original's sentinels. A trial there must not switch the real sites.
		if dir := o.StoppedMachine(); dir != "" {
			return fmt.Errorf("holdfast serve does not run in %s: run this command on a running machine of the group", dir)
		}
		ctx, p := view.WithAccess(cmd.Context(), access), &sites.Pair{Out: cmd.OutOrStdout()}
		if p.Node, err = o.NodeConfig(); err != nil {
			return fmt.Errorf("cannot read the source settings of this machine's node: %w", err)
		}
		if p.Own, err = sites.OpenGroup(ctx, name, sentinels); err != nil {
			return err
		}
		defer p.Own.Close()
		p.Survey = func() view.Group { return view.AskGroup(ctx, name, nil, sentinels) }
		return run(ctx, p, args)
	})
	cmd.Flag("proxy").Hidden = true
}
