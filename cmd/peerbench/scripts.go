package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// scriptsOptions is the command line of peerbench scripts.
type scriptsOptions struct {
	rounds, requests, conns, depth int
	holdfast                       string
}

func scriptsCommand() *cobra.Command {
	o := new(scriptsOptions)
	cmd := pairCommand("scripts", "Compare a node with redis-server on Lua scripts, called by EVALSHA",
		func(ctx context.Context, w io.Writer) error { return runScripts(ctx, o, w) })
	f := cmd.Flags()
	f.IntVar(&o.rounds, "rounds", 5, "rounds; every server is started and runs all scripts once in each")
	f.IntVar(&o.requests, "requests", 200_000, "requests of one measurement; a tenth of it where a script is long")
	f.IntVar(&o.conns, "conns", 50, "connections")
	f.IntVar(&o.depth, "depth", 16, "pipeline depth")
	f.StringVar(&o.holdfast, "holdfast", "", "the holdfast program (default: built from this module)")
	return cmd
}

// scriptTest is a script with one key and one argument.
type scriptTest struct {
	name, source, arg string
	held              bool // every key is set to arg before the test
	long              bool // the script is slow, so the test sends only a tenth of the requests
}

var scriptTests = []scriptTest{
	{name: "rate limiter", arg: "60",
		source: "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end return n"},
	{name: "lock release", arg: "5c1f0e6e-8f5a-4a3c-9d57-0b8f6f1f2a11", held: true,
		source: "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return 0"},
	{name: "200 additions", source: "local s = 0 for i = 1, 200 do s = s + i end return s"},
	{name: "2 KB of JSON", arg: jsonUsers(23), source: "return cjson.encode(cjson.decode(ARGV[1]))", long: true},
	{name: "100 calls", source: "for i = 1, 100 do redis.call('INCR', KEYS[1]) end return 1", long: true},
}

// jsonUsers returns a JSON array of n objects, each about 90 bytes long.
func jsonUsers(n int) string {
	items := make([]string, n)
	for i := range items {
		items[i] = fmt.Sprintf(`{"id":%d,"name":"user %d","tags":["new","paid"],"score":%d.5,"active":true,"manager":null}`, 1000+i, i, i)
	}
	return "[" + strings.Join(items, ",") + "]"
}

// runScripts benchmarks each Lua script on the two servers being compared, and prints the cost per
// call.
func runScripts(ctx context.Context, o *scriptsOptions, w io.Writer) error {
	b, err := newPair(ctx, o.holdfast)
	if err != nil {
		return err
	}
	defer b.close()
	samples, err := sampled(b, o.rounds, func(s system) (map[string]sample, error) { return o.measure(ctx, b, s) })
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d connections, depth %d, medians of %d rounds\n\n", machine(), o.conns, o.depth, o.rounds)
	tw := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(tw, "script\tredis-server requests/s\tnode\tratio\tredis-server CPU µs/request\tnode\tratio\t")
	for _, t := range scriptTests {
		var rate, cpu [2]float64
		for i, s := range b.systems {
			rate[i] = medianOf(samples[s.name], func(m map[string]sample) float64 { return m[t.name].rate })
			cpu[i] = medianOf(samples[s.name], func(m map[string]sample) float64 { return microseconds(m[t.name]) })
		}
		fmt.Fprintf(tw, "%s\t%.0f\t%.0f\t%.2f\t%.2f\t%.2f\t%.2f\t\n", t.name, rate[0], rate[1], rate[1]/rate[0], cpu[0], cpu[1], cpu[1]/cpu[0])
	}
	return tw.Flush()
}

// measure starts the server setup s and benchmarks each Lua script on it in turn.
func (o *scriptsOptions) measure(ctx context.Context, b *bench, s system) (map[string]sample, error) {
	st, err := newStack(b.programs)
	if err != nil {
		return nil, err
	}
	defer st.stop()
	if err := s.start(st); err != nil {
		return nil, err
	}
	samples := map[string]sample{}
	for _, t := range scriptTests {
		if samples[t.name], err = o.one(ctx, st, t); err != nil {
			return nil, fmt.Errorf("%s: %w", t.name, err)
		}
	}
	return samples, nil
}

// one measures the throughput and CPU time of script t. It draws from four times as many keys as it
// sends requests, so few keys are accessed twice.
func (o *scriptsOptions) one(ctx context.Context, st *stack, t scriptTest) (sample, error) {
	count := o.requests
	if t.long {
		count = max(count/10, 1)
	}
	keys := 4 * count
	sha, err := o.prepare(ctx, st, t, keys)
	if err != nil {
		return sample{}, err
	}
	call := load.Options{Addrs: []string{st.addr()}, Conns: o.conns, Pipeline: o.depth, Requests: int64(max(count/10, 1)), Keyspace: int64(keys),
		Ops: []load.Op{load.Custom([]string{"EVALSHA", sha, "1", "key:__rand_int__", t.arg})}}
	if _, err := load.Run(ctx, call); err != nil { // an unmeasured warm-up, in which the server's heap and hash tables grow
		return sample{}, err
	}
	before, err := st.cpu()
	if err != nil {
		return sample{}, err
	}
	call.Requests, call.Seed = int64(count), 1
	res, err := load.Run(ctx, call)
	if err != nil {
		return sample{}, err
	}
	after, err := st.cpu()
	switch {
	case err != nil:
		return sample{}, err
	case ctx.Err() != nil:
		return sample{}, ctx.Err()
	case res.Failed() > 0:
		return sample{}, fmt.Errorf("%d requests failed: %v", res.Failed(), res.Errors)
	}
	return sample{rate: res.Rate(), cpu: (after - before) / time.Duration(res.Succeeded)}, nil
}

// prepare creates the keys and loads the script. It returns the script's SHA1.
func (o *scriptsOptions) prepare(ctx context.Context, st *stack, t scriptTest, keys int) (sha string, err error) {
	c, err := load.Dial(ctx, st.addr(), load.Login{})
	if err != nil {
		return "", err
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(startWait))
	if _, err := c.Do("FLUSHALL"); err != nil {
		return "", err
	}
	if t.held {
		f := filling{count: keys, command: func(b []byte, i int) []byte { return resp.AppendCommand(b, "SET", keyName(i), t.arg) }}
		if err := f.write(ctx, c); err != nil {
			return "", err
		}
	}
	v, err := c.Do("SCRIPT", "LOAD", t.source)
	if err == nil {
		err = v.Err()
	}
	return v.Text, err
}
