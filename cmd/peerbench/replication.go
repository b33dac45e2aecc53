package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

// replicationOptions is the command line of peerbench replication.
type replicationOptions struct {
	options
	length     time.Duration
	resyncRate float64
}

func replicationCommand() *cobra.Command {
	o := &replicationOptions{options: options{rounds: 3, keys: 2_000_000, conns: 50}}
	cmd := o.command("replication", "Compare replication cost, full resync under load and partial resync with redis-server, and measure the cost of write-acks", o.run)
	f := cmd.Flags()
	f.DurationVar(&o.length, "length", 3*time.Second, "length of each measurement")
	f.Float64Var(&o.resyncRate, "resync-rate", 20_000, "writes per second during a full resync")
	return cmd
}

// replicationSample holds one server's results from one round of the replication benchmark.
type replicationSample struct {
	deep       float64       // SET/s at pipeline depth 16 with two replicas attached
	resync     time.Duration // duration of the full resync of a third replica
	acks       [3][2]float64 // requests/s, indexed by write-acks (0, 1, 2) and then by pipeline depth (1, 16)
	latency    [3][2]time.Duration
	resyncLoad float64 // writes/s that the master served during the full resync
	partial    partialSample
}

func (o *replicationOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	samples, err := takeFreshTurns(ctx, "replication", pair, o.rounds, o.measure)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d keys of 64 bytes, %d connections that SET, medians of %d rounds\n\n", machine(), o.keys, o.conns, o.rounds)
	t := columns(w)
	fmt.Fprintf(t, "system\tSET/s, depth 16, two replicas\tfull resync s at %.0f SET/s\tserved meanwhile\tmissing after a cut of %v, bytes\tsent\ts\t\n", o.resyncRate, cutLength)
	for i, s := range pair {
		fmt.Fprintf(t, "%s\t%.0f\t%.2f\t%.0f\t%.0f\t%.0f\t%.2f\t\n", s.title,
			medianOf(samples[i], func(x replicationSample) float64 { return x.deep }),
			medianOf(samples[i], func(x replicationSample) float64 { return x.resync.Seconds() }),
			medianOf(samples[i], func(x replicationSample) float64 { return x.resyncLoad }),
			medianOf(samples[i], func(x replicationSample) float64 { return float64(x.partial.missing) }),
			medianOf(samples[i], func(x replicationSample) float64 { return float64(x.partial.moved) }),
			medianOf(samples[i], func(x replicationSample) float64 { return x.partial.took.Seconds() }))
	}
	t.Flush()
	fmt.Fprintln(w)
	fmt.Fprintln(t, "node, two replicas\tdepth 1 SET/s\tp50 ms\tdepth 16 SET/s\tp50 ms\t")
	for acks := range 3 {
		median := func(i int) float64 {
			return medianOf(samples[holdfastSide], func(x replicationSample) float64 { return float64(x.latency[acks][i]) / float64(time.Millisecond) })
		}
		fmt.Fprintf(t, "write-acks %d\t%.0f\t%.2f\t%.0f\t%.2f\t\n", acks,
			medianOf(samples[holdfastSide], func(x replicationSample) float64 { return x.acks[acks][0] }), median(0),
			medianOf(samples[holdfastSide], func(x replicationSample) float64 { return x.acks[acks][1] }), median(1))
	}
	return t.Flush()
}

// measure runs one round. It measures the throughput of a master with two replicas, and then a full and a
// partial resync of a third replica.
func (o *replicationOptions) measure(ctx context.Context, master *deployment) (one replicationSample, err error) {
	replicas := comparison{contenders: slices.Repeat([]contender{master.contender}, 3)}
	defer replicas.stop()
	if err := replicas.start(ctx); err != nil {
		return one, err
	}
	c, third := master.nodes[0], replicas.running[2].nodes[0]
	if err := stringKeys(o.keys, 64).filling().write(ctx, c); err != nil {
		return one, err
	}
	if _, err := do(c, "CONFIG", "SET", "repl-diskless-sync-delay", "0"); err != nil {
		return one, err
	}
	for _, r := range replicas.running[:2] {
		if _, err := o.attach(r.nodes[0], master.addr()); err != nil {
			return one, err
		}
	}
	res, err := o.loadFor(ctx, master, 16, 0, o.length)
	if err != nil {
		return one, err
	}
	one.deep = res.Rate()
	if master.program == o.holdfast {
		if err := o.writeAcks(ctx, master, c, &one); err != nil {
			return one, err
		}
	}
	if err := o.resync(ctx, master, third, &one); err != nil {
		return one, err
	}
	return one, o.partial(ctx, master, c, third, &one.partial)
}

// writeAcks measures throughput and latency when 0, 1 and 2 replicas must acknowledge each write.
func (o *replicationOptions) writeAcks(ctx context.Context, master *deployment, c *load.Conn, one *replicationSample) error {
	for acks := range 3 {
		if _, err := do(c, "CONFIG", "SET", "write-acks", itoa(acks)); err != nil {
			return err
		}
		for i, depth := range []int{1, 16} {
			res, err := o.loadFor(ctx, master, depth, 0, o.length)
			if err != nil {
				return err
			}
			if res.Failed() > 0 {
				return fmt.Errorf("%d requests failed: %v", res.Failed(), res.Errors)
			}
			one.acks[acks][i] = res.Rate()
			one.latency[acks][i] = res.Percentile(50)
		}
	}
	_, err := do(c, "CONFIG", "SET", "write-acks", "0")
	return err
}

// resync attaches a further replica while writes continue at a fixed rate.
func (o *replicationOptions) resync(ctx context.Context, master *deployment, c *load.Conn, one *replicationSample) error {
	loadCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan *load.Result, 1)
	go func() {
		res, _ := o.loadFor(loadCtx, master, 1, o.resyncRate, 5*time.Minute)
		done <- res
	}()
	took, err := o.attach(c, master.addr())
	cancel()
	if res := <-done; res != nil {
		one.resyncLoad = res.Rate()
	}
	one.resync = took
	return err
}

// attach makes the server behind c a replica of master, waits until its resync is complete, and
// returns the time taken.
func (o *replicationOptions) attach(c *load.Conn, master string) (time.Duration, error) {
	began := time.Now()
	host, port, err := net.SplitHostPort(master)
	if err != nil {
		return 0, err
	}
	if _, err := do(c, "REPLICAOF", host, port); err != nil {
		return 0, err
	}
	for time.Since(began) < 2*time.Minute {
		in, err := readInfo(c, "replication")
		if err != nil {
			return 0, err
		}
		if in["master_link_status"] == "up" {
			return time.Since(began), nil
		}
		time.Sleep(10 * time.Millisecond)
	}
	return 0, errors.New("the replica did not finish its resync in time")
}

func (o *replicationOptions) loadFor(ctx context.Context, d *deployment, depth int, rate float64, length time.Duration) (*load.Result, error) {
	return load.Run(ctx, load.Options{Addrs: []string{d.addr()}, Conns: o.conns, Pipeline: depth, Duration: length, Rate: rate,
		Ops: []load.Op{opSet}, DataSize: 64, Keyspace: int64(o.keys)})
}
