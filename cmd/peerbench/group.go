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
	options
	released             string
	patterns, appendonly []string
	duration             time.Duration

	loads []workload // the workloads whose names match the patterns of --loads
}

func groupCommand() *cobra.Command {
	o := &compareOptions{options: options{server: "redis-server", rounds: 5}, duration: 250 * time.Millisecond, patterns: []string{"*"}, appendonly: []string{"no", "yes"}}
	cmd := o.command("group", "Compare the default group with a master and two replicas, behind HAProxy and asked directly", o.runGroup, "redis-benchmark", "haproxy")
	o.loadFlags(cmd.Flags())
	o.peerFlags(cmd.Flags())
	return cmd
}

func nodeCommand() *cobra.Command {
	o := &compareOptions{options: options{server: "redis-server", rounds: 5}, duration: 250 * time.Millisecond, patterns: []string{"*-P16", "*B"}, appendonly: []string{"no"}}
	cmd := o.command("node", "Compare a node alone with a server alone, at every value size", o.runNode, "redis-benchmark")
	o.loadFlags(cmd.Flags())
	o.peerFlags(cmd.Flags())
	return cmd
}

// command returns a subcommand that checks o, finds the programs, and calls run.
func (o *compareOptions) command(use, short string, run func(context.Context, io.Writer) error, needs ...string) *cobra.Command {
	cmd := o.options.command(use, short, func(ctx context.Context, w io.Writer) error {
		if err := o.check(); err != nil {
			return err
		}
		if err := o.need(ctx, append(needs, o.server, o.released, "holdfast")...); err != nil {
			return err
		}
		fmt.Fprintf(w, "%s; medians of %d rounds of %v\n", machine(), o.rounds, o.duration)
		return run(ctx, w)
	})
	cmd.Flags().DurationVar(&o.duration, "duration", o.duration, "approximate length of one measurement")
	return cmd
}

func (o *compareOptions) loadFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.patterns, "loads", o.patterns, "names or glob patterns of: "+loadNames(workloads()))
	f.StringSliceVar(&o.appendonly, "appendonly", o.appendonly, "no, yes or both; applies to every system")
}

func (o *compareOptions) peerFlags(f *pflag.FlagSet) {
	f.StringVar(&o.released, "released", "", "another holdfast program to compare with, at the first setting of --appendonly")
}

func (o *compareOptions) check() (err error) {
	if o.duration <= 0 {
		return errors.New("--duration must be positive")
	}
	if !slices.Contains([]string{"no", "yes", "no,yes", "yes,no"}, strings.Join(o.appendonly, ",")) {
		return fmt.Errorf("--appendonly is %q; use no, yes or no,yes", strings.Join(o.appendonly, ","))
	}
	o.loads, err = selectLoads(workloads(), o.patterns)
	return err
}

// newContender names a contender after its program and its persistence.
func newContender(program, appendonly string, l layout) contender {
	return contender{program + ", appendonly " + appendonly, program, appendonly, l}
}

func (o *compareOptions) runGroup(ctx context.Context, w io.Writer) error {
	return o.compare(ctx, w, serverGroup().behind(haproxy), (*deployment).holdfastGroup,
		contender{"server asked directly", o.server, o.appendonly[0], serverGroup()})
}

func (o *compareOptions) runNode(ctx context.Context, w io.Writer) error {
	return o.compare(ctx, w, (*deployment).serverAlone, (*deployment).nodeAlone)
}

// compare runs one pass for each setting of appendonly; the others take part only in the first. It prints
// what was measured even if some workloads failed.
func (o *compareOptions) compare(ctx context.Context, w io.Writer, peer, holdfast layout, others ...contender) error {
	version, err := exec.CommandContext(ctx, o.server, "--version").Output()
	if err != nil {
		return fmt.Errorf("%s --version: %w", o.server, err)
	}
	fmt.Fprintf(w, "peer: %s", version)
	if o.released != "" {
		others = append(others, contender{"released build", o.released, o.appendonly[0], holdfast})
	}
	r := results{loads: o.loads, others: others}
	var failures error
	for i, appendonly := range o.appendonly {
		c := comparison{rounds: o.rounds, duration: o.duration,
			contenders: []contender{peerSide: newContender(o.server, appendonly, peer), holdfastSide: newContender(o.holdfast, appendonly, holdfast)}}
		if i == 0 {
			c.contenders = append(c.contenders, others...)
		}
		outcomes, err := c.run(ctx, o.loads)
		r.passes, failures = append(r.passes, pass{appendonly, outcomes}), errors.Join(failures, err)
	}
	r.print(w)
	return failures
}
