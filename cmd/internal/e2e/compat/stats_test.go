package compat

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

// monitored are the metrics that a dashboard would read.
type monitored struct {
	Hits, Misses, Gets, Sets, SlowGets, SlowSets, MeasuredGets int64
}

// askFigures reads the monitored metrics from an endpoint.
func askFigures(t *testing.T, addr string) (m monitored) {
	t.Helper()
	info := harness.MustDo(t, addr, "INFO", "all")
	number := func(pattern string) int64 {
		found := regexp.MustCompile(pattern).FindStringSubmatch(info)
		if found == nil {
			return 0
		}
		n, _ := strconv.ParseInt(found[1], 10, 64)
		return n
	}
	m.Hits, m.Misses = number(`keyspace_hits:(\d+)`), number(`keyspace_misses:(\d+)`)
	m.Gets, m.Sets = number(`cmdstat_get:calls=(\d+)`), number(`cmdstat_set:calls=(\d+)`)
	ask := func(args ...string) resp.Value {
		v, err := harness.Do(t, time.Minute, addr, args...)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	for _, e := range ask("SLOWLOG", "GET", "-1").Elems {
		switch e.Elems[3].Elems[0].Text {
		case "GET":
			m.SlowGets++
		case "SET":
			m.SlowSets++
		}
	}
	m.MeasuredGets = ask("LATENCY", "HISTOGRAM", "get").Pairs()["get"].Pairs()["calls"].Int
	return m
}

// A dashboard at the endpoint shows what one server would, though replicas answer most reads.
func TestFiguresAreThoseOfOneServer(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.RequireProgram(t, "redis-server")
	const settings = "--slowlog-max-len 10000 --latency-tracking yes "
	c, redis := harness.StartCluster(t, harness.Fast+settings+"--consistency session"), redistest.Start(t, "--slowlog-max-len", "10000").Addr
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	load := func(addr string) {
		conn := harness.Dial(t, addr, client.Options{})
		defer conn.Close()
		for i := range 400 {
			for _, request := range [][]string{{"SET", fmt.Sprint("k", i), "v"}, {"GET", fmt.Sprint("k", 2*i)}} {
				if _, err := conn.Do(ctx, request...); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	harness.Await(t, time.Minute, "the proxy reads from a replica", func() error {
		if harness.MustDo(t, c.Proxy(), "GET", "none"); harness.ProxyReads(t, c, "replica") == 0 {
			return errors.New("the master has answered all reads")
		}
		return nil
	})
	for _, addr := range []string{c.Proxy(), redis} {
		harness.MustDo(t, addr, "CONFIG", "SET", "slowlog-log-slower-than", "0")
		load(addr)
		for _, reset := range [][]string{{"CONFIG", "RESETSTAT"}, {"SLOWLOG", "RESET"}} {
			harness.MustDo(t, addr, reset...)
		}
		load(addr)
	}
	want := askFigures(t, redis)
	harness.Await(t, time.Minute, "the figures agree", func() error {
		if got := askFigures(t, c.Proxy()); got != want {
			return fmt.Errorf("here %+v, at redis-server %+v", got, want)
		}
		return nil
	})
	if alone := askFigures(t, c.Master().Addr); alone.Gets == want.Gets {
		t.Error("no replica has answered a GET")
	}

	c.Kill(c.Master())
	load(c.Proxy())
	harness.Await(t, time.Minute, "the figures have gone on after a failover", func() error {
		if got := askFigures(t, c.Proxy()); got.Hits < want.Hits+200 || got.Gets < want.Gets+400 || got.Sets < want.Sets+400 {
			return fmt.Errorf("they are %+v", got)
		}
		return nil
	})
}
