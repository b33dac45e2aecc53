package failover

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// Locks, sessions and job queues read on one pooled connection what another one wrote. Across a
// failover and a switchover they work as on one server: a lock has one holder, which can read its
// own lock, and each job runs once.
func TestPooledLocksAndJobsAcrossFailovers(t *testing.T) {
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
	var visits, jobs atomic.Int64
	work := func(name string, count *atomic.Int64, use func(id string) error) {
		users.Go(func() {
			for i := 0; running.Err() == nil; i++ {
				if err := use(fmt.Sprint(name, "-", i)); err != nil {
					t.Errorf("%s, round %d: %v", name, i, err)
					return
				}
				count.Add(1)
				time.Sleep(2 * time.Millisecond)
			}
		})
	}
	for i := range 4 {
		work(fmt.Sprint("visitor", i), &visits, func(id string) error { return visitSession(ctx, rdb, id) })
		work(fmt.Sprint("worker", i), &jobs, func(id string) error { return doJob(ctx, rdb, id) })
	}
	awaitMore := func() {
		v, j := visits.Load(), jobs.Load()
		harness.Await(t, time.Minute, "sessions and jobs continue", func() error {
			if visits.Load() < v+50 || jobs.Load() < j+50 {
				return errors.New("they do not")
			}
			return nil
		})
	}
	awaitMore()
	c.Kill(c.Master())
	c.AwaitHealthy()
	awaitMore()
	before := c.Epoch()
	c.BeginSwitchover()
	c.AwaitEpochPast(before)
	awaitMore()
	stop()
	users.Wait()
	if got, err := rdb.Get(ctx, "session").Int64(); err != nil || got != visits.Load() {
		t.Errorf("the session counts %d visits, %v; there were %d", got, err, visits.Load())
	}
	if got, err := rdb.Get(ctx, "done").Int64(); err != nil || got != jobs.Load() {
		t.Errorf("%d jobs were done, %v; %d were queued", got, err, jobs.Load())
	}
}

var releaseLock = redis.NewScript(`if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`)

// visitSession counts in a session that only the holder of its lock may change.
func visitSession(ctx context.Context, rdb *redis.Client, token string) error {
	for {
		locked, err := rdb.SetNX(ctx, "session:lock", token, time.Minute).Result()
		if err != nil {
			return err
		}
		if locked {
			break
		}
		time.Sleep(time.Millisecond) // as lock libraries do
	}
	if holder, err := rdb.Get(ctx, "session:lock").Result(); err != nil || holder != token {
		return fmt.Errorf("the lock's holder is %q, %v", holder, err)
	}
	n, err := rdb.Get(ctx, "session").Int()
	if err != nil && !errors.Is(err, redis.Nil) {
		return err
	}
	if err := rdb.Set(ctx, "session", n+1, 0).Err(); err != nil {
		return err
	}
	if released, err := releaseLock.Run(ctx, rdb, []string{"session:lock"}, token).Int(); err != nil || released != 1 {
		return fmt.Errorf("%d locks released, %v", released, err)
	}
	return nil
}

// doJob queues a job, takes any job from the queue, and checks its state at each step.
func doJob(ctx context.Context, rdb *redis.Client, id string) error {
	if err := rdb.HSet(ctx, "job:"+id, "state", 1).Err(); err != nil {
		return err
	}
	if err := rdb.LPush(ctx, "jobs", id).Err(); err != nil {
		return err
	}
	taken, err := rdb.BLMove(ctx, "jobs", "working", "RIGHT", "LEFT", 0).Result()
	if err != nil {
		return err
	}
	for state := 1; state <= 2; state++ {
		if got, err := rdb.HGet(ctx, "job:"+taken, "state").Result(); err != nil || got != strconv.Itoa(state) {
			return fmt.Errorf("job %s is in state %q, %v; want %d", taken, got, err, state)
		}
		if err := rdb.HSet(ctx, "job:"+taken, "state", state+1).Err(); err != nil {
			return err
		}
	}
	if err := rdb.Incr(ctx, "done").Err(); err != nil {
		return err
	}
	if n, err := rdb.LRem(ctx, "working", 1, taken).Result(); err != nil || n != 1 {
		return fmt.Errorf("job %s was %d times in the working list, %v", taken, n, err)
	}
	return nil
}
