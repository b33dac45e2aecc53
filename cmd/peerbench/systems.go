package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

// systemsOptions is the command line of peerbench without a subcommand.
type systemsOptions struct {
	options
	keyspace int
	systems  []string
	client   string
	rate     float64
	duration time.Duration
}

// systemNames lists the values of --systems in the order of the rows. Ratios are relative to the first.
var systemNames = []string{"redis", "nutcracker", "haproxy", "proxy", "proxy-node", "node"}

const baselineTitle = "redis-server alone"

func systemsCommand() *cobra.Command {
	o := &systemsOptions{options: options{rounds: 5, requests: 100_000, deep: 400_000, depths: []int{1, 16}, conns: 50, size: 64}}
	cmd := o.command("peerbench", "Run Holdfast and its peers side by side and print ratios to redis-server alone", o.run)
	f := cmd.Flags()
	f.IntVar(&o.keyspace, "keyspace", 100_000, "number of keys")
	f.StringSliceVar(&o.systems, "systems", nil, "only these of "+strings.Join(systemNames, ","))
	f.StringVar(&o.client, "client", "redis-benchmark", "redis-benchmark (SET, then GET) or own (SET and GET mixed)")
	f.Float64Var(&o.rate, "rate", 0, "measure latency at this many requests per second instead (open loop, own client)")
	f.DurationVar(&o.duration, "duration", 5*time.Second, "length of one measurement with --rate")
	return cmd
}

// system returns the contender for one of systemNames, or an error if a program that it needs is missing.
func (o *systemsOptions) system(ctx context.Context, name string) (contender, error) {
	const redis = "redis-server"
	server, node := layout((*deployment).serverAlone), layout((*deployment).nodeAlone)
	switch name {
	case "redis":
		return contender{baselineTitle, redis, "no", server}, o.need(ctx, redis)
	case "nutcracker":
		return contender{"nutcracker → redis-server", redis, "no", server.behind(nutcracker)}, o.need(ctx, redis, name)
	case "haproxy":
		return contender{"haproxy → redis-server", redis, "no", server.behind(haproxy)}, o.need(ctx, redis, name)
	}
	err := o.need(ctx, "holdfast")
	front := holdfastProxy(o.holdfast, "--master", "{seed}")
	switch name {
	case "proxy":
		return contender{"holdfast proxy → redis-server", redis, "no", server.behind(front)}, cmp.Or(err, o.need(ctx, redis))
	case "proxy-node":
		return contender{"holdfast proxy → holdfast node", o.holdfast, "no", node.behind(front)}, err
	}
	return contender{"holdfast node alone", o.holdfast, "no", node}, err
}

func (o *systemsOptions) check(ctx context.Context) error {
	for _, name := range o.systems {
		if !slices.Contains(systemNames, name) {
			return fmt.Errorf("unknown system %q; choose from %s", name, strings.Join(systemNames, ", "))
		}
	}
	if o.client != "own" && o.client != "redis-benchmark" {
		return fmt.Errorf("--client %q is neither redis-benchmark nor own", o.client)
	}
	if o.rate > 0 {
		o.client, o.depths = "own", []int{1}
	}
	if o.client != "own" && o.need(ctx, o.client) != nil {
		return errors.New("redis-benchmark is not on PATH; install redis-tools or choose --client own")
	}
	return nil
}

func (o *systemsOptions) run(ctx context.Context, w io.Writer) error {
	if err := o.check(ctx); err != nil {
		return err
	}
	var cs []contender
	for _, name := range systemNames {
		if len(o.systems) > 0 && !slices.Contains(o.systems, name) {
			continue
		}
		if c, err := o.system(ctx, name); err != nil {
			fmt.Fprintf(w, "skipped: %s (%v)\n", c.title, err)
		} else {
			cs = append(cs, c)
		}
	}
	turns, err := takeFreshTurns(ctx, "SET and GET", cs, o.rounds, o.measure)
	if err != nil {
		return err
	}
	if o.rate > 0 {
		o.printLatencies(w, cs, nthTrials(turns, 0))
	} else {
		o.printThroughput(w, cs, turns)
	}
	return nil
}

