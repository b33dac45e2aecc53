package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Libraries that are configured for a single server work, and keep their connections when slots and masters change.
func TestStandaloneClients(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	e := startEndpoint(t)
	t.Run("redis-py", func(t *testing.T) {
		const python = "/usr/bin/python3"
		testkit.Require(t, "python-redis", exec.Command(python, "-c", "import redis").Run())
		harness.MustRun(t, python, "testdata/standalone.py", fmt.Sprint(e.proxy.Port))
	})

	var clients []*redis.Client
	for _, protocol := range []int{2, 3} {
		rdb := redis.NewClient(&redis.Options{Addr: e.Addr(), Protocol: protocol, ClientName: "app", MaxRetries: -1, ReadTimeout: time.Minute})
		defer rdb.Close()
		clients = append(clients, rdb)
	}
	sha := harness.MustDo(t, e.Addr(), "SCRIPT", "LOAD", "return redis.call('incr', KEYS[1])")
	use := func(t *testing.T) {
		for _, rdb := range clients {
			app := application{t, t.Context(), rdb}
			app.useAllShards()
			app.useOneSlot(sha)
			app.usePubSub()
		}
	}
	t.Run("go-redis", use)
	e.moveSlotOf("{user}")
	t.Run("go-redis after resharding", use)
	e.Failover(e.ReplicaOf(e.Owner(e.Slot("{user}"))))
	t.Run("go-redis after a failover", use)
}

type application struct {
	t   *testing.T
	ctx context.Context
	rdb *redis.Client
}

// expect checks the result of a go-redis command.
func expect[T any](a application, cmd interface{ Result() (T, error) }, want any) {
	a.t.Helper()
	if got, err := cmd.Result(); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		a.t.Fatalf("RESP%d: %v, want %v", a.rdb.Options().Protocol, cmd, want)
	}
}

func (a application) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("RESP%d: %v", a.rdb.Options().Protocol, err)
	}
}

func (a application) useAllShards() {
	expect(a, a.rdb.FlushAll(a.ctx), "OK")
	var keys []string
	pipeline := a.rdb.Pipeline()
	for i := range 50 {
		keys = append(keys, fmt.Sprintf("key%02d", i))
		pipeline.Set(a.ctx, keys[i], keys[i], 0)
	}
	values := pipeline.MGet(a.ctx, keys...)
	_, err := pipeline.Exec(a.ctx)
	a.must(err)
	expect(a, values, keys)
	expect(a, a.rdb.DBSize(a.ctx), len(keys))

	var scanned []string
	scan := a.rdb.Scan(a.ctx, 0, "key*", 7).Iterator()
	for scan.Next(a.ctx) {
		scanned = append(scanned, scan.Val())
	}
	a.must(scan.Err())
	if slices.Sort(scanned); !slices.Equal(slices.Compact(scanned), keys) {
		a.t.Errorf("SCAN found %v", scanned)
	}
	expect(a, a.rdb.Del(a.ctx, keys...), len(keys))
}

func (a application) useOneSlot(incrementScript string) {
	expect(a, a.rdb.EvalSha(a.ctx, incrementScript, []string{"{user}:n"}), 1)
	a.must(a.rdb.Watch(a.ctx, func(tx *redis.Tx) error {
		expect(a, tx.Get(a.ctx, "{user}:n"), 1)
		transaction := tx.TxPipeline()
		transaction.Incr(a.ctx, "{user}:n")
		transaction.RPush(a.ctx, "{user}:jobs", "job")
		_, err := transaction.Exec(a.ctx)
		return err
	}, "{user}:n"))
	expect(a, a.rdb.BLMove(a.ctx, "{user}:jobs", "{user}:active", "LEFT", "RIGHT", time.Minute), "job")
	expect(a, a.rdb.Get(a.ctx, "{user}:n"), 2)
}

func (a application) usePubSub() {
	roundTrip := func(sub *redis.PubSub, publish func(context.Context, string, any) *redis.IntCmd) {
		defer sub.Close()
		_, err := sub.ReceiveTimeout(a.ctx, time.Minute)
		a.must(err)
		a.must(publish(a.ctx, "{user}:news", "hello").Err())
		got, err := sub.ReceiveTimeout(a.ctx, time.Minute)
		a.must(err)
		if m, ok := got.(*redis.Message); !ok || m.Payload != "hello" {
			a.t.Errorf("the subscriber received %v", got)
		}
	}
	roundTrip(a.rdb.Subscribe(a.ctx, "{user}:news"), a.rdb.Publish)
	roundTrip(a.rdb.SSubscribe(a.ctx, "{user}:news"), a.rdb.SPublish)
}
