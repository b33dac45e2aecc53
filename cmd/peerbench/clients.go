package main

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"holdfast/cmd/internal/load"
)

// redisBenchmark runs redis-benchmark, which sends the number of requests for each of its tests in turn. It
// returns the sum of the tests, and the CPU time of redis-benchmark itself. An error reply makes it fail.
func redisBenchmark(ctx context.Context, port, requests int, flags ...string) (*load.Result, time.Duration, error) {
	args := append([]string{"-p", itoa(port), "-n", itoa(requests), "--csv"}, flags...)
	cmd := exec.CommandContext(ctx, "redis-benchmark", args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, 0, fmt.Errorf("redis-benchmark %v: %w: %s", args, err, out)
	}
	res := new(load.Result)
	for line := range strings.Lines(string(out)) {
		row := strings.Split(line, `","`)
		if len(row) < 2 || row[1] == "rps" { // a warning, or the header
			continue
		}
		rate, err := strconv.ParseFloat(strings.TrimRight(row[1], "\"\n"), 64)
		if err != nil || rate <= 0 {
			return nil, 0, fmt.Errorf("redis-benchmark %v printed an invalid rate: %s", args, out)
		}
		res.Succeeded += int64(requests)
		res.Elapsed += max(time.Duration(float64(requests)/rate*float64(time.Second)), time.Millisecond) // it measures in whole milliseconds
	}
	if res.Succeeded == 0 {
		return nil, 0, fmt.Errorf("redis-benchmark %v printed no rate: %s", args, out)
	}
	return res, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// ownClient runs package load against a port. Unlike redis-benchmark, that package can mix
// commands and favor some keys, and it reads a large collection faster than a server can send it.
func ownClient(ctx context.Context, port int, o load.Options) (*load.Result, error) {
	o.Addrs = []string{loopback(port)}
	return flawlessRun(ctx, o)
}

// flawlessRun is load.Run, but fails if any request does.
func flawlessRun(ctx context.Context, o load.Options) (*load.Result, error) {
	res, err := load.Run(ctx, o)
	if err == nil && res.Failed() > 0 {
		err = fmt.Errorf("%d requests failed: %v", res.Failed(), res.Errors)
	}
	return res, cmp.Or(ctx.Err(), err)
}

var opSet, opGet = op("SET key:__rand_int__ __data__"), op("GET key:__rand_int__")

func op(line string) load.Op { return load.Custom(strings.Fields(line)) }
