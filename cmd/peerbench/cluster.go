package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// clusterOptions is the command line of peerbench cluster.
type clusterOptions struct {
	options
	shards           []int
	server           string
	proxyFlags       string
	peer, peerConfig string
}

func clusterCommand() *cobra.Command {
	o := &clusterOptions{options: options{client: "redis-benchmark", keyspace: 100_000}}
	cmd := pairCommand("cluster", "Compare the proxy with another proxy in front of the same Redis Cluster", o.run)
	cmd.Example = `  peerbench cluster --shards 3,10,30
  peerbench cluster --peer 'predixy {config}' --peer-config cmd/peerbench/testdata/predixy.conf`
	f := cmd.Flags()
	f.IntSliceVar(&o.shards, "shards", []int{3}, "numbers of masters; a cluster is started for each")
	f.StringVar(&o.server, "server", "redis-server", "the program of the cluster's nodes")
	f.StringVar(&o.holdfast, "holdfast", "", "the holdfast program (default: built from this module)")
	f.StringVar(&o.proxyFlags, "proxy-flags", "", "additional flags of holdfast proxy")
	f.StringVar(&o.peer, "peer", "", "command line of the other proxy, in which {port}, {seed} and {config} are replaced")
	f.StringVar(&o.peerConfig, "peer-config", "", "template of the file {config}, in which {port} and {seed} are replaced")
	f.IntVar(&o.rounds, "rounds", 5, "rounds; every proxy runs once in each")
	f.IntVar(&o.requests, "requests", 50_000, "requests of one measurement at depth 1")
	f.IntVar(&o.deep, "deep-requests", 300_000, "requests of one measurement at a greater depth")
	f.IntSliceVar(&o.depths, "depth", []int{1, 16}, "pipeline depths")
	f.IntVar(&o.conns, "conns", 50, "connections")
	f.IntVar(&o.size, "size", 64, "bytes of a value")
	return cmd
}

// clusterProxy is one of the compared proxies.
type clusterProxy struct {
	name    string
	command []string // may contain the placeholders of --peer
	config  string   // the template of its configuration file

	*stack
	connections int // to all nodes together
}

// clusterSample is one measurement of a proxy, with the CPU time that the nodes used for each request.
type clusterSample struct {
	sample
	nodes time.Duration
}

func (o *clusterOptions) run(ctx context.Context, w io.Writer) error {
	if slices.Min(slices.Concat(o.shards, o.depths, []int{o.rounds, o.requests, o.deep, o.conns})) < 1 {
		return errors.New("--shards, --depth, --rounds, --requests, --deep-requests and --conns must be at least 1")
	}
	proxies, err := o.peers()
	if err != nil {
		return err
	}
	b := &bench{options: &o.options}
	defer b.close()
	holdfast, err := b.find(ctx, "holdfast")
	if err != nil {
		return err
	}
	command := []string{holdfast, "proxy", "--port", "{port}", "--admin", "", "--cluster", "{seed}"}
	proxies = append(proxies, &clusterProxy{name: "Holdfast", command: append(command, strings.Fields(o.proxyFlags)...)})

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
func (o *clusterOptions) peers() ([]*clusterProxy, error) {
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
	peer := &clusterProxy{name: filepath.Base(command[0]), command: command}
	if o.peerConfig != "" {
		text, err := os.ReadFile(o.peerConfig)
		if err != nil {
			return nil, fmt.Errorf("--peer-config: %w", err)
		}
		peer.config = string(text)
	}
	return []*clusterProxy{peer}, nil
}

// compare starts one cluster with all proxies in front of it, and prints their rows.
func (o *clusterOptions) compare(ctx context.Context, w io.Writer, shards int, proxies []*clusterProxy) error {
	c, err := startRedisCluster(ctx, o.server, shards)
	if err != nil {
		return err
	}
	defer c.close()
	b := &bench{options: &o.options}
	for _, p := range proxies {
		if p.stack, err = newStack(map[string]string{p.name: p.command[0]}); err != nil {
			return err
		}
		defer p.stop()
		if err := p.start(ctx, b, c); err != nil {
			return err
		}
	}
	for _, depth := range o.depths {
		samples := make([][]clusterSample, len(proxies))
		for round := range o.rounds {
			progress("%d shards, depth %d, round %d of %d", shards, depth, round+1, o.rounds)
			for turn := range proxies {
				i := (round + turn) % len(proxies) // no proxy is always the first
				s, err := proxies[i].measure(ctx, b, c, depth)
				if err != nil {
					return fmt.Errorf("%s: %w", proxies[i].name, err)
				}
				samples[i] = append(samples[i], s)
			}
		}
		progress("")
		for i, p := range proxies {
			fmt.Fprintf(w, "| %d | %d | %s | %s | %d |\n", shards, depth, p.name, clusterCells(samples[i], samples[0]), p.connections)
		}
	}
	return nil
}

// clusterCells formats the medians of samples. The ratio compares each round with the same round of base.
func clusterCells(samples, base []clusterSample) string {
	var ratios []float64
	for round, s := range samples {
		ratios = append(ratios, s.rate/base[round].rate)
	}
	return fmt.Sprintf("%.0f | %.2f | %.2f | %.2f",
		medianOf(samples, func(s clusterSample) float64 { return s.rate }), median(ratios),
		medianOf(samples, func(s clusterSample) float64 { return microseconds(s.sample) }),
		medianOf(samples, func(s clusterSample) float64 { return s.nodes.Seconds() * 1e6 }))
}

// start starts the proxy, warms it up, and counts the connections that it has opened by then.
func (p *clusterProxy) start(ctx context.Context, b *bench, c *redisCluster) error {
	before, err := c.connections(ctx)
	if err != nil {
		return err
	}
	err = p.spawn(p.name, func(port int) (args []string) {
		file := filepath.Join(p.dir, "config")
		placeholders := strings.NewReplacer("{port}", itoa(port), "{seed}", c.addr(), "{config}", file)
		p.write(file, "%s", placeholders.Replace(p.config))
		for _, arg := range p.command[1:] {
			args = append(args, placeholders.Replace(arg))
		}
		return args
	})
	if err != nil {
		return err
	}
	if _, err := b.offer(ctx, p.stack, 16, b.deep); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	after, err := c.connections(ctx)
	p.connections = after - before
	return err
}

func (p *clusterProxy) measure(ctx context.Context, b *bench, c *redisCluster, depth int) (clusterSample, error) {
	before, err := c.cpu()
	if err != nil {
		return clusterSample{}, err
	}
	s, err := b.one(ctx, p.stack, depth)
	if err != nil {
		return clusterSample{}, err
	}
	after, err := c.cpu()
	return clusterSample{s, (after - before) / time.Duration(s.load.Succeeded)}, err
}
