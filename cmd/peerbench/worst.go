package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

// worstOptions is the command line of peerbench worst.
type worstOptions struct {
	options
	patterns []string
	kind     string
	scale    float64
}

func worstCommand() *cobra.Command {
	o := &worstOptions{options: options{server: "redis-server", rounds: 5}}
	cmd := o.command("worst", "Compare the longest wait of a small client during large events, in holdfast serve and a master with two replicas", o.run)
	cmd.Flags().StringSliceVar(&o.patterns, "loads", []string{"*"}, "names or glob patterns of: "+loadNames(o.events()))
	cmd.Flags().StringVar(&o.kind, "type", "hash", "type of the large collection: hash, set, zset, list or stream")
	cmd.Flags().Float64Var(&o.scale, "scale", 1, "factor for all numbers of keys and elements; 1 needs about 4 GB of memory")
	return cmd
}

func (o *worstOptions) run(ctx context.Context, w io.Writer) error {
	events, err := selectLoads(o.events(), o.patterns)
	if collections[o.kind].add == "" || o.scale < 0.01 {
		return errors.New("--type must be hash, set, zset, list or stream, and --scale at least 0.01")
	}
	if err := cmp.Or(err, o.need(ctx, o.server, "holdfast")); err != nil {
		return err
	}
	cs := []contender{ // an automatic rewrite or snapshot would fall into the row of another event
		peerSide:     {"server", o.server, "yes", serverGroup("--enable-debug-command", "yes", "--auto-aof-rewrite-percentage", "0")},
		holdfastSide: {"Holdfast", o.holdfast, "yes", serveGroup("--node.enable-debug-command", "yes", "--node.auto-aof-rewrite-percentage", "0", "--node.save", "")},
	}
	turns, failures := takeFreshTurns(ctx, "worst", cs, o.rounds, func(ctx context.Context, d *deployment) (trials []trial, _ error) {
		s := &scene{deployment: d, ctx: ctx, collection: collections[o.kind]}
		for _, e := range events {
			if trials = append(trials, o.measure(s, e)); s.err != nil {
				return nil, fmt.Errorf("%s: %w", e.name, s.err)
			}
		}
		return trials, nil
	})
	if failures != nil {
		return failures
	}
	t := table{caption: fmt.Sprintf("The longest wait of a small client in ms, median of %d rounds (lowest–highest), on %s:", o.rounds, machine()),
		header: []string{"event", "Holdfast", "server asked directly", "seconds watched"}}
	for n, e := range events {
		all, waits := nthTrials(turns, n), [2][]float64{}
		for side, trials := range all {
			for _, one := range trials {
				if waits[side] = append(waits[side], one.Slowest.Seconds()*1e3); one.Failed() > 0 {
					e.title, failures = e.title+" (failed)", errors.Join(failures, fmt.Errorf("%s, %s: %v", e.name, cs[side].title, one.Errors))
				}
			}
		}
		t.add(e.title, spread(waits[holdfastSide]), spread(waits[peerSide]), all.sideBySide("%.1f", func(t trial) float64 { return t.Elapsed.Seconds() }))
	}
	t.print(w)
	return errors.Join(failures, printVersion(ctx, w, "server", o.server, "--version"))
}

// measure runs the small client from before the event until all nodes have freed what it has deleted. The result's
// errors include the failovers and lowerings of write-acks that the sentinels have logged.
func (o *worstOptions) measure(s *scene, e event) trial {
	logged := func(name string) int64 { return int64(strings.Count(s.output(0)+s.output(1)+s.output(2), name)) }
	alarms := map[string]int64{"+new-epoch": logged("+new-epoch"), "+write-acks-degraded": logged("+write-acks-degraded")}
	s.request("SET small x")
	e.prepare(s)
	s.await(s.replicated, s.syncFiles, s.idle)
	res, margin := &load.Result{Errors: map[string]int64{}}, time.Duration(min(o.scale, 0.25)*float64(time.Second))
	s.connect(func(c *load.Conn) error {
		ctx, stop := context.WithCancel(s.ctx)
		done := make(chan error)
		go func() { done <- smallClient(ctx, c, res) }()
		time.Sleep(margin)
		e.happen(s)
		s.await(s.replicated, s.reports("memory", "lazyfree_pending_objects", 0))
		time.Sleep(margin)
		stop()
		return <-done
	})
	for name, before := range alarms {
		res.Errors[name] = logged(name) - before
	}
	return trial{Result: res}
}

// smallClient writes and reads one key, with a pause of a millisecond after each pair, until ctx ends.
func smallClient(ctx context.Context, c *load.Conn, res *load.Result) error {
	for began := time.Now(); ctx.Err() == nil; time.Sleep(time.Millisecond) {
		for _, args := range [][]string{{"SET", "small", "x"}, {"GET", "small"}} {
			sent := time.Now()
			if _, err := do(c, args...); err != nil {
				return err
			}
			res.Slowest, res.Elapsed = max(res.Slowest, time.Since(sent)), time.Since(began)
		}
	}
	return nil
}
