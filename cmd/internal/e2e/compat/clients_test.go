package compat

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

func TestRedisCli(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.RequireProgram(t, "redis-cli")
	c := harness.StartCluster(t, "--read-policy master") // each command is a session of its own
	cli := func(args ...string) string {
		out, stderr, _ := harness.ExecuteProgram(t, time.Minute, "redis-cli", append([]string{"-p", strconv.Itoa(c.Opts.ProxyPort)}, args...)...)
		return strings.TrimSpace(out + stderr)
	}
	for _, step := range []struct{ command, want string }{
		{"set abc hahahahah", "OK"},
		{"get abc", "hahahahah"},
		{"-3 get abc", "hahahahah"},
		{"incr n", "1"},
		{"nonesuch", "ERR unknown command"},
		{"set abc", "ERR wrong number of arguments"},
		{"lpush abc x", "WRONGTYPE"},
		{"eval return(KEYS[1]) 1 k", "k"},
	} {
		if got := cli(strings.Fields(step.command)...); !strings.Contains(got, step.want) {
			t.Errorf("redis-cli %s: %q, want %q", step.command, got, step.want)
		}
	}
	sentinel := strconv.Itoa(c.Opts.SentinelPort)
	harness.Await(t, 20*time.Second, "the first sentinel knows the master", func() error { // it may lag behind the others
		out, _, _ := harness.ExecuteProgram(t, time.Minute, "redis-cli", "-p", sentinel, "sentinel", "get-master-addr-by-name", "mymaster")
		if _, port, _ := strings.Cut(c.Master().Addr, ":"); !strings.Contains(out, port) {
			return fmt.Errorf("it tells the master %q", out)
		}
		return nil
	})
}

func TestRedisBenchmark(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	testkit.RequireProgram(t, "redis-benchmark")
	c := harness.StartCluster(t, noFailover)
	for _, args := range []string{"-n 640", "-n 1920 -P 16"} {
		all := append([]string{"-p", strconv.Itoa(c.Opts.ProxyPort), "-q", "-c", "20"}, strings.Fields(args)...)
		out, stderr, status := harness.ExecuteProgram(t, 3*time.Minute, "redis-benchmark", all...)
		if status != 0 || strings.Contains(strings.ToLower(out+stderr), "error") {
			t.Errorf("redis-benchmark %s: status %d: %s%s", args, status, out, stderr)
		}
		if !strings.Contains(out, "MSET (10 keys)") {
			t.Errorf("redis-benchmark %s did not come to its last test:\n%s", args, out)
		}
	}
	out, stderr, status := harness.Execute(t, time.Minute, "bench", "-p", strconv.Itoa(c.Opts.ProxyPort), "-n", "500", "-c", "10", "--csv")
	if status != 0 || strings.Count(out, "\n") != 20 {
		t.Errorf("holdfast bench: status %d:\n%s%s", status, out, stderr)
	}
}

