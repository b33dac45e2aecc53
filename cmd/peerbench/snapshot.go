package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

// snapshotOptions is the command line of peerbench snapshot.
type snapshotOptions struct {
	options
	depth int
	quiet time.Duration
}

func snapshotCommand() *cobra.Command {
	o := &snapshotOptions{options: options{rounds: 3, keys: 2_000_000, size: 64, conns: 50}}
	cmd := o.command("snapshot", "Compare a snapshot under full write load, and loading it at start, with redis-server's", o.run)
	f := cmd.Flags()
	f.IntVar(&o.depth, "depth", 16, "pipeline depth")
	f.DurationVar(&o.quiet, "quiet", 3*time.Second, "length of the measurement without a snapshot")
	return cmd
}

// snapshotSample holds one server's results from one round of the snapshot benchmark.
type snapshotSample struct {
	quiet, busy *load.Result
	took        time.Duration // duration of the snapshot
	data, extra int64         // resident bytes before the snapshot, and additional bytes at its peak
	loading     time.Duration // from the start of the process to the first answer
}

func (o *snapshotOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	samples, err := takeFreshTurns(ctx, "snapshot", pair, o.rounds, o.measure)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d keys of %d bytes, %d connections that SET at depth %d, medians of %d rounds\n\n",
		machine(), o.keys, o.size, o.conns, o.depth, o.rounds)
	t := columns(w)
	fmt.Fprintln(t, "system\tquiet SET/s\tduring\tratio\tquiet p99.9 ms\tduring\tratio\tdata MB\textra MB\tsnapshot s\tloading s\t")
	for i, s := range pair {
		of := func(figure func(snapshotSample) float64) float64 { return medianOf(samples[i], figure) }
		tail := func(r *load.Result) float64 { return millis(r, 99.9) }
		fmt.Fprintf(t, "%s\t%.0f\t%.0f\t%.2f\t%.2f\t%.2f\t%.2f\t%.0f\t%.0f\t%.2f\t%.2f\t\n", s.title,
			of(func(x snapshotSample) float64 { return x.quiet.Rate() }),
			of(func(x snapshotSample) float64 { return x.busy.Rate() }),
			of(func(x snapshotSample) float64 { return x.busy.Rate() / x.quiet.Rate() }),
			of(func(x snapshotSample) float64 { return tail(x.quiet) }),
			of(func(x snapshotSample) float64 { return tail(x.busy) }),
			of(func(x snapshotSample) float64 { return tail(x.busy) / tail(x.quiet) }),
			of(func(x snapshotSample) float64 { return float64(x.data) / 1e6 }),
			of(func(x snapshotSample) float64 { return float64(x.extra) / 1e6 }),
			of(func(x snapshotSample) float64 { return x.took.Seconds() }),
			of(func(x snapshotSample) float64 { return x.loading.Seconds() }))
	}
	return t.Flush()
}

// measure fills a server with keys, measures writes first without and then with a snapshot in
// progress, and times a restart from the snapshot file.
func (o *snapshotOptions) measure(ctx context.Context, d *deployment) (one snapshotSample, err error) {
	if err := stringKeys(o.keys, o.size).filling().write(ctx, d.nodes[0]); err != nil {
		return one, err
	}
	if one.quiet, err = o.load(ctx, d, o.quiet); err != nil {
		return one, err
	}
	if err := o.snapshot(ctx, d, &one); err != nil {
		return one, err
	}
	d.stop()
	began := time.Now()
	err = d.layout(d, ctx) // returns only when the server has loaded the snapshot file
	one.loading = time.Since(began)
	return one, err
}

// samplePauseFactor is the pause between memory samples, as a multiple of the time that one sample took.
// Sampling makes the kernel walk every page, on the cores that the load uses.
const samplePauseFactor = 50

// settle is the warm-up time before a load is measured. The first batches are not typical: all
// connections send them at once, and the load generator is still allocating its memory.
const settle = time.Second

// snapshot runs BGSAVE under a write load. It stores the duration of the save, the server's peak extra
// memory and the result of the load in *one.
func (o *snapshotOptions) snapshot(ctx context.Context, d *deployment, one *snapshotSample) error {
	c, pid := d.nodes[0], d.lastPID()
	one.data = familySize(pid)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type outcome struct {
		res *load.Result
		err error
	}
	done := make(chan outcome, 1)
	go func() {
		res, err := o.load(ctx, d, 5*time.Minute)
		done <- outcome{res, err}
	}()
	time.Sleep(settle)
	if _, err := do(c, "BGSAVE"); err != nil {
		return err
	}
	began := time.Now()
	for saving, look := true, began; saving; time.Sleep(20 * time.Millisecond) {
		in, err := readInfo(c, "persistence")
		if err != nil {
			return err
		}
		if time.Since(began) > 5*time.Minute {
			return errors.New("the snapshot did not finish in time")
		}
		saving = in["rdb_bgsave_in_progress"] == "1"
		if now := time.Now(); now.After(look) {
			one.extra = max(one.extra, familySize(pid)-one.data)
			look = now.Add(samplePauseFactor * time.Since(now))
		}
	}
	one.took = time.Since(began)
	cancel()
	got := <-done
	if got.res == nil {
		return got.err
	}
	one.busy = got.res
	return nil
}

// load sends SET for random existing keys for the given time, or until ctx is done.
func (o *snapshotOptions) load(ctx context.Context, d *deployment, length time.Duration) (*load.Result, error) {
	return load.Run(ctx, load.Options{Addrs: []string{d.addr()}, Conns: o.conns, Pipeline: o.depth, Duration: length, Settle: settle,
		Ops: []load.Op{opSet}, DataSize: o.size, Keyspace: int64(o.keys)})
}
