package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// commandsOptions is the command line of peerbench commands.
type commandsOptions struct {
	options
	threads int
	only    []string
}

func commandsCommand() *cobra.Command {
	o := &commandsOptions{options: options{rounds: 5, requests: 50_000, deep: 200_000, keys: 2_000_000, conns: 50, depths: []int{1, 16}}}
	cmd := o.command("commands", "Compare a node with redis-server on every test of redis-benchmark's default list", o.run)
	f := cmd.Flags()
	f.Lookup("requests").Usage += "; a tenth of it where a reply is long"
	f.IntVar(&o.threads, "client-threads", 1, "threads of redis-benchmark; one is often busier than the server it measures")
	f.StringSliceVar(&o.only, "tests", nil, "only these tests")
	return cmd
}

// benchTest is one test of redis-benchmark's default list.
type benchTest struct {
	name string
	args []string // its arguments for redis-benchmark
	long bool     // its replies hold hundreds of elements
}

// benchTests returns the tests in redis-benchmark's order, so that each test finds the data that the
// earlier tests left. LRANGE is given as an explicit command, because with -t redis-benchmark would
// first run LPUSH.
func benchTests() (all []benchTest) {
	for _, name := range strings.Fields("ping_inline ping_mbulk set get incr lpush rpush lpop rpop sadd hset spop zadd zpopmin") {
		all = append(all, benchTest{name: name, args: []string{"-t", name}})
	}
	for _, n := range []int{100, 300, 500, 600} {
		all = append(all, benchTest{name: fmt.Sprintf("lrange_%d", n), args: []string{"lrange", "benchlist", "0", itoa(n - 1)}, long: true})
	}
	return append(all, benchTest{name: "mset", args: []string{"-t", "mset"}})
}

// run starts redis-server and a node, fills both with keys, and runs each test against one and
// then the other.
func (o *commandsOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	if err := o.need(ctx, "redis-benchmark"); err != nil {
		return err
	}
	c := &comparison{contenders: pair}
	defer c.stop()
	if err := c.start(ctx); err != nil {
		return err
	}
	for _, d := range c.running {
		progress("filling %s", d.title)
		if err := o.fill(ctx, d.nodes[0]); err != nil {
			return fmt.Errorf("%s: %w", d.title, err)
		}
	}
	fmt.Fprintf(w, "%s\n%d connections, %d keys of 64 bytes present, redis-benchmark threads: %d, medians of %d rounds\n",
		machine(), o.conns, o.keys, o.threads, o.rounds)
	for _, depth := range o.depths {
		if err := o.compare(ctx, c, depth, w); err != nil {
			return err
		}
	}
	return nil
}

// fill writes the test data: o.keys string keys, and the list that the LRANGE tests read.
func (o *commandsOptions) fill(ctx context.Context, c *load.Conn) error {
	if err := stringKeys(o.keys, 64).filling().write(ctx, c); err != nil {
		return err
	}
	list := filling{count: 1000, command: func(b []byte, _ int) []byte {
		return resp.AppendCommand(b, "RPUSH", "benchlist", "VXK") // the value that redis-benchmark itself writes
	}}
	return list.write(ctx, c)
}

// compare runs the selected tests on both servers at one pipeline depth, and prints a line for each test.
//
// If the client's CPU time per request, divided by its threads, approaches the time between requests,
// redis-benchmark was the bottleneck rather than the server.
func (o *commandsOptions) compare(ctx context.Context, c *comparison, depth int, w io.Writer) error {
	tests := slices.DeleteFunc(benchTests(), func(t benchTest) bool { return len(o.only) > 0 && !slices.Contains(o.only, t.name) })
	trials, clients := make([][2][]trial, len(tests)), make([][2][]float64, len(tests))
	for round := range o.rounds {
		for n, test := range tests {
			err := takeRound(fmt.Sprintf("depth %d, %s", depth, test.name), c.contenders, round, trials[n][:], func(i int) (trial, error) {
				t, client, err := o.measure(ctx, c.running[i], test, depth)
				clients[n][i] = append(clients[n][i], client)
				return t, err
			})
			if err != nil {
				return err
			}
		}
	}
	fmt.Fprintf(w, "\ndepth %d\n", depth)
	tw := columns(w)
	fmt.Fprintln(tw, "test\t"+pairHeader+"client CPU µs/request\twith node\t")
	for n, test := range tests {
		fmt.Fprintf(tw, "%s\t%s%.2f\t%.2f\t\n", test.name, outcome(trials[n][:]).pairCells(), median(clients[n][peerSide]), median(clients[n][holdfastSide]))
	}
	return tw.Flush()
}

// measure runs one test. It also returns the CPU time of the client, in µs per request.
func (o *commandsOptions) measure(ctx context.Context, d *deployment, test benchTest, depth int) (trial, float64, error) {
	count := o.requestsAt(depth)
	if test.long {
		count = max(count/10, 1)
	}
	flags := []string{"-c", itoa(o.conns), "-P", itoa(depth), "-r", itoa(o.keys)}
	if o.threads > 1 { // --threads 1 would only add locking overhead
		flags = append(flags, "--threads", itoa(o.threads))
	}
	var client time.Duration
	t, err := runTrial(func() (res *load.Result, err error) {
		res, client, err = redisBenchmark(ctx, d.port, count, append(flags, test.args...)...)
		return res, err
	}, d)
	return t, client.Seconds() * 1e6 / float64(count), err
}