// An application that uses the common client features survives the loss of the master without an
// error.
func TestGoRedisAcrossAFailover(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast)
	c.AwaitHealthy()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	rdb := harness.GoRedis(c)
	defer rdb.Close()

	running, stop := context.WithCancel(ctx)
	defer stop()
	var users sync.WaitGroup
	for name, use := range map[string]func(context.Context, *redis.Client) error{
		"pipeline": usePipeline, "transaction": useTransaction, "watch": useWatch, "script": useScript, "reads": useReads,
	} {
		users.Go(func() {
			for i := 0; running.Err() == nil; i++ {
				time.Sleep(time.Millisecond)
				if err := use(ctx, rdb); err != nil {
					t.Errorf("%s, round %d: %v", name, i, err)
					return
				}
			}
		})
	}
	messages := subscribe(t, ctx, rdb)
	popped := make(chan string, 1)
	users.Go(func() {
		v, err := rdb.BLPop(ctx, 3*time.Minute, "queue").Result()
		if err != nil {
			t.Errorf("BLPOP across the failover: %v", err)
			return
		}
		popped <- v[1]
	})

	harness.Await(t, time.Minute, "BLPOP blocks", func() error { return blockedClients(t, c, 1) })
	harness.AwaitValue(t, c.Proxy(), "p9", "9") // the pipelines have begun
	c.Kill(c.Master())
	c.AwaitHealthy()
	if err := rdb.RPush(ctx, "queue", "element").Err(); err != nil {
		t.Errorf("RPUSH after the failover: %v", err)
	}
	select {
	case got := <-popped:
		if got != "element" {
			t.Errorf("BLPOP brought %q", got)
		}
	case <-time.After(time.Minute):
		t.Error("the client that was blocked in BLPOP was not served after the failover")
	}
	awaitMessage(t, ctx, rdb, messages)
	stop()
	cancelSoon := time.AfterFunc(2*time.Minute, cancel)
	defer cancelSoon.Stop()
	users.Wait()
}

func usePipeline(ctx context.Context, rdb *redis.Client) error {
	cmds, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range 10 {
			p.Set(ctx, fmt.Sprint("p", i), i, 0)
			p.Get(ctx, fmt.Sprint("p", i))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i := 1; i < len(cmds); i += 2 {
		if got := cmds[i].(*redis.StringCmd).Val(); got != strconv.Itoa(i/2) {
			return fmt.Errorf("reply %d is %q: replies and requests do not match", i, got)
		}
	}
	return nil
}

func useTransaction(ctx context.Context, rdb *redis.Client) error {
	var n *redis.IntCmd
	_, err := rdb.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Del(ctx, "t")
		p.RPush(ctx, "t", "a", "b")
		n = p.LLen(ctx, "t")
		return nil
	})
	if err == nil && n.Val() != 2 {
		err = fmt.Errorf("LLEN in a transaction: %d", n.Val())
	}
	return err
}

func useWatch(ctx context.Context, rdb *redis.Client) error {
	err := rdb.Watch(ctx, func(tx *redis.Tx) error {
		n, err := tx.Get(ctx, "w").Int()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.Set(ctx, "w", n+1, 0)
			return nil
		})
		return err
	}, "w")
	if errors.Is(err, redis.TxFailedErr) {
		return nil // what WATCH is for, also when the connection to the master was lost
	}
	return err
}

func useScript(ctx context.Context, rdb *redis.Client) error {
	return rdb.Eval(ctx, "return redis.call('incr', KEYS[1])", []string{"s"}).Err()
}

func useReads(ctx context.Context, rdb *redis.Client) error {
	err := rdb.Get(ctx, "p1").Err()
	if errors.Is(err, redis.Nil) {
		err = nil
	}
	return err
}

// subscribe waits until the subscription is active and returns its messages.
func subscribe(t *testing.T, ctx context.Context, rdb *redis.Client) <-chan *redis.Message {
	t.Helper()
	sub := rdb.Subscribe(ctx, "news")
	t.Cleanup(func() { sub.Close() })
	if _, err := sub.Receive(ctx); err != nil {
		t.Fatal(err)
	}
	messages := sub.Channel()
	awaitMessage(t, ctx, rdb, messages)
	return messages
}

// awaitMessage publishes until the subscriber hears something.
func awaitMessage(t *testing.T, ctx context.Context, rdb *redis.Client, messages <-chan *redis.Message) {
	t.Helper()
	text := strconv.FormatInt(time.Now().UnixNano(), 36)
	harness.Await(t, 20*time.Second, "the subscriber hears a message", func() error {
		if err := rdb.Publish(ctx, "news", text).Err(); err != nil {
			return err
		}
		for {
			select {
			case m := <-messages:
				if m.Payload == text {
					return nil
				}
			case <-time.After(100 * time.Millisecond):
				return errors.New("nothing came")
			}
		}
	})
}
