package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/printable"
	"holdfast/cmd/internal/reach"
)

// benchOptions are the flags of bench. They use redis-benchmark's names where it has an equivalent.
type benchOptions struct {
	server reach.Flags
	load   load.Options
	tests  string
	mix    bool
	csv    bool
}

func benchCommand() *cobra.Command {
	o := &benchOptions{server: reach.Flags{Risk: reach.Overwrites}}
	cmd := &cobra.Command{
		Use:   "bench [flags] [COMMAND [ARG …]]",
		Short: "Measure a server's throughput and latency",
		Long: `Bench runs the tests of redis-benchmark and accepts the flags listed below. With --rate
it sends requests on a fixed schedule, without waiting for earlier replies, and measures
latency from the time at which each request was due.

Specify a COMMAND to measure it instead of the tests. In its arguments, __rand_int__ is
replaced with a random 12-digit number below -r, and __data__ with a payload of -d bytes.`,
		Example: `  holdfast bench -p 6380 -t set,get -c 50 -n 100000 -P 16
  holdfast bench -p 6380 -t set,get --mix --rate 20000 --duration 10s
  holdfast bench -p 6380 -r 1000 HSET h:__rand_int__ f __data__`,
		RunE: func(cmd *cobra.Command, args []string) error { return bench(cmd.Context(), o, cmd.Flags()) },
	}
	f := cmd.Flags()
	f.SetInterspersed(false) // arguments after the command name are not flags, even if they start with a dash
	o.server.Register(f)
	f.IntVarP(&o.load.Conns, "clients", "c", 50, "number of connections")
	f.Int64VarP(&o.load.Requests, "requests", "n", 100_000, "requests per test; 0: as many as possible within --duration")
	f.IntVarP(&o.load.Pipeline, "pipeline", "P", 1, "pipeline depth of each connection")
	f.StringVarP(&o.tests, "tests", "t", "", "run only these tests, separated by commas")
	f.IntVarP(&o.load.DataSize, "size", "d", 3, "payload size in bytes")
	f.Int64VarP(&o.load.Keyspace, "keyspace", "r", 1, "number of distinct random keys")
	f.Float64Var(&o.load.Rate, "rate", 0, "requests per second, sent without waiting for replies; 0: as fast as replies arrive")
	f.DurationVar(&o.load.Duration, "duration", 0, "time limit for each test")
	f.BoolVar(&o.mix, "mix", false, "run all tests as one mixed workload")
	f.BoolP("quiet", "q", false, "print one line for each test (always on)")
	f.BoolVar(&o.csv, "csv", false, "print CSV")
	return cmd
}

// bench runs the selected benchmark tests, either one after the other or combined into one workload.
func bench(ctx context.Context, o *benchOptions, flags *pflag.FlagSet) error {
	tests, err := o.choose(flags.Args())
	if err != nil {
		return err
	}
	for name, placeholder := range map[string]string{"keyspace": "__rand_int__", "size": "__data__"} {
		if given(flags, name) && !strings.Contains(fmt.Sprint(tests), placeholder) { // it prints the arguments
			warn(flagName(flags, name) + " has no effect without " + placeholder + " in a command")
		}
	}
	s, err := o.server.Server(ctx)
	if err == nil {
		err = s.Diagnose(ctx) // the tests would only count the errors
	}
	if err != nil {
		return err
	}
	o.load.Addrs, o.load.Login = []string{s.Addr}, load.Login{User: s.User, Password: s.Password, TLS: s.TLS, DB: s.DB}
	if o.load.Rate > 0 && o.load.Duration > 0 {
		o.load.Requests = 0 // rate and duration determine the number of requests
	}
	if o.load.Requests == 0 && o.load.Duration == 0 {
		return fmt.Errorf("-n 0 requires --duration, because the benchmark needs either a request count or a time limit")
	}
	if o.csv {
		fmt.Println(`"test","rps","errors","p50_ms","p95_ms","p99_ms","p99.9_ms","max_ms"`)
	}
	for _, ops := range tests {
		o.load.Ops = ops
		res, err := load.Run(ctx, o.load)
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return exitStatus(130) // as a shell reports an interrupted program
		}
		o.print(printable.Writer(os.Stdout), title(ops), res)
	}
	return nil
}

// choose returns the workloads to run, each as a list of operations.
func (o *benchOptions) choose(args []string) ([][]load.Op, error) {
	if len(args) > 0 {
		return [][]load.Op{{load.Custom(args)}}, nil
	}
	ops := load.Ops
	if o.tests != "" {
		var err error
		if ops, err = load.FindOps(strings.Split(o.tests, ",")); err != nil {
			return nil, err
		}
	}
	if o.mix {
		return [][]load.Op{ops}, nil
	}
	return slices.Collect(slices.Chunk(ops, 1)), nil
}

func title(ops []load.Op) string {
	var names []string
	for _, op := range ops {
		names = append(names, strings.ToUpper(op.Name))
	}
	return strings.Join(names, "+")
}

func (o *benchOptions) print(w io.Writer, title string, r *load.Result) {
	ms := func(p float64) float64 { return float64(r.Percentile(p)) / float64(time.Millisecond) }
	if o.csv {
		fmt.Fprintf(w, "%q,\"%.2f\",\"%d\",\"%.3f\",\"%.3f\",\"%.3f\",\"%.3f\",\"%.3f\"\n",
			title, r.Rate(), r.Failed(), ms(50), ms(95), ms(99), ms(99.9), ms(100))
		return
	}
	fmt.Fprintf(w, "%s: %.0f requests/s, p50 %.3f ms, p95 %.3f ms, p99 %.3f ms, p99.9 %.3f ms, max %.3f ms\n",
		title, r.Rate(), ms(50), ms(95), ms(99), ms(99.9), ms(100))
	for _, kind := range slices.Sorted(maps.Keys(r.Errors)) {
		fmt.Fprintf(w, "  %d × %s\n", r.Errors[kind], kind)
	}
}
