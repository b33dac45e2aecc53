package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// compareOptions is the command line of peerbench group, node, lock and idle.
type compareOptions struct {
	server, holdfast, released string
	patterns, appendonly       []string
	rounds                     int
	duration                   time.Duration

	loads []workload // the workloads whose names match the patterns of --loads
}

func groupCommand() *cobra.Command {
	o := &compareOptions{rounds: 5, duration: 250 * time.Millisecond, patterns: []string{"*"}, appendonly: []string{"no", "yes"}}
	cmd := o.command("group", "Compare the default group with HAProxy in front of a master with two replicas", o.runGroup, "redis-benchmark", "haproxy")
	o.loadFlags(cmd.Flags())
	o.peerFlags(cmd.Flags())
	return cmd
}

func nodeCommand() *cobra.Command {
	o := &compareOptions{rounds: 5, duration: 250 * time.Millisecond, patterns: []string{"*-P16", "*B"}, appendonly: []string{"no"}}
	cmd := o.command("node", "Compare a node alone with a server alone, at every value size", o.runNode, "redis-benchmark")
	o.loadFlags(cmd.Flags())
	o.peerFlags(cmd.Flags())
	return cmd
}

// command returns a subcommand that checks o, finds the programs, and calls run.
func (o *compareOptions) command(use, short string, run func(context.Context, io.Writer) error, needs ...string) *cobra.Command {
	cmd := pairCommand(use, short, func(ctx context.Context, w io.Writer) (err error) {
		if err := o.check(needs); err != nil {
			return err
		}
		b := &bench{options: &options{holdfast: o.holdfast}}
		defer b.close()
		if o.holdfast, err = b.find(ctx, "holdfast"); err != nil {
			return err
		}
		fmt.Fprintf(w, "%s; medians of %d rounds of %v\n", machine(), o.rounds, o.duration)
		return run(ctx, w)
	})
	f := cmd.Flags()
	f.StringVar(&o.holdfast, "holdfast", "", "the holdfast program (default: built from this module)")
	f.IntVar(&o.rounds, "rounds", o.rounds, "rounds; every system runs once in each")
	f.DurationVar(&o.duration, "duration", o.duration, "approximate length of one measurement")
	return cmd
}

func (o *compareOptions) loadFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.patterns, "loads", o.patterns, "names or glob patterns of: "+workloadNames())
	f.StringSliceVar(&o.appendonly, "appendonly", o.appendonly, "no, yes or both; applies to every system")
}

func (o *compareOptions) peerFlags(f *pflag.FlagSet) {
	f.StringVar(&o.server, "server", "redis-server", "the program to compare with; it must accept redis-server's flags")
	f.StringVar(&o.released, "released", "", "another holdfast program to compare with, at the first setting of --appendonly")
}

func (o *compareOptions) check(needs []string) (err error) {
	if o.rounds < 1 || o.duration <= 0 {
		return errors.New("--rounds and --duration must be positive")
	}
	if !slices.Contains([]string{"no", "yes", "no,yes", "yes,no"}, strings.Join(o.appendonly, ",")) {
		return fmt.Errorf("--appendonly is %q; use no, yes or no,yes", strings.Join(o.appendonly, ","))
	}
	if o.loads, err = selectWorkloads(o.patterns); err != nil {
		return err
	}
	for _, program := range slices.Concat(needs, []string{o.server, o.released}) {
		if _, err := exec.LookPath(program); program != "" && err != nil {
			return fmt.Errorf("this command needs %s: %w", program, err)
		}
	}
	return nil
}

func (o *compareOptions) runGroup(ctx context.Context, w io.Writer) error {
	return o.compare(ctx, w, (*deployment).serverGroup, (*deployment).holdfastGroup)
}

func (o *compareOptions) runNode(ctx context.Context, w io.Writer) error {
	return o.compare(ctx, w, (*deployment).serverAlone, (*deployment).nodeAlone)
}

// compare runs one pass for each setting of appendonly. It prints what was measured even if some
// workloads failed.
func (o *compareOptions) compare(ctx context.Context, w io.Writer, peer, holdfast layout) error {
	version, err := exec.CommandContext(ctx, o.server, "--version").Output()
	if err != nil {
		return fmt.Errorf("%s --version: %w", o.server, err)
	}
	fmt.Fprintf(w, "peer: %s", version)
	r := results{loads: o.loads}
	var failures error
	for i, appendonly := range o.appendonly {
		c := comparison{rounds: o.rounds, duration: o.duration,
			contenders: []contender{peerSide: {o.server, appendonly, peer}, holdfastSide: {o.holdfast, appendonly, holdfast}}}
		if o.released != "" && i == 0 {
			c.contenders = append(c.contenders, contender{o.released, appendonly, holdfast})
		}
		outcomes, err := c.run(ctx, o.loads)
		r.passes, failures = append(r.passes, pass{appendonly, outcomes}), errors.Join(failures, err)
	}
	r.print(w)
	return failures
}
