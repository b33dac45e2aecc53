package main

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

func freshCommand() *cobra.Command {
	o := &compareOptions{options: options{rounds: 5}, duration: 200 * time.Millisecond, patterns: []string{"*"}, appendonly: []string{"no"}}
	clients, reads := []int{1, 8, 50}, "*"
	cmd := o.command("fresh", `Compare consistency "fresh" with read-policy "master"`, func(ctx context.Context, w io.Writer) error {
		loads := slices.DeleteFunc(freshWorkloads(clients), func(l workload) bool {
			matches, _ := path.Match(reads, l.name)
			return !matches
		})
		if len(loads) == 0 || slices.Min(clients) < 1 {
			return fmt.Errorf("--reads %q must match a name such as get-16KB-c1, and --clients must be positive", reads)
		}
		return o.runFresh(ctx, w, loads)
	})
	cmd.Flags().IntSliceVar(&clients, "clients", clients, "numbers of clients")
	cmd.Flags().StringVar(&reads, "reads", reads, "a glob pattern for the workloads, such as 'get-*' or 'hgetall-c8'")
	return cmd
}

// freshWorkloads lists each kind of read with each number of clients.
func freshWorkloads(clients []int) (all []workload) {
	const key = " key:__rand_int__"
	large := stringKeys(500, 16384)
	collection := func(command string) dataset { return dataset{command, 50, 64, 500} }
	for _, kind := range []struct {
		name, title string
		data        dataset
		requests    []string
	}{
		{"get-64B", "GET 64 B", stringKeys(10_000, 64), []string{"GET" + key}},
		{"get-16KB", "GET 16 KB", large, []string{"GET" + key}},
		{"mget", "MGET 4 × 16 KB", large, []string{"MGET" + strings.Repeat(key, 4)}},
		{"mixed", "GET 16 KB and STRLEN in turn", large, []string{"GET" + key, "STRLEN" + key}},
		{"hget", "HGET 16 KB", dataset{"HSET", 500, 16384, 1}, []string{"HGET" + key + " field:0"}},
		{"hgetall", "HGETALL, 500 fields", collection("HSET"), []string{"HGETALL" + key}},
		{"lrange", "LRANGE, 500 elements", collection("RPUSH"), []string{"LRANGE" + key + " 0 -1"}},
		{"smembers", "SMEMBERS, 500 members", collection("SADD"), []string{"SMEMBERS" + key}},
		{"zrange", "ZRANGE, 500 members", collection("ZADD"), []string{"ZRANGE" + key + " 0 -1"}},
	} {
		var ops []load.Op
		for _, request := range kind.requests {
			ops = append(ops, op(request))
		}
		for _, n := range clients {
			all = append(all, workload{name: kind.name + "-c" + itoa(n), title: kind.title + " | " + itoa(n), data: kind.data, warmup: 500,
				send: byOwnClient(load.Options{Conns: n, Ops: ops})})
		}
	}
	return all
}

func (o *compareOptions) runFresh(ctx context.Context, w io.Writer, loads []workload) error {
	c := comparison{rounds: o.rounds, duration: o.duration, contenders: []contender{
		peerSide:     {"read-policy master", o.holdfast, "no", groupWithProxy("--read-policy", "master")},
		holdfastSide: {"consistency fresh", o.holdfast, "no", groupWithProxy("--consistency", "fresh")},
	}}
	outcomes, err := c.run(ctx, loads)
	t := table{caption: "Fresh reads; the ratios are to read-policy master.",
		header: []string{"read", "clients", "at replicas", "master's CPU, µs", "ratio", "time per read, ratio"}}
	masterCPU := func(t trial) float64 { return t.cpu[masterRole] * 1e6 }
	for _, l := range loads {
		if r := outcomes[l.name]; r != nil {
			t.add(l.title, fmt.Sprintf("%.0f %%", medianOf(r[holdfastSide], func(t trial) float64 { return 100 * t.atReplicas })),
				fmt.Sprintf("%.1f", medianOf(r[holdfastSide], masterCPU)), decimal(r.ratio(peerSide, masterCPU)), decimal(1/r.ratio(peerSide, trial.Rate)))
		}
	}
	t.print(w)
	return err
}

// groupWithProxy returns the layout of the default group, whose clients use a further proxy with the given flags.
func groupWithProxy(flags ...string) layout {
	return func(d *deployment, ctx context.Context) error {
		if err := d.holdfastGroup(ctx); err != nil {
			return err
		}
		state, err := up.ReadState(d.dir)
		if err != nil {
			return err
		}
		group := []string{"--sentinels", "{seed}", "--group", up.Group}
		return d.startProxy(holdfastProxy(d.program, slices.Concat(flags, group)...), state.Sentinels[0].Addr)
	}
}

// replicasShare returns the replicas' share of the keyspace hits between two readings of the nodes' INFO.
func replicasShare(before, after []resp.Info) float64 {
	hits := func(from int) float64 {
		return float64(sumOf(after[from:], "keyspace_hits") - sumOf(before[from:], "keyspace_hits"))
	}
	return hits(1) / max(hits(0), 1)
}
