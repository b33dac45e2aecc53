package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"

	"holdfast/backend/resp"
	"holdfast/cmd/internal/load"
)

// workload is one row of a comparison: the data and the requests on it.
type workload struct {
	name, title string
	data        dataset
	writes      bool
	sized       bool // the workload belongs to the series that compares different value sizes
	warmup      int  // number of warm-up requests, and also the minimum for a measurement
	send        sender
}

// sender sends a number of requests to a port of this machine.
type sender func(ctx context.Context, port int, data dataset, requests int) (*load.Result, error)

// dataset is what a server holds before a workload starts, so that every read finds its key.
type dataset struct {
	command  string // SET, RPUSH, HSET, SADD or ZADD
	keys     int
	size     int // bytes of a value or an element
	elements int // elements per collection
}

func stringKeys(keys, size int) dataset { return dataset{command: "SET", keys: keys, size: size} }

func (d dataset) filling() *filling {
	value := strings.Repeat("x", d.size)
	args := []string{d.command, ""}
	for e := range max(d.elements, 1) {
		switch d.command {
		case "HSET":
			args = append(args, "field:"+itoa(e), value)
		case "SADD":
			args = append(args, value+itoa(e))
		case "ZADD":
			args = append(args, itoa(e), value+itoa(e))
		default:
			args = append(args, value)
		}
	}
	return &filling{count: d.keys, command: func(b []byte, i int) []byte {
		args[1] = keyName(i)
		return resp.AppendCommand(b, args...)
	}}
}

// fairness is the name of the workload that measures the latency of small GETs, sent at a fixed rate,
// while another client transfers large values.
const fairness = "fairness"

// workloads lists every workload. Workloads that use the same dataset are adjacent, so that the
// servers are filled with each dataset only once.
func workloads() []workload {
	small, medium := stringKeys(100_000, 64), stringKeys(20_000, 1024)
	cache := append(slices.Repeat([]load.Op{opGet}, 9), op("SET key:__rand_int__ __data__ EX 3600"))
	return slices.Concat(
		setAndGet(workload{name: "1client", title: "64 B, one client", data: small, warmup: 500}, "-c", "1"),
		setAndGet(workload{name: "P16", title: "64 B, depth 16", data: small, warmup: 40_000}, "-c", "50", "-P", "16"),
		[]workload{
			{name: "connect", title: "connect, GET, close", data: small, warmup: 400, send: byRedisBenchmark("get", "-c", "20", "-k", "0")},
			{name: fairness, title: "GET 64 B beside 1 MB values", data: small, writes: true, warmup: fairnessRate, send: besideLargeValues},
		},
		ofSize("64 B", small, 50, 3000),
		ofSize("1 KB", medium, 50, 3000),
		[]workload{{name: "cache", title: "cache mix, 1 KB", data: medium, writes: true, warmup: 3000,
			send: byOwnClient(load.Options{Conns: 50, Ops: cache, Skew: 1.1})}},
		ofSize("16 KB", stringKeys(2000, 16384), 50, 1000),
		ofSize("100 KB", stringKeys(200, 100_000), 8, 200),
		ofSize("1 MB", stringKeys(20, 1_000_000), 8, 32),
		ofSize("10 MB", stringKeys(4, 10_000_000), 4, 8),
		[]workload{
			{name: "lrange", title: "LRANGE, 10,000 elements", data: dataset{"RPUSH", 10, 64, 10_000}, warmup: 40,
				send: byOwnClient(load.Options{Conns: 8, Ops: []load.Op{op("LRANGE key:__rand_int__ 0 -1")}})},
			{name: "hgetall", title: "HGETALL, 1,000 fields", data: dataset{"HSET", 100, 64, 1000}, warmup: 200,
				send: byOwnClient(load.Options{Conns: 8, Ops: []load.Op{op("HGETALL key:__rand_int__")}})},
		})
}

func ofSize(size string, data dataset, conns, warmup int) []workload {
	w := workload{name: strings.ReplaceAll(size, " ", ""), title: size, data: data, sized: true, warmup: warmup}
	return setAndGet(w, "-c", itoa(conns))
}

// setAndGet returns the SET and the GET variant of w. The flags are redis-benchmark's.
func setAndGet(w workload, flags ...string) (pair []workload) {
	for _, test := range []string{"set", "get"} {
		v := w
		v.name, v.title = test+"-"+w.name, strings.ToUpper(test)+" "+w.title
		v.writes, v.send = test == "set", byRedisBenchmark(test, flags...)
		pair = append(pair, v)
	}
	return pair
}

// named is a load that --loads can select.
type named interface{ loadName() string }

func (w workload) loadName() string { return w.name }

func loadNames[L named](all []L) string {
	var names []string
	for _, l := range all {
		names = append(names, l.loadName())
	}
	return strings.Join(names, ", ")
}

// selectLoads returns the loads whose names match one of the glob patterns.
func selectLoads[L named](all []L, patterns []string) ([]L, error) {
	selected := map[string]bool{}
	for _, pattern := range patterns {
		found := false
		for _, l := range all {
			if ok, _ := path.Match(pattern, l.loadName()); ok { // a malformed pattern matches nothing
				selected[l.loadName()], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("--loads: %q matches none of %s", pattern, loadNames(all))
		}
	}
	return slices.DeleteFunc(all, func(l L) bool { return !selected[l.loadName()] }), nil
}

// byRedisBenchmark returns a sender that runs one test of redis-benchmark.
func byRedisBenchmark(test string, flags ...string) sender {
	return func(ctx context.Context, port int, data dataset, requests int) (*load.Result, error) {
		res, _, err := redisBenchmark(ctx, port, requests, append([]string{"-t", test, "-r", itoa(data.keys), "-d", itoa(data.size)}, flags...)...)
		return res, err
	}
}

// byOwnClient returns a sender that uses package load.
func byOwnClient(base load.Options) sender {
	return func(ctx context.Context, port int, data dataset, requests int) (*load.Result, error) {
		o := base
		o.Pipeline, o.Requests, o.Keyspace, o.DataSize = 1, int64(requests), int64(data.keys), data.size
		return ownClient(ctx, port, o)
	}
}

// Requests per second of the two loads in besideLargeValues: the small GETs, and the transfers of 1 MB
// values.
const (
	fairnessRate = 5000
	largeRate    = 100
)

// besideLargeValues sends small GETs while another client alternately writes and reads a value of
// 1 MB. It returns the result of the small GETs.
func besideLargeValues(ctx context.Context, port int, data dataset, requests int) (*load.Result, error) {
	// Two load generators run below. Each paces its requests with a goroutine that sleeps in a system
	// call, and so occupies one of the GOMAXPROCS processors. Add two processors, so that the
	// goroutines that read replies are not delayed.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU() + 2))
	small := byOwnClient(load.Options{Conns: 10, Rate: fairnessRate, Ops: []load.Op{opGet}})
	large := byOwnClient(load.Options{Conns: 1, Rate: largeRate, Ops: []load.Op{op("SET large __data__"), op("GET large")}})
	var wg sync.WaitGroup
	var largeErr error
	wg.Go(func() {
		_, largeErr = large(ctx, port, stringKeys(1, 1_000_000), max(requests*largeRate/fairnessRate, 2))
	})
	res, err := small(ctx, port, data, requests)
	wg.Wait()
	return res, errors.Join(err, largeErr)
}
