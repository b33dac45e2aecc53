package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"holdfast/cmd/internal/load"
)

// clusterOptions is the command line of peerbench cluster.
type clusterOptions struct {
	systemsOptions
	shards           []int
	proxyFlags       string
	peer, peerConfig string
}

func clusterCommand() *cobra.Command {
	o := &clusterOptions{systemsOptions: systemsOptions{client: "redis-benchmark", keyspace: 100_000,
		options: options{server: "redis-server", rounds: 5, requests: 50_000, deep: 300_000, depths: []int{1, 16}, conns: 50, size: 64}}}
	cmd := o.command("cluster", "Compare the proxy with another proxy in front of the same Redis Cluster", o.run)
	cmd.Example = `  peerbench cluster --shards 3,10,30
  peerbench cluster --peer 'predixy {config}' --peer-config cmd/peerbench/testdata/predixy.conf`
	f := cmd.Flags()
	f.IntSliceVar(&o.shards, "shards", []int{3}, "numbers of masters; a cluster is started for each")
	f.StringVar(&o.proxyFlags, "proxy-flags", "", "additional flags of holdfast proxy")
	f.StringVar(&o.peer, "peer", "", "command line of the other proxy, in which {port}, {seed} and {config} are replaced")
	f.StringVar(&o.peerConfig, "peer-config", "", "template of the file {config}, in which {port} and {seed} are replaced")
	return cmd
}

func (o *clusterOptions) run(ctx context.Context, w io.Writer) error {
	proxies, err := o.peers()
	if err := cmp.Or(err, atLeast(1, "shards", o.shards...)); err != nil {
		return err
	}
	if err := o.need(ctx, o.server, o.client, "holdfast"); err != nil {
		return err
	}
	proxies = append(proxies, holdfastProxy(o.holdfast, append([]string{"--cluster", "{seed}"}, strings.Fields(o.proxyFlags)...)...))

	fmt.Fprintf(w, "%s\n%d connections, %d-byte values, half SET half GET, medians of %d rounds\n\n", machine(), o.conns, o.size, o.rounds)
	fmt.Fprintln(w, "| shards | depth | proxy | requests/s | ratio | proxy CPU, µs/request | node CPU, µs/request | connections to nodes |")
	fmt.Fprintln(w, "|--:|--:|---|--:|--:|--:|--:|--:|")
	for _, shards := range o.shards {
		if err := o.compare(ctx, w, shards, proxies); err != nil {
			return fmt.Errorf("%d shards: %w", shards, err)
		}
	}
	return nil
}

// peers returns the proxy that --peer describes, if any.
func (o *clusterOptions) peers() ([]proxy, error) {
	command := strings.Fields(o.peer)
	if strings.Contains(o.peer, "{config}") != (o.peerConfig != "") {
		return nil, errors.New("--peer must contain {config} if, and only if, --peer-config is given")
	}
	if len(command) == 0 {
		return nil, nil
	}
	if _, err := exec.LookPath(command[0]); err != nil {
		return nil, fmt.Errorf("--peer: %w", err)
	}
	peer := proxy{command: command}
	if o.peerConfig != "" {
		text, err := os.ReadFile(o.peerConfig)
		if err != nil {
			return nil, fmt.Errorf("--peer-config: %w", err)
		}
		peer.config = string(text)
	}
	return []proxy{peer}, nil
}

// compare starts one cluster with all proxies in front of it, and prints their rows.
func (o *clusterOptions) compare(ctx context.Context, w io.Writer, shards int, proxies []proxy) error {
	cluster, err := deploy(ctx, contender{"the cluster", o.server, "no", redisCluster(shards)})
	if err != nil {
		return err
	}
	defer cluster.close()
	var c comparison
	connections := make([]int64, len(proxies))
	for i, p := range proxies {
		c.contenders = append(c.contenders, contender{title: filepath.Base(p.command[0]), layout: func(d *deployment, ctx context.Context) (err error) {
			connections[i], err = o.startProxy(ctx, d, p, cluster)
			return err
		}})
	}
	c.contenders[len(proxies)-1].title = "Holdfast"
	defer c.stop()
	if err := c.start(ctx); err != nil {
		return err
	}
	for _, depth := range o.depths {
		all, err := takeTurns(fmt.Sprintf("%d shards, depth %d", shards, depth), c.contenders, o.rounds, func(i int) (trial, error) {
			return runTrial(func() (*load.Result, error) { return o.send(ctx, c.running[i], depth, o.requestsAt(depth)) }, c.running[i], cluster)
		})
		if err != nil {
			return err
		}
		for i, trials := range all {
			ratio := outcome{peerSide: all[0], holdfastSide: trials}.ratio(peerSide, trial.Rate)
			fmt.Fprintf(w, "| %d | %d | %s | %.0f | %.2f | %.2f | %.2f | %d |\n", shards, depth, c.contenders[i].title, medianOf(trials, trial.Rate), ratio,
				medianOf(trials, func(t trial) float64 { return t.cpu[proxyRole] * 1e6 }),
				medianOf(trials, func(t trial) float64 { return cpuMicros(t) - t.cpu[proxyRole]*1e6 }), connections[i])
		}
	}
	return nil
}

// startProxy starts p in d and warms it up. It returns the number of connections that p has opened by then,
// to all nodes together.
func (o *clusterOptions) startProxy(ctx context.Context, d *deployment, p proxy, cluster *deployment) (int64, error) {
	before, err := cluster.info("clients")
	if err != nil {
		return 0, err
	}
	if err := d.startProxy(p, cluster.addr()); err != nil {
		return 0, err
	}
	if _, err := o.send(ctx, d, 16, o.deep); err != nil {
		return 0, err
	}
	after, err := cluster.info("clients")
	return sumOf(after, "connected_clients") - sumOf(before, "connected_clients"), err
}