// measure runs one trial for each pipeline depth.
func (o *systemsOptions) measure(ctx context.Context, d *deployment) (trials []trial, _ error) {
	for _, depth := range o.depths {
		// Warm up with a tenth of the requests, so that connections, heaps and tables have grown.
		if _, err := o.send(ctx, d, depth, max(o.requestsAt(depth)/10, 1)); err != nil {
			return nil, err
		}
		t, err := runTrial(func() (*load.Result, error) { return o.send(ctx, d, depth, o.requestsAt(depth)) }, d)
		if err != nil {
			return nil, err
		}
		trials = append(trials, t)
	}
	return trials, nil
}

// send sends requests to d, half of them SET and half GET.
func (o *systemsOptions) send(ctx context.Context, d *deployment, depth, requests int) (*load.Result, error) {
	if o.client == "redis-benchmark" {
		res, _, err := redisBenchmark(ctx, d.port, max(requests/2, 1),
			"-c", itoa(o.conns), "-P", itoa(depth), "-d", itoa(o.size), "-r", itoa(o.keyspace), "-t", "set,get")
		return res, err
	}
	l := load.Options{Conns: o.conns, Pipeline: depth, Requests: int64(requests), Ops: []load.Op{opSet, opGet}, DataSize: o.size, Keyspace: int64(o.keyspace)}
	if o.rate > 0 {
		l.Rate, l.Requests, l.Duration = o.rate, 0, o.duration
	}
	return ownClient(ctx, d.port, l)
}

// printThroughput prints the requests/s and CPU time of all systems, in one table for each pipeline depth.
func (o *systemsOptions) printThroughput(w io.Writer, cs []contender, turns [][][]trial) {
	fmt.Fprintf(w, "%s\n%d connections, %d-byte values, half SET half GET, client %s, medians of %d rounds\n",
		machine(), o.conns, o.size, o.client, o.rounds)
	for n, depth := range o.depths {
		fmt.Fprintf(w, "\ndepth %d, %d requests a round\n", depth, o.requestsAt(depth))
		t, all := columns(w), nthTrials(turns, n)
		fmt.Fprintln(t, "system\trequests/s\tratio\tlowest\thighest\tCPU µs/request\tratio\t")
		for i, trials := range all {
			ratio := func(f figure) string {
				if cs[0].title != baselineTitle {
					return "–"
				}
				return decimal(medianOf(trials, f) / medianOf(all[0], f))
			}
			slices.SortFunc(trials, func(a, b trial) int { return cmp.Compare(a.Rate(), b.Rate()) })
			fmt.Fprintf(t, "%s\t%.0f\t%s\t%.0f\t%.0f\t%.2f\t%s\t\n", cs[i].title, medianOf(trials, trial.Rate), ratio(trial.Rate),
				trials[0].Rate(), trials[len(trials)-1].Rate(), medianOf(trials, cpuMicros), ratio(cpuMicros))
		}
		t.Flush()
	}
}

// printLatencies prints the latency percentiles of a run with --rate. A request's latency counts from
// the time at which it was scheduled to be sent.
func (o *systemsOptions) printLatencies(w io.Writer, cs []contender, all outcome) {
	fmt.Fprintf(w, "%s\n%.0f requests/s offered on %d connections for %v, %d-byte values, half SET half GET, medians of %d rounds\n\n",
		machine(), o.rate, o.conns, o.duration, o.size, o.rounds)
	t := columns(w)
	fmt.Fprintln(t, "system\tserved/s\tp50 ms\tp90 ms\tp99 ms\tp99.9 ms\tmax ms\tCPU µs/request\t")
	for i, trials := range all {
		fmt.Fprintf(t, "%s\t%.0f\t", cs[i].title, medianOf(trials, trial.Rate))
		for _, p := range []float64{50, 90, 99, 99.9, 100} {
			fmt.Fprintf(t, "%.2f\t", medianOf(trials, func(t trial) float64 { return millis(t.Result, p) }))
		}
		fmt.Fprintf(t, "%.2f\t\n", medianOf(trials, cpuMicros))
	}
	t.Flush()
}
