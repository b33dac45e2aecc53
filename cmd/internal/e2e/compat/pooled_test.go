package compat

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// An application with a pool writes on one connection and reads on the next. The read sees every
// kind of write. Writes are not confirmed here, so the replicas often lag.
func TestPooledConnectionsSeeEachOther(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--write-acks 0 --down-after-milliseconds 5000 --proxy.event-loops 2")
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	var pool []*client.Conn
	for range 9 {
		conn := harness.Dial(t, c.Proxy(), client.Options{})
		defer conn.Close()
		pool = append(pool, conn)
	}
	turn := 0
	do := func(request string) string {
		t.Helper()
		turn++
		v, err := pool[turn%len(pool)].Do(ctx, strings.Fields(request)...)
		if err != nil {
			t.Fatalf("%s: %v", request, err)
		}
		if v.Kind == ':' {
			return strconv.FormatInt(v.Int, 10)
		}
		return v.Text
	}
	for _, x := range []struct{ name, write, read, want string }{
		{"SET", "SET k N", "GET k", "N"},
		{"several keys", "MSET a 1 k N", "GET k", "N"},
		{"one of several keys", "SET k N", "MGET k", ""}, // below
		{"script", "EVAL redis.call('set','k',ARGV[1]) 0 N", "GET k", "N"},
		{"FLUSHALL", "FLUSHALL", "EXISTS k", "0"},
		{"RENAME", "RENAME from k", "GET k", "N"},
		{"COPY", "COPY from k REPLACE", "GET k", "N"},
		{"expiry", "PEXPIRE k -1", "EXISTS k", "0"},
	} {
		t.Run(x.name, func(t *testing.T) {
			rounds := 300
			if x.name == "FLUSHALL" { // each waits for a snapshot
				rounds = 50
			}
			for i := range rounds {
				n := strconv.Itoa(i)
				fill := func(s string) string { return strings.ReplaceAll(s, "N", n) }
				switch x.name {
				case "FLUSHALL", "expiry":
					do("SET k x")
				case "RENAME", "COPY":
					do("SET from " + n)
				case "one of several keys":
					do(fill(x.write))
					turn++
					if v, err := pool[turn%len(pool)].Do(ctx, "MGET", "other", "k"); err != nil || v.Elems[1].Text != n {
						t.Fatalf("round %d: %v %v", i, v, err)
					}
					continue
				}
				do(strings.ReplaceAll(x.write, " N", " "+n))
				if got := do(x.read); got != fill(x.want) {
					t.Fatalf("round %d: %s answers %q after %s", i, x.read, got, x.write)
				}
			}
		})
	}
	t.Run("entry that XREAD waits for", func(t *testing.T) {
		waiting, adding := pool[0], pool[1]
		for i := range 200 {
			waiting.Send("XREAD", "BLOCK", "0", "STREAMS", "s", "$")
			if err := waiting.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, 10*time.Second, "it waits", func() error { return blockedClients(t, c, 1) })
			adding.Send("XADD", "s", "*", "f", "v")
			if err := adding.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			if _, err := waiting.Receive(ctx); err != nil {
				t.Fatal(err)
			}
			if v, err := pool[2+i%7].Do(ctx, "XLEN", "s"); err != nil || v.Int != int64(i+1) {
				t.Fatalf("round %d: %v entries, %v", i, v.Int, err)
			}
			if _, err := adding.Receive(ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
	t.Run("element that BLMOVE waits for", func(t *testing.T) {
		waiting := harness.Dial(t, c.Proxy(), client.Options{})
		defer waiting.Close()
		for i := range 200 {
			waiting.Send("BLMOVE", "jobs", "working", "LEFT", "RIGHT", "0")
			if err := waiting.Flush(ctx); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, 10*time.Second, "it waits", func() error { return blockedClients(t, c, 1) })
			do("RPUSH jobs x")
			if got := do("LLEN working"); got != strconv.Itoa(i+1) {
				t.Fatalf("round %d: %s elements are there", i, got)
			}
			if _, err := waiting.Receive(ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// blockedClients returns an error unless the master has the given number of blocked clients.
func blockedClients(t *testing.T, c *harness.Cluster, want int) error {
	t.Helper()
	info := harness.MustDo(t, c.Master().Addr, "INFO", "clients")
	return harness.CheckText(info, "blocked_clients:"+strconv.Itoa(want)+"\r")
}
