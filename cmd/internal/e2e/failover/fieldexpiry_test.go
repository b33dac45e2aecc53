package failover

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"
)

// fieldExpiryRound takes a counter in an expiring hash field from n-1 to n+2. The replies show whether a
// write was lost or repeated, and whether the previous round's expiry has survived.
func fieldExpiryRound(ctx context.Context, rdb *redis.Client, key string, n int64) error {
	const year2100 = 4_102_444_800_000
	if n == 1 { // HPERSIST must change something: the proxy cannot repeat a request that a later write has overtaken
		if err := rdb.Do(ctx, "HSETEX", key, "PXAT", year2100, "FIELDS", 1, "count", 0).Err(); err != nil {
			return err
		}
	}
	p := rdb.Pipeline()
	steps := []struct {
		cmd  *redis.Cmd
		want any
	}{
		{p.Do(ctx, "HINCRBY", key, "count", 2), n + 1},
		{p.Do(ctx, "HINCRBYFLOAT", key, "count", 1), n + 2},
		{p.Do(ctx, "HPERSIST", key, "FIELDS", 1, "count"), "[1]"},
		{p.Do(ctx, "HPEXPIREAT", key, year2100+n, "NX", "FIELDS", 1, "count"), "[1]"},
		{p.Do(ctx, "HSETEX", key, "FNX", "EX", 3600, "FIELDS", 2, "a", n, "b", n), 1},
		{p.Do(ctx, "HGETDEL", key, "FIELDS", 1, "a"), []int64{n}},
		{p.Do(ctx, "HGETEX", key, "PX", 0, "FIELDS", 1, "b"), []int64{n}},
		{p.Do(ctx, "HSETEX", key, "PX", 1, "FIELDS", 1, "brief", n), 1},
		// The read comes last, because the proxy cannot repeat it once a later write has changed its key.
		{p.Do(ctx, "HPEXPIRETIME", key, "FIELDS", 1, "count"), []int64{year2100 + n}},
	}
	if _, err := p.Exec(ctx); err != nil {
		return err
	}
	for _, step := range steps {
		if fmt.Sprint(step.cmd.Val()) != fmt.Sprint(step.want) {
			return fmt.Errorf("%v, want %v", step.cmd, step.want)
		}
	}
	return nil
}
