package main

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// scriptsOptions is the command line of peerbench scripts.
type scriptsOptions struct {
	options
	depth int
}

func scriptsCommand() *cobra.Command {
	o := &scriptsOptions{options: options{rounds: 5, requests: 200_000, conns: 50}}
	cmd := o.command("scripts", "Compare a node with redis-server on Lua scripts, called by EVALSHA", o.run)
	f := cmd.Flags()
	f.Lookup("requests").Usage += "; a tenth of it where a script is long"
	f.IntVar(&o.depth, "depth", 16, "pipeline depth")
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

// run benchmarks each Lua script on the two servers being compared, and prints the cost per
// call.
func (o *scriptsOptions) run(ctx context.Context, w io.Writer) error {
	pair, err := o.pair(ctx)
	if err != nil {
		return err
	}
	turns, err := takeFreshTurns(ctx, "scripts", pair, o.rounds, o.measure)
	if err != nil {
		return err
	}
	fmt.Fprintf(w, "%s\n%d connections, depth %d, medians of %d rounds\n\n", machine(), o.conns, o.depth, o.rounds)
	tw := columns(w)
	fmt.Fprintln(tw, "script\t"+pairHeader)
	for n, t := range scriptTests {
		fmt.Fprintf(tw, "%s\t%s\n", t.name, nthTrials(turns, n).pairCells())
	}
	return tw.Flush()
}

// measure runs one trial for each script.
func (o *scriptsOptions) measure(ctx context.Context, d *deployment) (trials []trial, _ error) {
	for _, test := range scriptTests {
		t, err := o.one(ctx, d, test)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", test.name, err)
		}
		trials = append(trials, t)
	}
	return trials, nil
}

// one measures the throughput and CPU time of script t. It draws from four times as many keys as it
// sends requests, so few keys are accessed twice.
func (o *scriptsOptions) one(ctx context.Context, d *deployment, t scriptTest) (trial, error) {
	count := o.requests
	if t.long {
		count = max(count/10, 1)
	}
	keys := 4 * count
	sha, err := o.prepare(ctx, d.nodes[0], t, keys)
	if err != nil {
		return trial{}, err
	}
	call := load.Options{Conns: o.conns, Pipeline: o.depth, Requests: int64(max(count/10, 1)), Keyspace: int64(keys),
		Ops: []load.Op{load.Custom([]string{"EVALSHA", sha, "1", "key:__rand_int__", t.arg})}}
	if _, err := ownClient(ctx, d.port, call); err != nil { // an unmeasured warm-up, in which the server's heap and hash tables grow
		return trial{}, err
	}
	call.Requests, call.Seed = int64(count), 1
	return runTrial(func() (*load.Result, error) { return ownClient(ctx, d.port, call) }, d)
}

// prepare creates the keys and loads the script. It returns the script's SHA1.
func (o *scriptsOptions) prepare(ctx context.Context, c *load.Conn, t scriptTest, keys int) (sha string, err error) {
	if _, err := do(c, "FLUSHALL"); err != nil {
		return "", err
	}
	if t.held {
		f := filling{count: keys, command: func(b []byte, i int) []byte { return resp.AppendCommand(b, "SET", keyName(i), t.arg) }}
		if err := f.write(ctx, c); err != nil {
			return "", err
		}
	}
	v, err := do(c, "SCRIPT", "LOAD", t.source)
	return v.Text, err
}
